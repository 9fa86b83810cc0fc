// The options that choose a restore point of a backup folder.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "gateway/cli/restore/restore_time.hpp"
#include "gateway/cli/usage.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::cli {

/// A continuous backup adds a point every minute even if nothing changes.
inline constexpr std::uint64_t kLongestPointDistanceMs = 65'000;

struct PointChoice {
  std::string folder;
  std::optional<RestoreTime> at;
  std::uint64_t point = 0;  // its number; 0: not given

  /// --at and --point. `default_point` tells the help's reader which point is used without them.
  void declare_point(Usage& usage, const std::string& default_point = "the newest");
  /// Those two and --from, which it returns.
  Option declare_source(Usage& usage);
  bool is_newest() const { return !at && point == 0; }
  /// Errors: bad_request for a point without a folder.
  Result<void> check_source() const;
};

/// Errors: those of open_point().
Result<std::unique_ptr<backup::StoredPoint>> open_chosen_point(const PointChoice& choice);

/// For --until: the first of `points` at or after this time, or the last of them. Errors: not_found if the
/// time is before all of them.
Result<backup::PointInfo> point_covering(const std::string& folder, std::span<const backup::PointInfo> points,
                                         RestoreTime until);

/// Names the point, and its distance from --at if that is more than a moment.
std::string describe_chosen_point(const PointChoice& choice, backup::PointInfo info);

/// For --from. It names the point on stderr, and its errors have passed through source_error().
Result<std::unique_ptr<backup::StoredPoint>> open_source_point(const PointChoice& choice);

/// Turns not_found into bad_request, because a missing folder or point must not look like a missing key.
Error source_error(const std::string& folder, Error error);

}  // namespace dkv::cli
