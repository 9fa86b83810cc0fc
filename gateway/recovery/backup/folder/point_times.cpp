#include "gateway/recovery/backup/folder/point_times.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include "messages/limits.hpp"

namespace dkv::backup {

namespace {

std::int64_t signed_ms(std::uint64_t ms) { return static_cast<std::int64_t>(std::min(ms, kMaxTimeMs)); }

std::optional<std::int64_t> median_time(std::vector<std::int64_t> times) {
  if (times.empty()) return std::nullopt;
  std::sort(times.begin(), times.end());
  return times[times.size() / 2];
}

/// The time of `cuts` by the shards' own clocks.
std::optional<std::int64_t> cluster_time(const std::vector<ShardCut>& cuts) {
  std::vector<std::int64_t> times;
  for (const ShardCut& cut : cuts) {
    if (cut.clock_ms != 0) times.push_back(signed_ms(cut.clock_ms));
  }
  return median_time(std::move(times));
}

/// The time of `cuts`, if that of `reference` is right. Nothing if they have no shard in common.
std::optional<std::int64_t> time_relative_to(const Manifest& reference, const std::vector<ShardCut>& cuts) {
  std::vector<std::int64_t> times;
  for (const ShardEntry& entry : reference.shards) {
    const auto cut = std::find_if(cuts.begin(), cuts.end(),
                                  [&](const ShardCut& one) { return one.shard == entry.cut.shard; });
    if (cut == cuts.end() || cut->clock_ms == 0) continue;
    times.push_back(signed_ms(reference.self.time_ms) + signed_ms(cut->clock_ms) -
                    signed_ms(entry.cut.clock_ms));
  }
  return median_time(std::move(times));
}

/// Up to the last one whose time is at most `time_ms`. That one is not misdated by a later point.
Points points_up_to(Points points, std::uint64_t time_ms) {
  const auto last = std::find_if(points.rbegin(), points.rend(),
                                 [&](const PointInfo& point) { return point.time_ms <= time_ms; });
  return points.first(static_cast<std::size_t>(points.rend() - last));
}

}  // namespace

PointTime time_of_new_point(const std::filesystem::path& folder, Points points, const Manifest& last,
                            const std::vector<ShardCut>& cuts, std::uint64_t now_ms) {
  const std::int64_t now = signed_ms(now_ms);
  const std::int64_t earliest = points.empty() ? 0 : signed_ms(points.back().time_ms) + 1;
  const auto own = cluster_time(cuts);
  const auto expected = time_relative_to(last, cuts);
  const auto agrees = [&](std::optional<std::int64_t> time) {
    return time && std::abs(*time - now) <= kClockToleranceMs;
  };
  const auto agrees_with_earlier_point = [&] {
    const Points earlier = points_up_to(points, now_ms);
    const auto manifest = earlier.empty() ? Error{} : read_manifest(folder, earlier.back());
    return manifest && agrees(time_relative_to(*manifest, cuts));
  };
  // If the shards' clocks have gone back too, their agreement proves nothing.
  const bool is_steady = !expected || *expected >= signed_ms(last.self.time_ms) - kClockToleranceMs;
  if (is_steady && (agrees(own) || agrees(expected) || agrees_with_earlier_point())) {
    const bool goes_back = now < earliest - kClockToleranceMs;
    return {static_cast<std::uint64_t>(goes_back ? now : std::max(now, earliest))};
  }
  const std::int64_t time = std::min(std::max({now, earliest, expected.value_or(0)}), signed_ms(kMaxTimeMs));
  return {static_cast<std::uint64_t>(time), now - (time > now ? time : expected.value_or(own.value_or(now)))};
}

std::vector<bool> find_misdated(Points points, std::uint64_t now_ms) {
  std::vector<bool> misdated(points.size());
  std::uint64_t limit = now_ms + kClockToleranceMs;
  for (std::size_t i = points.size(); i-- > 0;) {
    misdated[i] = points[i].time_ms > limit;
    limit = std::min(limit, points[i].time_ms);
  }
  return misdated;
}

PointInfo point_at(const std::filesystem::path& folder, Points points, std::uint64_t time_ms,
                   std::uint64_t now_ms) {
  const auto exact = std::find_if(points.rbegin(), points.rend(),
                                  [&](const PointInfo& point) { return point.time_ms == time_ms; });
  if (exact != points.rend()) return *exact;
  const std::size_t first = points_up_to(points, time_ms).size();
  const std::vector<bool> misdated = find_misdated(points, now_ms);
  std::size_t end = first;
  while (end < points.size() && misdated[end]) ++end;
  PointInfo found = first == 0 ? PointInfo{} : points[first - 1];
  if (end == first) return found;
  const PointInfo neighbour = first == 0 && end < points.size() ? points[end] : found;
  const auto reference = neighbour.number == 0 ? Error{} : read_manifest(folder, neighbour);
  for (const PointInfo& point : points.subspan(first, end - first)) {
    const auto manifest = read_manifest(folder, point);
    if (!manifest) return point;  // it may be the right one, and opening it names the damage
    const std::vector<ShardCut> cuts = manifest->cuts();
    const auto time = reference ? time_relative_to(*reference, cuts) : cluster_time(cuts);
    if (!time || *time > signed_ms(time_ms)) break;
    found = point;
  }
  return found;
}

PointInfo last_point_of_age(const std::filesystem::path& folder, Points points, std::uint64_t age_ms,
                            const std::vector<ShardCut>& cuts, std::uint64_t now_ms) {
  if (now_ms <= age_ms) return {};
  const auto is_old = [&](const PointInfo& point) {
    const auto manifest = read_manifest(folder, point);
    if (!manifest) return false;
    const auto now = time_relative_to(*manifest, cuts);
    return !now || *now - signed_ms(point.time_ms) >= signed_ms(age_ms);
  };
  const Points old = points_up_to(points, now_ms - age_ms);
  if (old.empty()) return {};
  if (is_old(old.back())) return old.back();
  // Damaged files break the order, so the result is only a point that was seen to be old.
  PointInfo found;
  for (std::size_t low = 0, high = old.size() - 1; low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (is_old(old[middle])) {
      found = old[middle];
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return found;
}

}  // namespace dkv::backup
