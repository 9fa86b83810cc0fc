// Reads a backup folder. It needs no cluster, and another process may be adding to the folder.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "gateway/recovery/backup/chain.hpp"
#include "messages/limits.hpp"

namespace dkv::backup {

struct PointInfo {
  std::uint64_t number = 0;   // rises with each point of the folder
  std::uint64_t time_ms = 0;  // Unix time. The point holds no write that began later
  bool operator==(const PointInfo&) const = default;
};

/// A restore point whose files can be read.
class StoredPoint {
 public:
  virtual ~StoredPoint() = default;
  virtual PointInfo info() const = 0;
  virtual const RestorePoint& point() const = 0;
  /// The number of user records in its bases, for estimates of the time left. It reads the end of each base.
  virtual std::uint64_t base_records() const = 0;
  /// Reads every file that the point needs, and reports progress in bytes. Errors: corrupt and io_error,
  /// which name the missing, truncated or damaged file.
  virtual Result<void> verify(
      const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) = 0;
  /// Requires a shard of the point. The result must not outlive this object. While it reads its log, it
  /// reports progress in point files.
  virtual std::unique_ptr<ChainSource> chain(
      ShardId shard, std::function<void(std::uint64_t done, std::uint64_t total)> progress = {}) = 0;
};

/// Oldest first. Errors: not_found if `folder` is no backup; wrong_version; corrupt; io_error.
Result<std::vector<PointInfo>> list_points(const std::filesystem::path& folder);

/// The last point at or before `time_ms`, or the newest. Points whose time is after `now_ms` are misdated:
/// see point_at(). Errors: those of list_points(); not_found, which names the available times.
Result<std::unique_ptr<StoredPoint>> open_point(const std::filesystem::path& folder,
                                                std::optional<std::uint64_t> time_ms,
                                                std::uint64_t now_ms = kMaxTimeMs);
/// Errors: the same.
Result<std::unique_ptr<StoredPoint>> open_numbered_point(const std::filesystem::path& folder,
                                                         std::uint64_t number);
/// Errors: those of list_points(), and corrupt if its file is missing.
Result<std::unique_ptr<StoredPoint>> open_known_point(const std::filesystem::path& folder, PointInfo info);

}  // namespace dkv::backup
