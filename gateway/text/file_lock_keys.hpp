// The names of the records that hold the locks of /v1/files. gateway/server/http/files/file_lock.hpp explains
// them.
#pragma once

#include <string>
#include <string_view>

namespace dkv {

inline constexpr std::string_view kFileLockInfix = ".lock{";
/// In the key of a link, it stands between a user's prefix and the lock's ID.
inline constexpr std::string_view kFileLockLinkInfix = ".terraform-lock-";

inline std::string file_lock_key(std::string_view file) {
  return std::string(file).append(kFileLockInfix).append(file) + '}';
}

inline bool is_file_lock_key(std::string_view key) {
  constexpr std::size_t kAddedBytes = kFileLockInfix.size() + 1;
  return key.size() > kAddedBytes && key.ends_with('}') &&
         key == file_lock_key(key.substr(0, (key.size() - kAddedBytes) / 2));
}

/// Whether is_file_lock_record() depends on this key's value.
inline bool may_be_file_lock_link(std::string_view key) {
  return key.find(kFileLockLinkInfix) != std::string_view::npos;
}

/// Whether the record is a lock, or the link to one.
inline bool is_file_lock_record(std::string_view key, std::string_view value) {
  return is_file_lock_key(key) || (may_be_file_lock_link(key) && is_file_lock_key(value));
}

}  // namespace dkv
