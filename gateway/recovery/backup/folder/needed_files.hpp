// Notices when a file that the newest restore point needs is deleted or written to. It compares sizes and
// modification times, and reads no contents, so it does not see a failing disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "gateway/recovery/backup/folder/manifest.hpp"

namespace dkv::backup {

class NeededFiles {
 public:
  explicit NeededFiles(std::filesystem::path folder) : folder_(std::move(folder)) {}

  /// Watches the files of this manifest from now on. `points` are the folder's, ordered by number.
  void follow(const Manifest& manifest, std::span<const PointInfo> points);
  /// Looks at the bases, the topology, and the next `max_points` point files in turn.
  bool have_changed(std::size_t max_points);

 private:
  /// Size and modification time. Nothing if the file is missing.
  using Stamp = std::optional<std::pair<std::uintmax_t, std::filesystem::file_time_type>>;

  Stamp stamp_of(const std::string& name) const;

  std::filesystem::path folder_;
  std::map<std::string, Stamp> shared_;
  std::deque<std::pair<PointInfo, Stamp>> points_;
  std::size_t next_ = 0;
};

}  // namespace dkv::backup
