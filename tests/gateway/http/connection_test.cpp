// What a connection's memory and time are bounded by, part by part.
#include "gateway/http/server/connection.hpp"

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

TEST(ByteBudget, GivesNoMoreThanItHas) {
  ByteBudget budget(100);
  ByteBudget::Share first;
  ByteBudget::Share rest;
  ASSERT_TRUE(first.cover(budget, 60));
  EXPECT_FALSE(rest.cover(budget, 41));
  ASSERT_TRUE(rest.cover(budget, 40));
  EXPECT_FALSE(first.cover(budget, 61));
  rest = std::move(first);  // gives its own back
  EXPECT_TRUE(rest.cover(budget, 1000)) << "more than all is all";
  rest.resize(budget, 30);
  EXPECT_TRUE(ByteBudget::Share().cover(budget, 70));
  EXPECT_FALSE(ByteBudget::Share().cover(budget, 71));
}

TEST(ByteBudget, LetsOnlySmallSharesPassAQueueAndOnlyWhileItMoves) {
  ByteBudget budget(100, 10);
  ByteBudget::Share share;
  budget.set_demand(ByteBudget::Demand::waiting);
  EXPECT_FALSE(share.cover(budget, 11));
  EXPECT_TRUE(share.cover(budget, 5));
  EXPECT_FALSE(share.is_wanted());
  budget.set_demand(ByteBudget::Demand::stalled);
  EXPECT_TRUE(share.is_wanted());
  EXPECT_FALSE(share.cover(budget, 6));
  EXPECT_TRUE(share.cover_in_turn(budget, 100));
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
