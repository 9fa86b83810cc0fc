// Notices that somebody has deleted or moved files that the node has open. They keep working until it stops,
// and would then take all writes since with them.
#pragma once

#include <filesystem>
#include <optional>
#include <set>
#include <string>

namespace dkv {

class FilesInUse {
 public:
  /// Ignores a path that does not exist.
  void add(const std::string& path) {
    if (!is_gone(path)) paths_.insert(path);
  }
  void remove(const std::string& path) { paths_.erase(path); }

  /// A path that no longer exists. One that cannot be examined does not count.
  std::optional<std::string> find_lost() const {
    for (const std::string& path : paths_) {
      if (is_gone(path)) return path;
    }
    return std::nullopt;
  }

 private:
  static bool is_gone(const std::string& path) {
    std::error_code code;
    return !std::filesystem::exists(path, code) && !code;
  }

  std::set<std::string> paths_;
};

}  // namespace dkv
