#include "gateway/server/http/server/busy_poll.hpp"

#include <gtest/gtest.h>

namespace dkv::http {
namespace {

constexpr BusyPoll::TimePoint kFirstAnswer{std::chrono::seconds(100)};

/// Returns the time of the second answer, whose request came `pause` after the first.
BusyPoll::TimePoint answer_twice(BusyPoll& poll, std::chrono::microseconds pause) {
  poll.answered(kFirstAnswer);
  poll.received(kFirstAnswer + pause);
  const auto second = kFirstAnswer + pause + std::chrono::milliseconds(1);
  poll.answered(second);
  return second;
}

TEST(BusyPoll, PollsForOneWindowAfterAQuickClientsAnswer) {
  BusyPoll poll(2, 1);
  const auto now = answer_twice(poll, BusyPoll::kWindow / 2);
  EXPECT_TRUE(poll.polls(now));
  EXPECT_FALSE(poll.polls(now + BusyPoll::kWindow));
}

TEST(BusyPoll, SleepsWhileTheRequestRuns) {
  BusyPoll poll(2, 1);
  const auto now = answer_twice(poll, BusyPoll::kWindow / 2);
  poll.received(now);
  EXPECT_FALSE(poll.polls(now));
}

TEST(BusyPoll, SleepsForASlowClient) {
  BusyPoll poll(2, 1);
  EXPECT_FALSE(poll.polls(answer_twice(poll, BusyPoll::kWindow)));
}

TEST(BusyPoll, SleepsUnlessTheLoopsLeaveAProcessorFree) {
  for (const std::size_t loops : {1U, 4U}) {
    BusyPoll poll(loops, loops);
    EXPECT_FALSE(poll.polls(answer_twice(poll, BusyPoll::kWindow / 2)));
  }
}

}  // namespace
}  // namespace dkv::http
