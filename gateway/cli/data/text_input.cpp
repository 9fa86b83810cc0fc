#include "gateway/cli/data/text_input.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fmt/core.h>
#include <utility>

namespace dkv::cli {

namespace {

constexpr std::size_t kChunkBytes = 65536;

struct Mark {
  std::string_view bytes;
  const char* encoding;
};
/// The widest first: the mark of UTF-32LE begins with that of UTF-16LE.
constexpr Mark kMarks[] = {{{"\xFF\xFE\0\0", 4}, "UTF-32LE"},
                           {{"\0\0\xFE\xFF", 4}, "UTF-32BE"},
                           {"\xFF\xFE", "UTF-16LE"},
                           {"\xFE\xFF", "UTF-16BE"},
                           {kByteOrderMark, "UTF-8"}};

/// U+FFFE, which is how UTF-16 reads the mark of the other byte order.
constexpr std::string_view kReversedMark = "\xEF\xBF\xBE";

/// What the bytes of one character stand for. Resets the converter.
std::string decoded_character(iconv_t converter, std::string bytes) {
  char* from = bytes.data();
  std::size_t left = bytes.size();
  std::array<char, 32> text{};
  char* to = text.data();
  std::size_t room = text.size();
  (void)iconv(converter, &from, &left, &to, &room);
  (void)iconv(converter, nullptr, nullptr, &to, &room);
  return {text.data(), to};
}

}  // namespace

TextInput::TextInput(std::FILE* file) : file_(file), text_(4 * kChunkBytes, '\0') {
  fill();
  if (!raw_.starts_with("\x1F\x8B")) return;
  compressed_.swap(raw_);
  constexpr int kGzipOnly = 16 + MAX_WBITS;
  if (inflateInit2(&gzip_.emplace(), kGzipOnly) != Z_OK)
    problem_ = Error{Errc::bad_request, "zlib cannot be initialized"};
  fill();
}

TextInput::~TextInput() {
  if (converter_ != nullptr) iconv_close(converter_);
  if (gzip_) inflateEnd(&*gzip_);
}

Result<void> TextInput::decode(const std::string& encoding) {
  const auto* mark = std::ranges::find_if(kMarks, [&](const Mark& m) { return raw_.starts_with(m.bytes); });
  is_marked_ = mark != std::end(kMarks);
  encoding_ = is_marked_ ? mark->encoding : encoding;
  if (encoding_.empty()) encoding_ = "UTF-8";
  const iconv_t opened = iconv_open("UTF-8", encoding_.c_str());
  // iconv_open() has no other way to say it.
  if (opened == reinterpret_cast<iconv_t>(-1))  // NOLINT(performance-no-int-to-ptr)
    return Error{Errc::bad_request,
                 "--encoding: \"" + encoding_ + "\" is not a supported encoding; see `iconv --list`"};
  converter_ = opened;
  is_utf8_ = decoded_character(opened, std::string(kByteOrderMark)) == kByteOrderMark;  // it has many names
  allows_nul_ = is_utf8_ && !encoding.empty();
  if (auto sign = decoded_character(opened, "\\"); sign.size() > 1) false_backslash_ = std::move(sign);
  // Japanese and Korean systems only display these. Another national letter in that place is meant as such.
  if (false_backslash_ != "¥" && false_backslash_ != "₩") return {};
  for (const char ascii : {'\\', '~'}) {
    if (auto sign = decoded_character(opened, {ascii}); sign.size() > 1)
      ambiguous_signs_[ascii] = std::move(sign);
  }
  return {};
}

std::string_view TextInput::ahead() {
  (void)sgetc();
  return {gptr(), egptr()};
}

bool TextInput::skip_mark() {
  if (!ahead().starts_with(kByteOrderMark)) return false;  // iconv writes only whole characters
  gbump(static_cast<int>(kByteOrderMark.size()));
  return true;
}

bool TextInput::skip_space() {
  for (bool has_skipped = false;; has_skipped = true) {
    const int next = sgetc();
    if (next == ' ' || next == '\n' || next == '\r' || next == '\t') {
      gbump(1);
    } else if (next != traits_type::to_int_type(kByteOrderMark[0]) || !skip_mark()) {
      return has_skipped;
    }
  }
}

std::uint64_t TextInput::line() {
  for (const char c : std::string_view(counted_, gptr())) {
    if (c == '\r' || (c == '\n' && !is_after_cr_)) ++lines_;
    is_after_cr_ = c == '\r';
  }
  counted_ = gptr();
  return lines_;
}

void TextInput::fill() { gzip_ ? decompress() : read_into(raw_); }

/// Not gzread(), which silently ignores whatever follows the last gzip member.
void TextInput::decompress() {
  while (raw_.size() < kChunkBytes && !problem_) {
    read_into(compressed_);
    const bool is_between_members = gzip_->total_in == 0;
    if (problem_ || (compressed_.empty() && is_between_members)) return;
    const std::size_t left = raw_.size();
    raw_.resize(kChunkBytes);
    gzip_->next_in = reinterpret_cast<Bytef*>(compressed_.data());
    gzip_->avail_in = static_cast<uInt>(compressed_.size());
    gzip_->next_out = reinterpret_cast<Bytef*>(raw_.data() + left);
    gzip_->avail_out = static_cast<uInt>(kChunkBytes - left);
    const int code = inflate(&*gzip_, Z_NO_FLUSH);
    raw_.resize(kChunkBytes - gzip_->avail_out);
    compressed_.erase(0, compressed_.size() - gzip_->avail_in);
    if (code == Z_STREAM_END) {
      inflateReset(&*gzip_);
    } else if (code != Z_OK) {
      problem_ = Error{Errc::bad_request,
                       code == Z_BUF_ERROR ? "the gzip data is truncated" : "the gzip data is corrupt"};
    }
  }
}

void TextInput::read_into(std::string& buffer) {
  const std::size_t left = buffer.size();
  if (left >= kChunkBytes || std::feof(file_) != 0 || problem_) return;
  buffer.resize(kChunkBytes);
  buffer.resize(left + std::fread(buffer.data() + left, 1, kChunkBytes - left, file_));
  if (std::ferror(file_) != 0)
    problem_ = Error{Errc::bad_request, std::string("cannot read the input: ") + std::strerror(errno)};
}

/// Where in raw_ a line begins with the mark of UTF-8, which other encodings would read as letters.
std::size_t TextInput::find_joined_utf8() const {
  if (is_utf8_) return raw_.npos;
  constexpr std::string_view kLineEnds("\n\r\0", 3);  // the last byte of one, also in UTF-16LE
  std::size_t at = raw_.find(kByteOrderMark);
  while (at != raw_.npos && kLineEnds.find(at == 0 ? before_raw_ : raw_[at - 1]) == kLineEnds.npos)
    at = raw_.find(kByteOrderMark, at + 1);
  return at;
}

Error TextInput::wrong_encoding(std::string_view sign) {
  cause_ = fmt::format("the input is not {} text{}", encoding_, sign);
  return {Errc::bad_request,
          fmt::format("{}; {}. Import files that differ in encoding separately", cause_,
                      is_marked_ ? "its first bytes are a byte-order mark, which overrides --encoding"
                                 : "specify its --encoding, such as windows-1252 or UTF-16LE")};
}

/// Decodes the start of raw_ into text_. Returns the text's size.
std::size_t TextInput::convert() {
  // The end of a full chunk waits for the next one, so that no mark is split.
  const std::size_t size =
      std::min(find_joined_utf8(), raw_.size() - (raw_.size() < kChunkBytes ? 0 : kByteOrderMark.size()));
  char* from = raw_.data();
  std::size_t left = size;
  char* to = text_.data();
  std::size_t room = text_.size();
  // It may stop at a mistake or within a character, which the next round begins with. Without input it
  // releases the last letter, which some encodings hold back for an accent.
  (void)iconv(converter_, size == 0 ? nullptr : &from, &left, &to, &room);
  if (!raw_.empty() && left == size && room == text_.size()) {
    const bool is_cut = size == raw_.size() && errno == EINVAL;
    if (!is_cut || !allows_cut_character_) problem_ = wrong_encoding(is_cut ? ", or is truncated" : "");
    left = 0;
  }
  if (size > left) before_raw_ = raw_[size - left - 1];
  raw_.erase(0, size - left);
  return text_.size() - room;
}

TextInput::int_type TextInput::underflow() {
  (void)line();
  while (decoded_.empty()) {
    fill();
    if (problem_) return traits_type::eof();
    const bool is_at_end = raw_.empty();
    decoded_ = {text_.data(),
                converter_ != nullptr ? convert() : std::exchange(raw_, {}).copy(text_.data(), text_.size())};
    if (decoded_.empty() && is_at_end) return traits_type::eof();
  }
  // UTF-16 is valid in most other encodings. Only these characters give it away.
  const std::string_view text(decoded_.data(), decoded_.size());
  const std::size_t size = std::min({text.size(), allows_nul_ ? text.npos : text.find('\0'),
                                     is_utf8_ ? text.npos : text.find(kReversedMark)});
  if (size == 0) {
    problem_ = wrong_encoding(text[0] == '\0' ? ", or has a NUL, which only --encoding UTF-8 accepts" : "");
    return traits_type::eof();
  }
  setg(decoded_.data(), decoded_.data(), decoded_.data() + size);
  decoded_ = decoded_.subspan(size);
  counted_ = gptr();
  return traits_type::to_int_type(*gptr());
}

}  // namespace dkv::cli
