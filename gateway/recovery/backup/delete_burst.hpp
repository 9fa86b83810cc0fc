// Finds the deletes and overwrites that stand out in a backup's history. reading.md describes the rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

namespace dkv::backup {

/// The changes between two restore points.
struct ChangeCounts {
  std::uint64_t duration_ms = 0;
  std::uint64_t puts = 0;
  std::uint64_t deletes = 0;  // without expiries
  std::uint64_t expired = 0;
  bool has_gap = false;          // there may have been more
  std::uint64_t overwrites = 0;  // some of the puts
};

/// The intervals from index `first` up to, but not including, `end`.
struct IntervalRange {
  std::size_t first = 0;
  std::size_t end = 0;
};

/// `intervals` are consecutive. Returns the latest of equally large bursts, and nothing without any delete.
std::optional<IntervalRange> largest_delete_burst(std::span<const ChangeCounts> intervals);

/// The burst, and the intervals beside it that may belong to the same job. A job that fills much of the time
/// looks like turnover, so this compares with the time before the burst. In doubt, the window is larger.
IntervalRange window_around(std::span<const ChangeCounts> intervals, IntervalRange burst);

/// Like largest_delete_burst(), for overwrites. Nothing if their rate is steady.
std::optional<IntervalRange> largest_overwrite_burst(std::span<const ChangeCounts> intervals);

/// Whether there are deletes, but none beyond a steady turnover. The largest burst is then hardly a mistake.
bool has_only_routine_deletes(std::span<const ChangeCounts> intervals);

}  // namespace dkv::backup
