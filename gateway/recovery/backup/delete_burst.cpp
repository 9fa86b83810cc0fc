#include "gateway/recovery/backup/delete_burst.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace dkv::backup {

namespace {

/// A script that deletes keys may pause this long, for example during a failover.
constexpr std::uint64_t kBurstPauseMs = 5000;
/// Numbers of deletes are similar if they differ by less than this factor.
constexpr double kSimilarDeletesFactor = 10;
/// A job may stall this long, if it then deletes at least kFewestJobDeletes keys in an interval.
constexpr std::uint64_t kJobStallMs = 30'000;
constexpr std::uint64_t kFewestJobDeletes = 10;
/// A window starts at most this many intervals before its burst. They also show the usual rate of deletes.
constexpr std::size_t kIntervalsBeforeBurst = 300;

/// How many keys are both put and deleted in a typical interval, as in a queue.
struct Turnover {
  double keys = 0;
  double duration_ms = 1;
};

double lower_median(std::vector<std::uint64_t> numbers) {
  const auto middle = numbers.begin() + (std::ssize(numbers) - 1) / 2;
  std::ranges::nth_element(numbers, middle);
  return static_cast<double>(*middle);
}

Turnover usual_turnover(std::span<const ChangeCounts> intervals) {
  std::vector<std::uint64_t> keys;
  std::vector<std::uint64_t> durations_ms;
  for (const ChangeCounts& interval : intervals) {
    if (interval.puts + interval.deletes == 0) continue;
    keys.push_back(std::min(interval.puts, interval.deletes));
    durations_ms.push_back(std::max<std::uint64_t>(interval.duration_ms, 1));
  }
  if (keys.empty()) return {};
  return {lower_median(std::move(keys)), lower_median(std::move(durations_ms))};
}

/// The most that is routine in this interval: twice the usual rate.
double routine_limit(const ChangeCounts& interval, Turnover usual) {
  return 2 * usual.keys * std::max(1.0, static_cast<double>(interval.duration_ms) / usual.duration_ms);
}

/// Deletes are routine if puts make up for them. The root allows for chance.
double unusual_deletes(const ChangeCounts& interval, Turnover usual) {
  const double routine = std::min(static_cast<double>(interval.puts), routine_limit(interval, usual));
  return static_cast<double>(interval.deletes) - routine - std::sqrt(usual.keys);
}

double unusual_overwrites(const ChangeCounts& interval, Turnover usual) {
  return static_cast<double>(interval.overwrites) - routine_limit(interval, usual) - std::sqrt(usual.keys);
}

Turnover overwrites_of(const ChangeCounts& interval) {
  return {static_cast<double>(interval.overwrites),
          static_cast<double>(std::max<std::uint64_t>(interval.duration_ms, 1))};
}

/// The median by time, because a continuous backup adds few points while nothing changes. `sorted` is ordered
/// by overwrites, and not empty.
Turnover usual_overwrites(const std::vector<ChangeCounts>& sorted) {
  double rest_ms = 0;
  for (const ChangeCounts& interval : sorted) rest_ms += overwrites_of(interval).duration_ms / 2;
  auto median = sorted.begin();
  while ((rest_ms -= overwrites_of(*median).duration_ms) > 0) ++median;
  return overwrites_of(*median);
}

std::optional<IntervalRange> largest_burst_above(std::span<const ChangeCounts> intervals, Turnover usual,
                                                 decltype(&unusual_deletes) unusual = unusual_deletes) {
  std::optional<IntervalRange> largest;
  double largest_size = 0;
  IntervalRange burst;
  double size = 0;
  double previous = 0;  // the changes of the burst's last interval
  std::uint64_t pause_ms = 0;
  for (std::size_t i = 0; i < intervals.size(); ++i) {
    pause_ms += intervals[i].duration_ms;
    const double changes = unusual(intervals[i], usual);
    if (changes <= 0) continue;
    const bool is_next = burst.end == i;
    const bool is_soon = std::exchange(pause_ms, 0) <= kBurstPauseMs;
    const bool is_similar = std::max(changes, previous) < kSimilarDeletesFactor * std::min(changes, previous);
    const bool continues = is_similar ? is_next || is_soon : is_next && is_soon;
    // After a trickle of ordinary changes, only its last interval can hold the start of a mistake.
    if (continues && size > 0 && changes >= kSimilarDeletesFactor * size) burst.first = burst.end - 1;
    burst = {continues ? burst.first : i, i + 1};
    size = continues ? size + changes : changes;
    previous = changes;
    if (size < largest_size) continue;
    largest = burst;
    largest_size = size;
  }
  return largest;
}

/// The median of the intervals before a burst, without the unbroken run of deletes that leads up to it.
/// `nearest_first` goes back in time.
Turnover deletes_before_job(std::span<const ChangeCounts> nearest_first) {
  auto quiet = std::ranges::find(nearest_first, std::uint64_t{0}, &ChangeCounts::deletes);
  if (quiet == nearest_first.end()) quiet = nearest_first.begin();
  std::vector<std::uint64_t> keys;
  std::vector<std::uint64_t> durations_ms;
  for (; quiet != nearest_first.end(); ++quiet) {
    keys.push_back(quiet->deletes);
    durations_ms.push_back(std::max<std::uint64_t>(quiet->duration_ms, 1));
  }
  if (keys.empty()) return {};
  return {lower_median(std::move(keys)), lower_median(std::move(durations_ms))};
}

/// How many of the intervals on one side of a burst belong to its window.
std::size_t reach_of_job(std::span<const ChangeCounts> nearest_first, Turnover usual) {
  std::size_t reach = 0;
  std::uint64_t pause_ms = 0;
  for (std::size_t i = 0; i < nearest_first.size(); ++i) {
    const ChangeCounts& interval = nearest_first[i];
    pause_ms += interval.duration_ms;
    if (pause_ms > kJobStallMs) break;
    if (static_cast<double>(interval.deletes) <= routine_limit(interval, usual) + std::sqrt(usual.keys))
      continue;
    if (interval.deletes < kFewestJobDeletes && (i != reach || pause_ms > kBurstPauseMs)) continue;
    reach = i + 1;
    pause_ms = 0;
  }
  // The job's first or last few deletes may hide among the usual ones.
  const auto rest = nearest_first.subspan(reach);
  const bool may_hide = !rest.empty() && rest[0].deletes != 0 && rest[0].duration_ms <= kBurstPauseMs;
  return may_hide ? reach + 1 : reach;
}

}  // namespace

