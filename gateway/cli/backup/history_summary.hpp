// What `distrikv history --summary` counts and prints.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "gateway/backup/delete_burst.hpp"
#include "gateway/backup/folder/change_reader.hpp"
#include "gateway/cli/console.hpp"

namespace dkv::cli {

/// Interval `i` lies between the points `i` and `i + 1`.
class HistorySummary {
 public:
  /// `points` must not be empty, and must outlive the summary.
  explicit HistorySummary(std::span<const backup::PointInfo> points);

  /// Ignores the locks of /v1/files, because each run of Terraform deletes one.
  void add_change(std::size_t interval, const backup::LoggedChange& change);
  void add_gap(backup::IntervalRange range);

  /// Prints the chart and the largest burst of deletes to stdout.
  void print_text() const;
  Json json() const;
  bool is_routine() const { return backup::has_only_routine_deletes(intervals_); }

 private:
  std::vector<backup::IntervalRange> rows() const;
  backup::ChangeCounts sum(backup::IntervalRange range) const;
  Json json_of(backup::IntervalRange range) const;
  void print_chart() const;

  std::span<const backup::PointInfo> points_;
  std::vector<backup::ChangeCounts> intervals_;
};

}  // namespace dkv::cli
