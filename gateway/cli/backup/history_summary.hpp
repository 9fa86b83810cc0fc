// What `distrikv history --summary` counts and prints.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gateway/cli/backup/known_keys.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/recovery/backup/delete_burst.hpp"
#include "gateway/recovery/backup/folder/change_reader.hpp"

namespace dkv::cli {

/// Interval `i` lies between the points `i` and `i + 1`.
class HistorySummary {
 public:
  /// `points` must not be empty, and must outlive the summary. `keys` are those of the first point.
  HistorySummary(std::span<const backup::PointInfo> points, KnownKeys keys);

  /// Ignores the locks of /v1/files, because each run of Terraform deletes one.
  void add_change(std::size_t interval, const backup::LoggedChange& change);
  void add_gap(backup::IntervalRange range);

  /// Prints the chart and the largest bursts of deletes and overwrites to stdout.
  void print_text() const;
  Json json() const;
  bool is_routine() const { return backup::has_only_routine_deletes(intervals_); }
  /// What a restore should cover to undo the largest burst of deletes. Nothing without deletes.
  std::optional<backup::IntervalRange> delete_window() const;
  std::optional<backup::IntervalRange> last_gap() const;
  /// "80 of the 930 deletes", or "all 80 deletes".
  std::string describe_deletes(backup::IntervalRange range) const;

 private:
  std::vector<backup::IntervalRange> rows() const;
  backup::ChangeCounts sum(backup::IntervalRange range) const;
  Json json_of(backup::IntervalRange range) const;
  /// If the keys are not known, any put may be an overwrite.
  std::optional<backup::IntervalRange> overwrite_burst() const;
  void print_chart() const;
  void print_burst(backup::IntervalRange burst, const std::string& what, std::uint64_t count,
                   const std::string& name) const;

  std::span<const backup::PointInfo> points_;
  std::vector<backup::ChangeCounts> intervals_;
  KnownKeys keys_;
};

}  // namespace dkv::cli
