// A file or stdin as UTF-8, whatever encoding it was saved in, and decompressed if it is gzip.
#pragma once

#include <cstdint>
#include <cstdio>
#include <iconv.h>
#include <optional>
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
  /// UTF-8, or UTF-16 or UTF-32 where the first bytes show that. A byte-order mark overrides it, also at the
  /// start of a later line, where a joined file begins. Marks stay in the text. Errors: bad_request.
  Result<void> decode(const std::string& encoding);
  /// What the byte of a backslash was decoded to, such as the yen sign in Shift JIS. Empty in most encodings.
  const std::string& false_backslash() const { return false_backslash_; }
  /// For a format with escapes: makes that character a mistake, unless one of `plain_before` follows it.
  void refuse_false_backslashes(std::string plain_before);
  /// For a file that may be cut anywhere: drops an incomplete character at its end.
  void allow_cut_character() { allows_cut_character_ = true; }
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

 protected:
  int_type underflow() override;

 private:
  void fill();
  void read_into(std::string& buffer);
  void decompress();
  Result<void> open_converter(const std::string& encoding);
  std::size_t convert();
  void stop_at_false_backslash();

  std::FILE* file_;
  std::optional<z_stream> gzip_;
  std::string compressed_;  // read, and not decompressed yet
  std::string raw_;         // read, and not decoded yet
  std::string text_;        // decoded: what the streambuf's pointers lead into
  iconv_t converter_ = nullptr;
  std::string encoding_;
  std::string_view newline_;       // in that encoding
  const char* counted_ = nullptr;  // into text_: lines_ has what is before it
  std::uint64_t lines_ = 1;
  bool allows_cut_character_ = false;
  bool is_after_cr_ = false;                 // of counted_
  std::string false_backslash_;              // in text_
  std::string next_false_backslash_;         // of converter_, which may already be that of a joined file
  std::optional<std::string> plain_before_;  // set if false backslashes are refused
  std::optional<Error> problem_ahead_;       // at the end of the text that is left
  std::optional<Error> problem_;
};

}  // namespace dkv::cli
