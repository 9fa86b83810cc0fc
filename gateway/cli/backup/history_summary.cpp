#include "gateway/cli/backup/history_summary.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/text/file_lock_keys.hpp"

namespace dkv::cli {

namespace {

/// With these, the summary fits a terminal of 80 by 24 characters.
constexpr std::size_t kSummaryRows = 16;
constexpr std::uint64_t kSummaryBarWidth = 12;

/// The count, and a bar relative to `most`. Any count above zero has a bar.
std::string count_with_bar(std::uint64_t count, std::uint64_t most, char sign) {
  std::string text = std::to_string(count);
  text.insert(0, std::to_string(most).size() - text.size(), ' ');
  if (count > 0) text.append(" ").append((count * kSummaryBarWidth + most - 1) / most, sign);
  return text;
}

}  // namespace

HistorySummary::HistorySummary(std::span<const backup::PointInfo> points, KnownKeys keys)
    : points_(points), intervals_(points.size() - 1), keys_(std::move(keys)) {
  // After a wrong clock, a point may be dated before its predecessor.
  for (std::size_t i = 0; i < intervals_.size(); ++i)
    intervals_[i].duration_ms = std::max(points[i + 1].time_ms, points[i].time_ms) - points[i].time_ms;
}

void HistorySummary::add_change(std::size_t interval, const backup::LoggedChange& change) {
  if (is_file_lock_key(change.record.key)) return;
  using Kind = backup::LoggedChange::Kind;
  const Kind kind = change.kind;
  backup::ChangeCounts& counts = intervals_[interval];
  ++(kind == Kind::put ? counts.puts : kind == Kind::remove ? counts.deletes : counts.expired);
  if (keys_.apply(change) && kind == Kind::put) ++counts.overwrites;
}

void HistorySummary::add_gap(backup::IntervalRange range) {
  for (std::size_t i = range.first; i < range.end; ++i) intervals_[i].has_gap = true;
}

std::optional<backup::IntervalRange> HistorySummary::delete_window() const {
  const auto burst = backup::largest_delete_burst(intervals_);
  return burst ? std::optional(backup::window_around(intervals_, *burst)) : std::nullopt;
}

std::optional<backup::IntervalRange> HistorySummary::last_gap() const {
  for (std::size_t end = intervals_.size(); end > 0; --end) {
    if (intervals_[end - 1].has_gap) return backup::IntervalRange{end - 1, end};
  }
  return std::nullopt;
}

std::string HistorySummary::describe_deletes(backup::IntervalRange range) const {
  const std::uint64_t some = sum(range).deletes;
  const std::uint64_t all = sum({0, intervals_.size()}).deletes;
  return (some == all ? "all " : std::to_string(some) + " of the ") + std::to_string(all) + " deletes";
}

std::vector<backup::IntervalRange> HistorySummary::rows() const {
  const std::size_t per_row = (intervals_.size() + kSummaryRows - 1) / kSummaryRows;
  std::vector<backup::IntervalRange> ranges;
  for (std::size_t first = 0; first < intervals_.size(); first += per_row)
    ranges.push_back({first, std::min(first + per_row, intervals_.size())});
  return ranges;
}

backup::ChangeCounts HistorySummary::sum(backup::IntervalRange range) const {
  backup::ChangeCounts total;
  for (std::size_t i = range.first; i < range.end; ++i) {
    total.puts += intervals_[i].puts;
    total.deletes += intervals_[i].deletes;
    total.overwrites += intervals_[i].overwrites;
    total.expired += intervals_[i].expired;
    total.has_gap = total.has_gap || intervals_[i].has_gap;
  }
  return total;
}

void HistorySummary::print_chart() const {
  std::uint64_t most_puts = 0;
  std::uint64_t most_deletes = 0;
  for (const backup::IntervalRange row : rows()) {
    const backup::ChangeCounts counts = sum(row);
    most_puts = std::max(most_puts, counts.puts);
    most_deletes = std::max(most_deletes, counts.deletes);
  }
  Table table({"AFTER", "PUTS", "DELETES", "EXPIRED", "GAP"});
  for (const backup::IntervalRange row : rows()) {
    const backup::ChangeCounts counts = sum(row);
    table.add({{backup::utc_text(points_[row.first].time_ms)},
               {count_with_bar(counts.puts, most_puts, '+')},
               {count_with_bar(counts.deletes, most_deletes, '-')},
               {std::to_string(counts.expired)},
               counts.has_gap ? Cell{"yes", Tone::warning} : Cell{"no"}});
  }
  const backup::ChangeCounts total = sum({0, intervals_.size()});
  if (total.expired == 0) table.drop_column("EXPIRED");
  if (!total.has_gap) table.drop_column("GAP");
  table.print();
  if (total.has_gap)
    print_escaped("The backup lacks changes in a gap, so more keys may have been deleted there");
}

std::optional<backup::IntervalRange> HistorySummary::overwrite_burst() const {
  if (keys_.is_complete()) return backup::largest_overwrite_burst(intervals_);
  std::vector<backup::ChangeCounts> guessed = intervals_;
  for (backup::ChangeCounts& interval : guessed) interval.overwrites = interval.puts;
  return backup::largest_overwrite_burst(guessed);
}

void HistorySummary::print_burst(backup::IntervalRange burst, const std::string& what, std::uint64_t count,
                                 const std::string& name) const {
  const backup::PointInfo before = points_[burst.first];
  print_escaped("Largest burst of " + what + ": " + std::to_string(count) + ", until " +
                backup::utc_text(points_[burst.end].time_ms));
  print_escaped("Last restore point before " + name + ": " + backup::utc_text(before.time_ms) + " (--point " +
                std::to_string(before.number) + ')');
}

void HistorySummary::print_text() const {
  if (!intervals_.empty()) print_chart();
  if (const auto burst = backup::largest_delete_burst(intervals_)) {
    print_burst(*burst, "deletes", sum(*burst).deletes, "it");
  } else {
    print_escaped("No deletes found");
  }
  if (const auto burst = overwrite_burst()) {
    const std::string what = keys_.is_complete() ? "overwrites" : "puts";
    print_burst(*burst, what, keys_.is_complete() ? sum(*burst).overwrites : sum(*burst).puts, "the " + what);
  }
}

Json HistorySummary::json_of(backup::IntervalRange range) const {
  const backup::ChangeCounts counts = sum(range);
  return {{"after", restore_point_json(points_[range.first])},
          {"point", restore_point_json(points_[range.end])},
          {"puts", counts.puts},
          {"deletes", counts.deletes},
          {"expired", counts.expired},
          {"gap", counts.has_gap}};
}

Json HistorySummary::json() const {
  Json result = json_of({0, intervals_.size()});
  result["rows"] = Json::array();
  for (const backup::IntervalRange row : rows()) result["rows"].push_back(json_of(row));
  const auto burst = backup::largest_delete_burst(intervals_);
  result["burst"] = burst ? json_of(*burst) : Json();
  result["routine"] = is_routine();
  Json& overwritten = result["overwrite_burst"];
  if (const auto range = overwrite_burst()) {
    overwritten = json_of(*range);
    overwritten["overwrites"] = keys_.is_complete() ? Json(sum(*range).overwrites) : Json();
  }
  return result;
}

}  // namespace dkv::cli
