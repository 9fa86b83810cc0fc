#include "gateway/cli/data/text_input.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace dkv::cli {

namespace {

constexpr std::size_t kChunkBytes = 65536;

/// A byte-order mark. Without one, text that begins with an ASCII character shows UTF-16 by the byte beside
/// it.
struct Mark {
  std::string_view bytes;
  const char* encoding;
};
constexpr Mark kMarks[] = {{"\xEF\xBB\xBF", "UTF-8"}, {"\xFF\xFE", "UTF-16LE"}, {"\xFE\xFF", "UTF-16BE"}};

std::string guess(std::string_view beginning) {
  if (beginning.size() >= 2 && beginning[0] == '\0') return "UTF-16BE";
  if (beginning.size() >= 2 && beginning[1] == '\0') return "UTF-16LE";
  return "UTF-8";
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
  encoding_ = encoding.empty() ? guess(raw_) : encoding;
  for (const Mark& mark : kMarks) {
    if (!raw_.starts_with(mark.bytes)) continue;
    encoding_ = mark.encoding;
    raw_.erase(0, mark.bytes.size());
    break;
  }
  const iconv_t opened = iconv_open("UTF-8", encoding_.c_str());
  // iconv_open() has no other way to say it.
  if (opened == reinterpret_cast<iconv_t>(-1))  // NOLINT(performance-no-int-to-ptr)
    return Error{Errc::bad_request,
                 "--encoding: \"" + encoding_ + "\" is not a supported encoding; see `iconv --list`"};
  converter_ = opened;
  return {};
}

std::string_view TextInput::ahead() {
  (void)sgetc();
  return {gptr(), egptr()};
}

std::uint64_t TextInput::line() {
  lines_ += static_cast<std::uint64_t>(std::count(counted_, static_cast<const char*>(gptr()), '\n'));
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

TextInput::int_type TextInput::underflow() {
  (void)line();
  for (;;) {
    fill();
    if (raw_.empty() || problem_) return traits_type::eof();
    char* from = raw_.data();
    std::size_t left = raw_.size();
    char* to = text_.data();
    std::size_t room = text_.size();
    if (converter_ != nullptr) {
      // What it says does not matter here: it may stop at a mistake or within a character, which the next
      // round begins with.
      (void)iconv(converter_, &from, &left, &to, &room);
    } else {
      to = std::copy_n(from, left, to);
      left = 0;
    }
    const bool has_moved = left < raw_.size();
    raw_.erase(0, raw_.size() - left);
    if (to != text_.data()) {
      setg(text_.data(), text_.data(), to);
      counted_ = gptr();
      return traits_type::to_int_type(*gptr());
    }
    if (!has_moved) {
      problem_ = Error{Errc::bad_request,
                       "the input is not " + encoding_ + "; specify its --encoding, such as windows-1252"};
      return traits_type::eof();
    }
  }
}

}  // namespace dkv::cli
