// ENOSPC has two causes, and the system's text names only one. A disk without inodes can be almost empty.
#pragma once

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string>
#include <sys/statvfs.h>
#include <system_error>

namespace dkv {

/// Whether the file system of `path` has free space, but no inodes for new files. The path need not exist.
inline bool lacks_inodes(const std::filesystem::path& path) {
  constexpr std::uint64_t kFewInodes = 16;  // the failed step may have deleted its temporary files
  constexpr std::uint64_t kLittleSpaceBytes = 1 << 20;  // a full XFS also reports no free inodes
  std::error_code ignored;
  struct statvfs disk {};
  for (auto known = std::filesystem::absolute(path, ignored); ::statvfs(known.c_str(), &disk) != 0;
       known = known.parent_path()) {
    if (!known.has_relative_path()) return false;
  }
  return disk.f_files != 0 && disk.f_favail < kFewInodes &&
         std::uint64_t{disk.f_bavail} * disk.f_frsize >= kLittleSpaceBytes;
}

/// The text for the errno `code` of a call on `path`. Unlike strerror, it is safe in threads.
inline std::string file_failure_text(int code, const std::filesystem::path& path) {
  const std::string text = std::generic_category().message(code);
  return code == ENOSPC && lacks_inodes(path) ? text + " (the disk has run out of inodes; see df -i)" : text;
}

}  // namespace dkv
