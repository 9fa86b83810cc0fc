#include "gateway/cli/data/text_input.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace dkv::cli {

namespace {

constexpr std::size_t kChunkBytes = 65536;

/// How far a byte-order mark is checked against the text after it.
constexpr std::size_t kMarkContextBytes = 1024;

struct UnicodeForm {
  const char* encoding;
  std::string_view mark;
  std::string_view newline;
};
/// The widest first: the mark of UTF-32LE begins with that of UTF-16LE.
constexpr UnicodeForm kUnicodeForms[] = {{"UTF-32LE", {"\xFF\xFE\0\0", 4}, {"\n\0\0\0", 4}},
                                         {"UTF-32BE", {"\0\0\xFE\xFF", 4}, {"\0\0\0\n", 4}},
                                         {"UTF-16LE", "\xFF\xFE", {"\n\0", 2}},
                                         {"UTF-16BE", "\xFE\xFF", {"\0\n", 2}},
                                         {"UTF-8", kByteOrderMark, "\n"}};

/// The form whose mark begins `bytes`, or null.
const UnicodeForm* marked_form(std::string_view bytes) {
  for (const UnicodeForm& form : kUnicodeForms) {
    if (bytes.starts_with(form.mark)) return &form;
  }
  return nullptr;
}

/// Text that begins with an ASCII character has its zero bytes where a newline has them.
const UnicodeForm& guessed_form(std::string_view bytes) {
  const auto is_alike = [](char a, char b) { return (a == '\0') == (b == '\0'); };
  for (const UnicodeForm& form : kUnicodeForms) {
    if (std::ranges::equal(form.newline, bytes.substr(0, form.newline.size()), is_alike)) return form;
  }
  return *marked_form(kByteOrderMark);
}

/// The form of a joined file that begins `bytes`, or null. In some code pages, the marks of UTF-16 are two
/// ordinary letters; but their line has no zero byte.
const UnicodeForm* joined_form(std::string_view bytes) {
  const UnicodeForm* form = marked_form(bytes);
  if (form == nullptr || form->mark == kByteOrderMark || bytes == form->mark) return form;
  const std::string_view context = bytes.substr(0, kMarkContextBytes);
  const std::size_t line_bytes = std::min(context.find('\n'), context.size()) + 2;
  return context.substr(0, line_bytes).find('\0') == std::string_view::npos ? nullptr : form;
}

/// What the byte 5C stands for, unless that is ASCII. Resets the converter.
std::string false_backslash_of(iconv_t converter) {
  char byte = '\\';
  char* from = &byte;
  std::size_t left = 1;
  std::array<char, 16> text{};
  char* to = text.data();
  std::size_t room = text.size();
  (void)iconv(converter, &from, &left, &to, &room);
  (void)iconv(converter, nullptr, nullptr, &to, &room);
  return to - text.data() > 1 ? std::string(text.data(), to) : std::string();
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
  const UnicodeForm* marked = marked_form(raw_);
  const UnicodeForm& form = marked != nullptr ? *marked : guessed_form(raw_);
  newline_ = form.newline;
  return open_converter(marked != nullptr || encoding.empty() ? form.encoding : encoding);
}

Result<void> TextInput::open_converter(const std::string& encoding) {
  encoding_ = encoding;
  const iconv_t opened = iconv_open("UTF-8", encoding_.c_str());
  // iconv_open() has no other way to say it.
  if (opened == reinterpret_cast<iconv_t>(-1))  // NOLINT(performance-no-int-to-ptr)
    return Error{Errc::bad_request,
                 "--encoding: \"" + encoding_ + "\" is not a supported encoding; see `iconv --list`"};
  if (converter_ != nullptr) iconv_close(converter_);
  converter_ = opened;
  next_false_backslash_ = false_backslash_of(opened);
  return {};
}

void TextInput::refuse_false_backslashes(std::string plain_before) {
  plain_before_ = std::move(plain_before);
  stop_at_false_backslash();
}

void TextInput::stop_at_false_backslash() {
  if (!plain_before_ || false_backslash_.empty()) return;
  const std::string_view text(gptr(), egptr());
  for (std::size_t at = text.find(false_backslash_); at != text.npos;
       at = text.find(false_backslash_, at + 1)) {
    const std::size_t next = at + false_backslash_.size();
    if (next < text.size() && plain_before_->find(text[next]) != std::string::npos) continue;
    setg(eback(), gptr(), gptr() + at);
    problem_ahead_ =
        Error{Errc::bad_request,
              "this encoding reads the byte of a backslash as " + false_backslash_ +
                  ". If it begins an escape, choose an encoding that has backslashes, such as "
                  "--encoding CP932 for Shift JIS. Otherwise convert the input to UTF-8 with iconv"};
    return;
  }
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

/// Decodes the start of raw_ into text_, up to a joined file in another encoding. Returns the text's size.
std::size_t TextInput::convert() {
  const std::string_view raw = raw_;
  // The end of a full chunk waits for the next one, so that every mark is seen with its context.
  std::size_t size = raw.size() < kChunkBytes ? raw.size() : raw.size() - kMarkContextBytes;
  const UnicodeForm* joined = nullptr;
  // Most chunks need no search. The marks of UTF-16 and UTF-32 all have the byte FE.
  const bool may_have_mark = raw.find('\xFE') != std::string_view::npos ||
                             (encoding_ != "UTF-8" && raw.find(kByteOrderMark) != std::string_view::npos);
  for (std::size_t at = raw.find(newline_); may_have_mark && at < size; at = raw.find(newline_, at + 1)) {
    const UnicodeForm* form = joined_form(raw.substr(at + newline_.size()));
    if (form == nullptr || form->encoding == encoding_ || at % newline_.size() != 0) continue;
    joined = form;
    size = at + newline_.size();
    break;
  }
  char* from = raw_.data();
  std::size_t left = size;
  char* to = text_.data();
  std::size_t room = text_.size();
  // It may stop at a mistake or within a character, which the next round begins with. Without input it
  // releases the last letter, which some encodings hold back for an accent.
  (void)iconv(converter_, size == 0 ? nullptr : &from, &left, &to, &room);
  const bool is_stuck = size > 0 && left == size && room == text_.size();
  if (is_stuck && errno == EINVAL && size == raw.size() && allows_cut_character_) {
    left = 0;
  } else if (is_stuck) {
    const bool is_binary = encoding_ == "UTF-8" && raw.find('\0') != std::string_view::npos;
    problem_ = Error{Errc::bad_request, is_binary ? "the input is binary data in an unknown format"
                                                  : "the input is not " + encoding_ +
                                                        (size < 4 ? ", or is truncated" : "") +
                                                        "; specify its --encoding, such as windows-1252"};
  }
  raw_.erase(0, size - left);
  if (joined != nullptr && left == 0) {
    newline_ = joined->newline;
    if (const auto opened = open_converter(joined->encoding); !opened) problem_ = opened.error();
  }
  return text_.size() - room;
}

TextInput::int_type TextInput::underflow() {
  (void)line();
  if (problem_ahead_) problem_ = problem_ahead_;
  std::size_t size = 0;
  while (size == 0) {
    fill();
    if (problem_) return traits_type::eof();
    const bool is_at_end = raw_.empty();
    false_backslash_ = next_false_backslash_;
    size = converter_ != nullptr ? convert() : std::exchange(raw_, {}).copy(text_.data(), text_.size());
    if (size == 0 && is_at_end) return traits_type::eof();
  }
  setg(text_.data(), text_.data(), text_.data() + size);
  counted_ = gptr();
  stop_at_false_backslash();
  if (gptr() != egptr()) return traits_type::to_int_type(*gptr());
  problem_ = problem_ahead_;
  return traits_type::eof();
}

}  // namespace dkv::cli
