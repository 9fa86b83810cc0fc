// A file or stdin as UTF-8, converted from one encoding, and decompressed if it is gzip.
#pragma once

#include <cstdint>
#include <cstdio>
#include <iconv.h>
#include <map>
#include <optional>
#include <span>
#include <streambuf>
#include <string>
#include <string_view>
#include <zlib.h>

#include "messages/result.hpp"

namespace dkv::cli {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

/// A streambuf, so that whatever reads streams reads it: it ends at the first mistake, which problem() tells.
class TextInput : public std::streambuf {
 public:
  /// Reads the file's beginning. The file stays the caller's.
  explicit TextInput(std::FILE* file);
  ~TextInput() override;
  TextInput(const TextInput&) = delete;
  TextInput& operator=(const TextInput&) = delete;

  /// The first bytes, decompressed but not decoded.
  std::string_view beginning() const { return raw_; }
  /// Before anything is taken; without it the bytes come as they are. `encoding`: as iconv calls it; empty:
  /// UTF-8. A byte-order mark in the first bytes overrides it, and stays in the text. A later mark of another
  /// encoding is a mistake, and so is NUL, unless `encoding` names UTF-8. Errors: bad_request.
  Result<void> decode(const std::string& encoding);
  /// The encoding that decode() chose, unless it is UTF-8.
  std::string_view other_encoding() const { return is_utf8_ ? std::string_view() : encoding_; }
  /// What the byte of a backslash was decoded to, such as the yen sign in Shift JIS. Empty in most encodings.
  const std::string& false_backslash() const { return false_backslash_; }
  /// The signs that the encoding has in place of ASCII characters, although its files use those bytes for
  /// both.
  const std::map<char, std::string>& ambiguous_signs() const { return ambiguous_signs_; }
  /// For a file that a crash may have cut anywhere, or padded with NULs: drops an incomplete character at its
  /// end, and accepts NUL.
  void allow_cut_character() { allows_cut_character_ = allows_nul_ = true; }
  /// What is there without reading on: something, unless all was taken.
  std::string_view ahead();
  /// Skips one byte-order mark. False if none is next.
  bool skip_mark();
  /// Skips JSON's white space and byte-order marks. False if neither is next.
  bool skip_space();
  /// Where the next character stands, from 1.
  std::uint64_t line();
  /// Why it ended before the file did.
  const std::optional<Error>& problem() const { return problem_; }
  /// Its message, without advice about the options of `import`. Requires a problem.
  const std::string& cause() const { return cause_.empty() ? problem_.value().message : cause_; }

 protected:
  int_type underflow() override;

 private:
  void fill();
  void read_into(std::string& buffer);
  void decompress();
  std::size_t find_joined_utf8() const;
  Error wrong_encoding(std::string_view sign);
  std::size_t convert();

  std::FILE* file_;
  std::optional<z_stream> gzip_;
  std::string compressed_;   // read, and not decompressed yet
  std::string raw_;          // read, and not decoded yet
  std::string text_;         // decoded: what the streambuf's pointers lead into
  std::span<char> decoded_;  // the part of text_ after egptr()
  iconv_t converter_ = nullptr;
  std::string encoding_;
  std::string false_backslash_;
  std::map<char, std::string> ambiguous_signs_;
  const char* counted_ = nullptr;  // into text_: lines_ has what is before it
  std::uint64_t lines_ = 1;
  char before_raw_ = ' ';  // the last byte that was decoded
  bool is_marked_ = false;
  bool is_utf8_ = true;  // these two are also true without decode(), so that all bytes pass
  bool allows_nul_ = true;
  bool allows_cut_character_ = false;
  bool is_after_cr_ = false;  // of counted_
  std::optional<Error> problem_;
  std::string cause_;  // empty unless the problem has advice
};

}  // namespace dkv::cli