std::optional<IntervalRange> largest_delete_burst(std::span<const ChangeCounts> intervals) {
  const auto unusual = largest_burst_above(intervals, usual_turnover(intervals));
  return unusual ? unusual : largest_burst_above(intervals, {});
}

IntervalRange window_around(std::span<const ChangeCounts> intervals, IntervalRange burst) {
  const auto earlier = intervals.first(burst.first).last(std::min(burst.first, kIntervalsBeforeBurst));
  const std::vector<ChangeCounts> before(earlier.rbegin(), earlier.rend());
  const Turnover usual = deletes_before_job(before);
  return {burst.first - reach_of_job(before, usual),
          burst.end + reach_of_job(intervals.subspan(burst.end), usual)};
}

std::optional<IntervalRange> largest_overwrite_burst(std::span<const ChangeCounts> intervals) {
  // A single interval shows no routine.
  if (intervals.size() < 2) return largest_burst_above(intervals, {}, unusual_overwrites);
  std::vector<ChangeCounts> sorted(intervals.begin(), intervals.end());
  std::ranges::sort(sorted, {}, &ChangeCounts::overwrites);
  if (const auto burst = largest_burst_above(intervals, usual_overwrites(sorted), unusual_overwrites))
    return burst;
  // The mistake may fill most of the time.
  return largest_burst_above(intervals, overwrites_of(sorted.front()), unusual_overwrites);
}

bool has_only_routine_deletes(std::span<const ChangeCounts> intervals) {
  // A single interval shows no routine.
  return std::ranges::count_if(intervals, [](const ChangeCounts& one) { return one.deletes != 0; }) > 1 &&
         !largest_burst_above(intervals, usual_turnover(intervals));
}

}  // namespace dkv::backup
