// The order in which waiting requests get room, in virtual time.
#include "gateway/server/http/limits/room_queue.hpp"

#include <gtest/gtest.h>
#include <vector>

namespace dkv::http {
namespace {

using namespace std::chrono_literals;

/// The budget has room for one request, and that is taken.
class RoomOrder : public ::testing::Test {
 protected:
  using Ids = std::vector<std::uint64_t>;
  static constexpr RoomQueue::Time kStart{1h};

  RoomOrder() { gate.count(share, 1, 1); }

  void add(std::uint64_t id, std::chrono::milliseconds at, std::uint64_t sender = 1) {
    tickets[id] =
        std::make_shared<RoomQueue::Ticket>(RoomQueue::Request{{&gate, 1}, sender, kStart + at, 0, id});
    queue.add(tickets[id]);
  }
  void finish_one(std::chrono::milliseconds at) {
    share.release();
    queue.resume(kStart + at);
  }
  void take(RoomQueue::Turn turn) {
    (turn.share ? granted : refused).push_back(turn.id);
    if (turn.share) share = std::move(turn.share);
  }

  Gate gate{make_budget(1), {}};
  Reservation share;
  std::map<std::uint64_t, std::shared_ptr<RoomQueue::Ticket>> tickets;
  Ids granted;
  Ids refused;
  RoomQueue queue{[this](std::size_t, RoomQueue::Turn turn) { take(std::move(turn)); }, [] {}};
};

TEST_F(RoomOrder, TheNewestGoesFirstForSixSecondsAfterAClientOfItsSenderHasLeft) {
  for (std::uint64_t id = 1; id <= 5; ++id) add(id, 0ms);
  queue.note_leaver(2, kStart);
  finish_one(10ms);
  queue.note_leaver(1, kStart + 20ms);
  finish_one(30ms);
  finish_one(6019ms);
  finish_one(6020ms);
  EXPECT_EQ(granted, (Ids{1, 5, 4, 2}));
  EXPECT_EQ(refused, Ids{});
}

TEST_F(RoomOrder, FiveSecondsAreTooLongOnlyWhileTheSenderIsGivingUp) {
  add(1, 0ms);
  add(2, 0ms);
  add(3, 1001ms);
  finish_one(6s);
  EXPECT_EQ(refused, Ids{});
  queue.note_leaver(1, kStart + 6s);
  finish_one(6s);
  EXPECT_EQ(granted, (Ids{1, 3}));
  EXPECT_EQ(refused, Ids{2});
}

TEST_F(RoomOrder, AnyCloseCountsWhileTheSenderIsGivingUp) {
  for (std::uint64_t id = 1; id <= 3; ++id) add(id, 0ms);
  tickets[1]->has_ended = tickets[3]->has_ended = true;
  finish_one(1ms);
  queue.note_leaver(1, kStart + 1ms);
  finish_one(2ms);
  EXPECT_EQ(granted, (Ids{1, 2}));
  EXPECT_EQ(refused, Ids{3});
}

TEST_F(RoomOrder, OnlyAnotherSenderContestsAndOnlyAfterASecond) {
  add(1, 0ms);
  queue.resume(kStart + 10s);
  EXPECT_TRUE(gate.is_stalled());
  EXPECT_FALSE(gate.is_contested());
  add(2, 10s);
  finish_one(10s);
  add(3, 10s, 2);
  queue.resume(kStart + 11s);
  EXPECT_FALSE(gate.is_contested());
  queue.resume(kStart + 12s);
  EXPECT_TRUE(gate.is_contested());
}

TEST_F(RoomOrder, ARequestLeavesWithItsTicketAndAnEmptyQueueWakesNobody) {
  add(1, 0ms);
  add(2, 0ms);
  tickets.erase(1);
  finish_one(1ms);
  EXPECT_EQ(granted, Ids{2});
  EXPECT_EQ(queue.wake_at(), RoomQueue::Time::max());
}

}  // namespace
}  // namespace dkv::http
