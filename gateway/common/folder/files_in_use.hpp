// Notices that somebody has deleted, moved or replaced files that the node has open. They keep working until
// it stops, and would then take all writes since with them.
#pragma once

#include <cerrno>
#include <fcntl.h>
#include <map>
#include <optional>
#include <string>
#include <sys/stat.h>

#include "actors/runtime/descriptor.hpp"

namespace dkv {

class FilesInUse {
 public:
  /// A folder must stay the same one. A file need only exist, because a compaction replaces it.
  /// Ignores a path that does not exist.
  void add(const std::string& path) {
    if (struct stat about{}; ::stat(path.c_str(), &about) == 0)
      folders_.insert_or_assign(path, Descriptor(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)));
  }
  void remove(const std::string& path) { folders_.erase(path); }

  /// A path that cannot be examined does not count.
  std::optional<std::string> find_lost() const {
    for (const auto& [path, folder] : folders_) {
      struct stat named {};
      struct stat held {};
      if (::stat(path.c_str(), &named) != 0) {
        if (errno == ENOENT || errno == ENOTDIR) return path;
      } else if (folder.get() >= 0 && ::fstat(folder.get(), &held) == 0) {
        if (named.st_dev != held.st_dev || named.st_ino != held.st_ino) return path;
      }
    }
    return std::nullopt;
  }

 private:
  std::map<std::string, Descriptor> folders_;  // not open for a file
};

}  // namespace dkv
