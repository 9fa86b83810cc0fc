#include "gateway/backup/delete_burst.hpp"

#include <gtest/gtest.h>
#include <string>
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

}  // namespace
}  // namespace dkv::backup
