#include "gateway/server/http/protocol/chunked_body.hpp"

#include <algorithm>
#include <charconv>

namespace dkv::http {

namespace {

/// A chunk's size with what follows it; senders write some bytes.
constexpr std::size_t kMaxSizeLineBytes = 256;
/// The fields after the last chunk, together.
constexpr std::size_t kMaxTrailerBytes = std::size_t{8} << 10;

Refusal bad_chunk(std::string message) { return {400, "bad_request", std::move(message)}; }

bool is_no_text(char c) { return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f; }

}  // namespace

std::variant<std::size_t, Refusal> ChunkedBody::take(std::string_view bytes, std::string& body) {
  std::size_t taken = 0;
  while (part_ != Part::end) {
    const auto rest = bytes.substr(taken);
    auto more = part_ == Part::data ? take_data(rest, body) : take_line(rest);
    if (std::holds_alternative<Refusal>(more)) return more;
    if (std::get<std::size_t>(more) == 0) break;
    taken += std::get<std::size_t>(more);
  }
  return taken;
}

/// Nothing while the line is not whole.
std::variant<std::size_t, Refusal> ChunkedBody::take_line(std::string_view bytes) {
  const std::size_t most = part_ == Part::trailer    ? kMaxTrailerBytes - trailer_.size()
                           : part_ == Part::data_end ? 2
                                                     : kMaxSizeLineBytes;
  const auto end = bytes.substr(0, most).find('\n');
  if (end == bytes.npos) {
    if (bytes.size() < most) return std::size_t{0};
    return bad_chunk(part_ == Part::data_end ? "a chunk is longer than its declared size"
                                             : "a chunk size line or the trailer is too long");
  }
  if (end == 0 || bytes[end - 1] != '\r') return bad_chunk("a line between chunks ends without CR LF");
  const auto line = bytes.substr(0, end - 1);
  if (std::any_of(line.begin(), line.end(), is_no_text))
    return bad_chunk("a line between chunks contains a control character");
  if (auto refusal = end_line(line)) return *refusal;
  return end + 1;
}

std::optional<Refusal> ChunkedBody::end_line(std::string_view line) {
  if (part_ == Part::trailer) {
    if (line.empty()) {
      part_ = Part::end;
    } else {
      trailer_.append(line).append("\r\n");
    }
    return std::nullopt;
  }
  if (part_ == Part::data_end) {
    if (!line.empty()) return bad_chunk("a chunk is longer than its declared size");
    part_ = Part::size;
    return std::nullopt;
  }
  auto digits = line.substr(0, line.find(';'));
  // White space may precede an extension (RFC 9112, 7.1.1).
  if (digits.size() < line.size()) digits = digits.substr(0, digits.find_last_not_of(" \t") + 1);
  const auto [at, error] = std::from_chars(digits.data(), digits.data() + digits.size(), left_, 16);
  if (digits.empty() || at != digits.data() + digits.size())
    return bad_chunk("a chunk's size must be a hex number");
  if (error != std::errc() || left_ > limits_.body_bytes - body_bytes_) return too_large_body(limits_, left_);
  part_ = left_ == 0 ? Part::trailer : Part::data;
  return std::nullopt;
}

std::size_t ChunkedBody::take_data(std::string_view bytes, std::string& body) {
  const auto piece = bytes.substr(0, left_);
  body.append(piece);
  body_bytes_ += piece.size();
  left_ -= piece.size();
  if (left_ == 0) part_ = Part::data_end;
  return piece.size();
}

}  // namespace dkv::http
