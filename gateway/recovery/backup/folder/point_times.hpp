// The times of restore points, when a clock may be wrong. A point has the time of the machine that took it,
// and the clocks of the shards. Those may be off by any amount, but are never set, so they measure intervals.
#pragma once

#include <cstdint>
#include <filesystem>
#include <span>
#include <vector>

#include "gateway/recovery/backup/folder/manifest.hpp"

namespace dkv::backup {

/// Clocks that are this close agree.
inline constexpr std::int64_t kClockToleranceMs = 10'000;

/// All functions take the folder's points ordered by number.
using Points = std::span<const PointInfo>;

struct PointTime {
  std::uint64_t time_ms = 0;
  /// How far this machine's clock is ahead of the cluster's. 0 if they agree, or differ as they did before.
  std::int64_t clock_lead_ms = 0;
};

/// The time for a new point with these cuts, which follows `last`. In doubt it is the later candidate, so
/// that the point holds no write that began after it. It is before the previous point only if that was
/// misdated.
PointTime time_of_new_point(const std::filesystem::path& folder, Points points, const Manifest& last,
                            const std::vector<ShardCut>& cuts, std::uint64_t now_ms);

/// For each point, whether its time is known to be too late: a later point or `now_ms` has an earlier one.
std::vector<bool> find_misdated(Points points, std::uint64_t now_ms);

/// The point with exactly this time, or else the last one before it. Misdated points count with the time that
/// the shards' clocks give them. Number 0: none.
PointInfo point_at(const std::filesystem::path& folder, Points points, std::uint64_t time_ms,
                   std::uint64_t now_ms);

/// The last point that is `age_ms` old both by `now_ms` and by the clocks in `cuts`. Number 0: none.
PointInfo last_point_of_age(const std::filesystem::path& folder, Points points, std::uint64_t age_ms,
                            const std::vector<ShardCut>& cuts, std::uint64_t now_ms);

}  // namespace dkv::backup
