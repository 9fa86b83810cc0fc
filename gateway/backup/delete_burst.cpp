#include "gateway/backup/delete_burst.hpp"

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

/// Deletes are routine if puts make up for them, up to twice the usual rate. The root allows for chance.
double unusual_deletes(const ChangeCounts& interval, Turnover usual) {
  const double length = std::max(1.0, static_cast<double>(interval.duration_ms) / usual.duration_ms);
  const double routine = std::min(static_cast<double>(interval.puts), 2 * usual.keys * length);
  return static_cast<double>(interval.deletes) - routine - std::sqrt(usual.keys);
}

std::optional<IntervalRange> largest_burst_above(std::span<const ChangeCounts> intervals, Turnover usual) {
  std::optional<IntervalRange> largest;
  double largest_size = 0;
  IntervalRange burst;
  double size = 0;
  double previous = 0;  // the deletes of the burst's last interval
  std::uint64_t pause_ms = 0;
  for (std::size_t i = 0; i < intervals.size(); ++i) {
    pause_ms += intervals[i].duration_ms;
    const double deletes = unusual_deletes(intervals[i], usual);
    if (deletes <= 0) continue;
    const bool is_next = burst.end == i;
    const bool is_soon = std::exchange(pause_ms, 0) <= kBurstPauseMs;
    const bool is_similar = std::max(deletes, previous) < kSimilarDeletesFactor * std::min(deletes, previous);
    const bool continues = is_similar ? is_next || is_soon : is_next && is_soon;
    burst = {continues ? burst.first : i, i + 1};
    size = continues ? size + deletes : deletes;
    previous = deletes;
    if (size < largest_size) continue;
    largest = burst;
    largest_size = size;
  }
  return largest;
}

}  // namespace

std::optional<IntervalRange> largest_delete_burst(std::span<const ChangeCounts> intervals) {
  const auto unusual = largest_burst_above(intervals, usual_turnover(intervals));
  return unusual ? unusual : largest_burst_above(intervals, {});
}

bool has_only_routine_deletes(std::span<const ChangeCounts> intervals) {
  // A single interval shows no routine.
  return std::ranges::count_if(intervals, [](const ChangeCounts& one) { return one.deletes != 0; }) > 1 &&
         !largest_burst_above(intervals, usual_turnover(intervals));
}

}  // namespace dkv::backup
