// What a connection's memory and time are bounded by, part by part.
#include "gateway/server/http/server/connection.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace dkv::http {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLarge = std::size_t{16} << 20;

void fill(InputBuffer& buffer, std::size_t bytes) {
  while (buffer.view().size() < bytes) {
    char* const room = buffer.room(8192);
    const auto piece = std::min<std::size_t>(8192, bytes - buffer.view().size());
    std::fill_n(room, piece, 'x');
    buffer.add(piece);
  }
}

TEST(InputBuffer, ShrinksAfterALargeRequestAlsoWhenTheNextHasBegun) {
  InputBuffer buffer;
  fill(buffer, kLarge);
  std::copy_n("next", 4, buffer.room(4));
  buffer.add(4);
  buffer.consume(kLarge);
  EXPECT_EQ(buffer.view(), "next");
  EXPECT_LT(buffer.room(), std::size_t{1} << 20);
  fill(buffer, 100'000);
  EXPECT_EQ(buffer.view(), "next" + std::string(99'996, 'x'));
}

TEST(Gate, GivesNoMoreThanItHas) {
  const Gate gate(make_budget(100), {});
  Reservation first;
  Reservation rest;
  ASSERT_TRUE(gate.reserve(first, 1, 60));
  EXPECT_FALSE(gate.reserve(rest, 1, 41));
  ASSERT_TRUE(gate.reserve(rest, 1, 40));
  EXPECT_FALSE(gate.reserve(first, 1, 61));
  first.release();
  EXPECT_TRUE(gate.reserve(rest, 1, 1000)) << "more than all is all";
  gate.count(rest, 1, 30);
  EXPECT_FALSE(gate.reserve(first, 1, 71));
  EXPECT_TRUE(gate.reserve(first, 1, 70));
}

TEST(Gate, LetsOnlySmallAmountsPassAQueueAndOnlyWhileItMoves) {
  Gate gate(make_budget(100), {.passing = 10});
  Reservation held;
  gate.set_demand(Gate::Demand::waiting);
  EXPECT_FALSE(gate.reserve(held, 1, 11));
  EXPECT_TRUE(gate.reserve(held, 1, 5));
  gate.set_demand(Gate::Demand::stalled);
  EXPECT_FALSE(gate.reserve(held, 1, 6));
  EXPECT_TRUE(gate.reserve_in_turn(1, 95));
}

TEST(Gate, KeepsItsSpareForSendersThatHoldNothing) {
  const Gate gate(make_budget(100), {.spare = 10});
  const Reservation all = gate.reserve_in_turn(1, 100);
  EXPECT_FALSE(gate.reserve_in_turn(1, 1));
  const Reservation second = gate.reserve_in_turn(2, 6);
  EXPECT_TRUE(second);
  EXPECT_FALSE(gate.reserve_in_turn(2, 1));
  EXPECT_FALSE(gate.reserve_in_turn(3, 5));
  EXPECT_TRUE(gate.reserve_in_turn(3, 4));
}

TEST(Pace, EndsATransferThatStandsStillAfterOneWindow) {
  const Pace::Clock::time_point start{1h};
  Pace pace(10s, 1000);
  pace.begin(0, start);
  pace.update(0, start + 9s);
  EXPECT_EQ(pace.deadline(), start + 10s);
}

TEST(Pace, IsNotPutOffByWhatTricklesIn) {
  const Pace::Clock::time_point start{1h};
  Pace pace(10s, 1000);
  pace.begin(500, start);
  for (int second = 0; second < 10; ++second)
    pace.update(500 + static_cast<std::size_t>(second), start + second * 1s);
  pace.update(500 + 9'999, start + 10s);
  EXPECT_EQ(pace.deadline(), start + 10s);
}

TEST(Pace, AsksAFractionOfTheRateOfATransferThatMayBeSlow) {
  const Pace::Clock::time_point start{1h};
  Pace pace(10s, 6400);
  pace.begin(0, start);
  EXPECT_FALSE(pace.is_late(1001, start + 9s, true));
  EXPECT_TRUE(pace.is_late(1001, start + 10s, false));
  EXPECT_FALSE(pace.is_late(1001, start + 10s, true));
  EXPECT_EQ(pace.deadline(), start + 20s);
  EXPECT_TRUE(pace.is_late(2001, start + 20s, true));
}

TEST(Pace, LetsATransferAtTheLeastRateGoOn) {
  const Pace::Clock::time_point start{1h};
  Pace pace(10s, 1000);
  pace.begin(0, start);
  for (int second = 1; second <= 100; ++second) {
    ASSERT_LE(start + second * 1s, pace.deadline());
    pace.update(static_cast<std::size_t>(second) * 1000, start + second * 1s);
  }
  EXPECT_EQ(pace.deadline(), start + 110s);
}

}  // namespace
}  // namespace dkv::http
