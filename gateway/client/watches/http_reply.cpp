#include "gateway/client/watches/http_reply.hpp"

#include <algorithm>
#include <charconv>

#include "gateway/text/header_text.hpp"

namespace dkv::client {

namespace {
/// Of the head, together with a line between chunks.
constexpr std::size_t kMaxFramingBytes = std::size_t{64} << 10;
}  // namespace

void HttpReply::take(std::string_view bytes) {
  while (!bytes.empty() && part_ != Part::end) {
    std::size_t taken = bytes.size();
    if (part_ == Part::plain) {
      body += bytes;
    } else if (part_ == Part::chunk_data) {
      taken = std::min(taken, left_);
      body += bytes.substr(0, taken);
      left_ -= taken;
      if (left_ == 0) part_ = Part::chunk_end;
    } else {
      taken = std::min(taken - 1, bytes.find('\n')) + 1;
      line_ += bytes.substr(0, taken);
      if (head_.size() + line_.size() > kMaxFramingBytes) {
        part_ = Part::end;
      } else if (line_.back() == '\n') {
        take_line(trim_blanks(std::string_view(line_).substr(0, line_.find_last_not_of("\r\n") + 1)));
        line_.clear();
      }
    }
    bytes.remove_prefix(taken);
  }
}

void HttpReply::take_line(std::string_view line) {
  if (part_ == Part::head) {
    if (line.empty()) return begin_body();
    head_.append(line).push_back('\n');
  } else if (part_ == Part::chunk_end) {
    part_ = line.empty() ? Part::chunk_size : Part::end;
  } else {
    const std::string_view digits = trim_blanks(line.substr(0, line.find(';')));
    const char* const end = digits.data() + digits.size();
    const auto [at, error] = std::from_chars(digits.data(), end, left_, 16);
    part_ = error == std::errc() && at == end && left_ != 0 ? Part::chunk_data : Part::end;
  }
}

void HttpReply::begin_body() {
  constexpr std::size_t kStatusAt = std::string_view("HTTP/1.1 ").size();
  if (head_.starts_with("HTTP/1.") && head_.size() > kStatusAt)
    std::from_chars(head_.data() + kStatusAt, head_.data() + head_.size(), status);
  part_ = same_name(header("Transfer-Encoding"), "chunked") ? Part::chunk_size : Part::plain;
  if (status == 0) part_ = Part::end;
}

std::string_view HttpReply::header(std::string_view name) const {
  for (std::string_view rest = head_; !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(line.size() + 1);
    const std::size_t colon = line.find(':');
    if (colon != std::string_view::npos && same_name(line.substr(0, colon), name))
      return trim_blanks(line.substr(colon + 1));
  }
  return {};
}

}  // namespace dkv::client
