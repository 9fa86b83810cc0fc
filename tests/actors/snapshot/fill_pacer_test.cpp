#include "actors/snapshot/fill_pacer.hpp"

#include <gtest/gtest.h>

#include "topology/topology.hpp"

namespace dkv {
namespace {

class FillPacing : public ::testing::Test {
 protected:
  /// Fetches 512 KiB as soon as the pacer allows it. Returns the rest that follows.
  Duration fetch(Duration took) {
    const TimePoint asked_at = std::max(now_, pacer_.next_at());
    now_ = asked_at + took;
    if (is_written_) ++head_.value;
    pacer_.on_piece({512 << 10, 100, asked_at, head_}, now_);
    return std::max(pacer_.next_at(), now_) - now_;
  }

  FillPacer pacer_;
  TimePoint now_{1s};
  Seq head_{10};
  bool is_written_ = true;
};

TEST_F(FillPacing, RestsOnlyWhileClientsWrite) {
  pacer_.set_rate(kAnyMoveRate);
  fetch(5ms);
  EXPECT_EQ(fetch(5ms), 35ms);
  is_written_ = false;
  now_ += 1s;
  EXPECT_EQ(fetch(5ms), 0ms);
}

TEST_F(FillPacing, DoesNotRestLongAfterAPieceThatWaitedForClients) {
  pacer_.set_rate(kAnyMoveRate);
  fetch(5ms);
  EXPECT_EQ(fetch(40ms), 24ms);
  EXPECT_LT(fetch(3s), 20ms);
}

TEST_F(FillPacing, UsesAQuarterOfAThinLink) {
  pacer_.set_rate(kAnyMoveRate);
  fetch(84ms);
  EXPECT_EQ(fetch(84ms), 3 * 84ms);
}

TEST_F(FillPacing, KeepsToALimitAndMeasuresItsSpeed) {
  pacer_.set_rate(1024);
  is_written_ = false;
  EXPECT_EQ(fetch(5ms), 495ms);
  EXPECT_EQ(pacer_.items_per_minute(), 0U);
  fetch(5ms);
  EXPECT_EQ(pacer_.items_per_minute(), 12'000U);
}

TEST_F(FillPacing, ANewRateAppliesToTheCurrentWait) {
  pacer_.set_rate(1);
  EXPECT_GT(fetch(5ms), 8min);
  pacer_.set_rate(0);
  EXPECT_EQ(pacer_.next_at(), kNever);
  pacer_.set_rate(std::nullopt);
  EXPECT_LE(pacer_.next_at(), now_);
}

TEST_F(FillPacing, PacesOnlyTheEventsFromBeforeTheFill) {
  EXPECT_FALSE(pacer_.paces_log_after(Seq{0}));
  pacer_.set_rate(1024);
  EXPECT_TRUE(pacer_.paces_log_after(Seq{0}));
  pacer_.on_pull(Seq{50});
  pacer_.on_pull(Seq{90});
  EXPECT_TRUE(pacer_.paces_log_after(Seq{49}));
  EXPECT_FALSE(pacer_.paces_log_after(Seq{50}));
  pacer_.on_pull(Seq{40});  // of a new primary
  EXPECT_FALSE(pacer_.paces_log_after(Seq{40}));
}

}  // namespace
}  // namespace dkv
