#include "gateway/recovery/backup/delete_burst.hpp"

#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

namespace dkv::backup {
namespace {

std::vector<ChangeCounts> intervals_with(const std::vector<std::uint64_t>& deletes, std::uint64_t puts = 0,
                                         std::uint64_t duration_ms = 1000) {
  std::vector<ChangeCounts> intervals;
  intervals.reserve(deletes.size());
  for (const std::uint64_t count : deletes) intervals.push_back({duration_ms, puts, count});
  return intervals;
}

/// The indexes of the points before and after the burst.
std::string burst_in(const std::vector<ChangeCounts>& intervals) {
  const auto burst = largest_delete_burst(intervals);
  return burst ? std::to_string(burst->first) + " to " + std::to_string(burst->end) : "none";
}

std::string window_in(const std::vector<ChangeCounts>& intervals) {
  const IntervalRange window = window_around(intervals, largest_delete_burst(intervals).value());
  return std::to_string(window.first) + " to " + std::to_string(window.end);
}

TEST(DeleteWindow, CoversAJobThatKeepsUpWithThePutsForMostOfTheTime) {
  const auto intervals = intervals_with({0, 0, 20, 2000, 70, 72, 69, 70, 71, 70, 3, 0, 0}, 70);
  EXPECT_EQ(burst_in(intervals), "3 to 4");
  EXPECT_EQ(window_in(intervals), "2 to 11");
  EXPECT_EQ(window_in(intervals_with({0, 70, 70, 70, 70, 400, 70, 70, 0}, 70)), "1 to 8");
}

TEST(DeleteWindow, OutlastsAStallButLeavesOutStrayDeletes) {
  auto intervals = intervals_with({1, 0, 2000, 0, 70, 70, 0, 1, 0}, 70);
  intervals[3].duration_ms = 12'000;
  EXPECT_EQ(window_in(intervals), "2 to 6");
  intervals[3].duration_ms = 60'000;
  EXPECT_EQ(window_in(intervals), "2 to 3");
}

TEST(DeleteWindow, TakesOneIntervalOfAQueueOnEachSideButNoOtherNight) {
  EXPECT_EQ(window_in(intervals_with({50, 52, 49, 54, 900, 55, 50, 51}, 50)), "3 to 6");
  EXPECT_EQ(window_in(intervals_with({30, 50, 9000, 40}, 0, 86'400'000)), "2 to 3");
}

TEST(DeleteBurst, NeedsADelete) {
  EXPECT_EQ(burst_in({}), "none");
  EXPECT_EQ(burst_in({{.puts = 5, .expired = 900}}), "none");
  EXPECT_EQ(burst_in({{.puts = 1, .deletes = 1}}), "0 to 1");
}

TEST(DeleteBurst, StartsWithItsFirstDeleteAndOutlastsAPause) {
  EXPECT_EQ(burst_in(intervals_with({0, 2, 900, 500, 0, 0, 700, 0})), "1 to 7");
}

TEST(DeleteBurst, IsMeasuredByItsSumAndNotByItsPeak) {
  EXPECT_EQ(burst_in(intervals_with({40, 40, 40, 0, 0, 0, 0, 0, 0, 100})), "0 to 3");
}

TEST(DeleteBurst, LeavesOutAnEarlierStrayDelete) {
  EXPECT_EQ(burst_in(intervals_with({1, 0, 900})), "2 to 3");
  EXPECT_EQ(burst_in(intervals_with({3, 5, 900, 4}, 0, 86'400'000)), "2 to 3");
}

TEST(DeleteBurst, StandsOutFromABusierQueueAlsoAfterAnOutageOfTheBackup) {
  auto intervals = intervals_with({1003, 998, 1001, 1200, 999, 1002}, 1000);
  EXPECT_EQ(burst_in(intervals), "3 to 4");
  intervals.push_back({3'600'000, 3'600'000, 3'600'005});
  EXPECT_EQ(burst_in(intervals), "3 to 4");
}

TEST(DeleteBurst, IsNotHiddenByOverwrites) {
  EXPECT_EQ(burst_in(intervals_with({5, 4, 6, 300, 5}, 1000)), "3 to 4");
}

/// Each pair is an interval's overwrites and its seconds.
std::string overwrite_burst_in(const std::vector<std::pair<std::uint64_t, std::uint64_t>>& counts) {
  std::vector<ChangeCounts> intervals;
  intervals.reserve(counts.size());
  for (const auto& [count, seconds] : counts)
    intervals.push_back({.duration_ms = 1000 * seconds, .puts = count + 500, .overwrites = count});
  const auto burst = largest_overwrite_burst(intervals);
  return burst ? std::to_string(burst->first) + " to " + std::to_string(burst->end) : "none";
}

TEST(OverwriteBurst, IsNotMadeOfNewKeysOrOfASteadyRate) {
  EXPECT_EQ(overwrite_burst_in({}), "none");
  EXPECT_EQ(overwrite_burst_in({{0, 1}, {0, 1}}), "none");
  EXPECT_EQ(overwrite_burst_in({{90, 1}, {110, 1}, {100, 1}, {6000, 60}}), "none");
}

TEST(OverwriteBurst, DoesNotBeginWithAnEarlierTrickle) {
  EXPECT_EQ(overwrite_burst_in({{0, 60}, {1, 2}, {1, 2}, {1, 2}, {500, 2}, {0, 2}}), "3 to 5");
}

TEST(OverwriteBurst, StandsOutFromASteadyRate) {
  EXPECT_EQ(overwrite_burst_in({{90, 1}, {110, 1}, {3100, 1}, {900, 1}, {100, 1}}), "2 to 4");
}

TEST(OverwriteBurst, MayFillMostPointsOrMostOfTheTime) {
  EXPECT_EQ(overwrite_burst_in({{3000, 1}}), "0 to 1");
  EXPECT_EQ(overwrite_burst_in({{3000, 60}, {0, 1}}), "0 to 1");
  EXPECT_EQ(overwrite_burst_in({{0, 60}, {100, 1}, {100, 1}, {900, 1}, {100, 1}}), "1 to 5");
}

}  // namespace
}  // namespace dkv::backup
