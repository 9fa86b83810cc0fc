// A small file with a checksummed copy beside it, `NAME.copy`, from which damage is detected and repaired.
//
//   copy := the file's content, then its XXH3-64 as 8 bytes, little-endian
//
// The file itself keeps its format, because older releases read it. They also rewrite it, and leave the copy
// as it was. So a file that differs from its copy is damaged only if a rewrite does not explain it. A missing
// file was deleted on purpose.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "messages/result.hpp"

namespace dkv {

struct FileFormat {
  bool (*is_valid)(std::string_view text);
  /// Whether an older release may have replaced `before` with `text`. Both are valid, and neither is a prefix
  /// of the other. Must be false if they differ in a single byte.
  bool (*is_rewrite)(std::string_view text, std::string_view before);
};

struct ProtectedFile {
  enum class State {
    sound,         // or missing
    unprotected,   // last written by an older release
    damaged,       // `text` is from the copy
    copy_damaged,  // `text` is from the file
    lost,          // `text` is invalid, and there is no intact copy
  };
  State state = State::sound;
  std::optional<std::string> text;  // nothing: the file does not exist
};

/// Changes nothing. Errors: io_error.
Result<ProtectedFile> read_protected(const std::string& path, const FileFormat& format);

/// After a crash or an error, read_protected() gives the old text or the new one.
Result<void> write_protected(const std::string& path, const std::string& text);

std::string copy_name(const std::string& path);

/// In how many bytes two texts differ. Each byte that only one of them has counts.
std::size_t differing_bytes(std::string_view a, std::string_view b);

}  // namespace dkv
