#include "actors/runtime/zmq/inbox.hpp"

#include <gtest/gtest.h>
#include <thread>

#include "actors/runtime/zmq/awaited.hpp"

namespace dkv::runtime {
namespace {

using namespace std::chrono_literals;

Envelope number(std::uint32_t poster, std::uint64_t value) {
  return {{NodeId{poster}, Role::log, {}}, {}, TrimLog{Seq{value}}};
}

TEST(Inbox, WakesWhoWaitsForEachMessage) {
  constexpr std::uint32_t kPosters = 3;
  constexpr std::uint64_t kEach = 20'000;
  Inbox inbox;
  std::vector<std::thread> posters;
  posters.reserve(kPosters);
  for (std::uint32_t poster = 0; poster < kPosters; ++poster) {
    posters.emplace_back([&, poster] {
      for (std::uint64_t value = 1; value <= kEach; ++value) inbox.post(number(poster, value));
    });
  }
  std::uint64_t last[kPosters] = {};
  std::vector<Envelope> arrived;
  for (std::uint64_t count = 0; count < kPosters * kEach; count += arrived.size()) {
    arrived.clear();
    wait_for(inbox, {}, -1, -1ms);  // for ever, if a message woke nobody
    EXPECT_TRUE(inbox.take(arrived).empty());
    for (const Envelope& one : arrived) {
      const std::uint64_t value = std::get<TrimLog>(one.message).upto.value;
      EXPECT_EQ(value, ++last[one.from.node.value]);
    }
  }
  for (std::thread& poster : posters) poster.join();
}

TEST(Inbox, KeepsRoomForLeasesWhenCallsAndFramesHaveFilledIt) {
  constexpr std::size_t kBytes = 100'000;
  const Message frame = EventFrame{std::make_shared<const std::string>(kBytes, 'x')};
  const Message heartbeat = EventFrame{FramePacker().finish(ShardId{1}, Epoch{1}, {}, {})};
  Inbox inbox(kBytes);
  EXPECT_TRUE(inbox.has_room(frame));
  inbox.post({{}, {}, frame});
  EXPECT_FALSE(inbox.has_room(frame));
  EXPECT_FALSE(inbox.has_room(ClientRequest()));
  EXPECT_TRUE(inbox.has_room(heartbeat));
  EXPECT_TRUE(inbox.has_room(peer::LeaseGrant{}));
  inbox.post({{}, {}, frame});
  EXPECT_FALSE(inbox.has_room(heartbeat));
  std::vector<Envelope> arrived;
  inbox.take(arrived);
  EXPECT_TRUE(inbox.has_room(frame));
}

TEST(Inbox, WakesForAnOrder) {
  Inbox inbox;
  bool is_done = false;
  std::thread other([&] { inbox.post([&] { is_done = true; }); });
  std::vector<Envelope> arrived;
  while (!is_done) {
    wait_for(inbox, {}, -1, -1ms);
    for (const Inbox::Order& order : inbox.take(arrived)) order();
  }
  other.join();
  EXPECT_TRUE(inbox.take(arrived).empty());
  EXPECT_TRUE(arrived.empty());
}

TEST(Inbox, DoesNotWaitWhileThereIsSomething) {
  Inbox inbox;
  inbox.post(number(1, 1));
  wait_for(inbox, {}, -1, -1ms);
  std::vector<Envelope> arrived{number(2, 7)};
  EXPECT_TRUE(inbox.take(arrived).empty());
  ASSERT_EQ(arrived.size(), 2U);
  EXPECT_EQ(arrived.back().from.node, NodeId{1});
}

}  // namespace
}  // namespace dkv::runtime
