#include "actors/flow/fair_queue.hpp"

#include <gtest/gtest.h>
#include <map>
#include <random>
#include <string>

#include "actors/flow/sender_windows.hpp"
#include "actors/runtime/time.hpp"

namespace dkv::test {
namespace {

std::string pop_all(FairQueue<char>& queue) {
  std::string order;
  while (!queue.empty()) order += queue.pop();
  return order;
}

TEST(FairQueue, SendersTakeTurnsHoweverManyConnectionsTheyHave) {
  FairQueue<char> queue;
  for (const char item : std::string("abcd")) queue.push(1, item, static_cast<std::uint64_t>(item));
  for (const char item : std::string("XY")) queue.push(2, item);
  EXPECT_EQ(queue.size_of(1), 4U);
  EXPECT_EQ(pop_all(queue), "aXbYcd");
}

TEST(FairQueue, TheConnectionsOfOneSenderTakeTurnsAndKeepTheirOrder) {
  FairQueue<char> queue;
  for (const char item : std::string("abc")) queue.push(1, item, 7);
  for (const char item : std::string("XY")) queue.push(1, item, 8);
  EXPECT_EQ(pop_all(queue), "aXbYc");
}

TEST(FairQueue, ACostlyItemCountsAsManyCheapOnes) {
  FairQueue<char> queue;
  for (const char item : std::string("AB")) queue.push(1, item);
  for (const char item : std::string("uvwxyz")) queue.push(2, item);
  EXPECT_EQ(queue.pop(), 'A');
  queue.charge(1, 3);
  EXPECT_EQ(pop_all(queue), "uvwxByz");
}

TEST(FairQueue, ASenderSavesNoCreditWhileItIsIdle) {
  FairQueue<char> queue;
  for (int i = 0; i < 100; ++i) queue.push(1, 'a');
  for (int i = 0; i < 97; ++i) queue.pop();
  for (int i = 0; i < 4; ++i) queue.push(2, 'X');
  EXPECT_EQ(pop_all(queue), "XaXaXaX");
}

TEST(FairQueue, SkipsSendersThatAreNotEligible) {
  FairQueue<char> queue;
  queue.push(1, 'a');
  queue.push(2, 'b');
  EXPECT_EQ(queue.next([](std::uint64_t sender) { return sender != 1; }), 2U);
  EXPECT_FALSE(queue.next([](std::uint64_t) { return false; }));
}

TEST(FairQueue, ReturnsEveryItemOnceAndInTheOrderOfItsConnection) {
  using Line = std::pair<std::uint64_t, std::uint64_t>;
  std::mt19937_64 random(59);
  FairQueue<std::pair<Line, int>> queue;
  std::map<Line, int> pushed;
  std::map<Line, int> popped;
  for (int step = 0; step < 50'000 || !queue.empty(); ++step) {
    if (step < 50'000 && (queue.empty() || random() % 2 == 0)) {
      const Line line{random() % 2 == 0 ? random() % 3 : random() % 2'000, random() % 3};
      queue.push(line.first, {line, ++pushed[line]}, line.second);
    } else {
      const auto [line, number] = queue.pop();
      ASSERT_EQ(number, ++popped[line]);
      queue.charge(line.first, random() % 10);
    }
  }
  EXPECT_EQ(popped, pushed);
}

TEST(SenderWindows, LimitASenderOnlyBesideAnotherAndOnlyForAWindow) {
  ActiveSenders senders;
  SenderWindows<TimePoint> windows(senders, 100);
  TimePoint now{1h};
  const auto fills = [&](std::uint64_t sender) {
    senders.note(sender, now.time_since_epoch());
    windows.advance(now);
    return windows.start(sender, 100);
  };
  fills(1);
  senders.note(0, now.time_since_epoch());
  fills(1);
  EXPECT_TRUE(windows.may_start(1));
  const auto work = fills(2);
  EXPECT_TRUE(windows.may_start(1) && !windows.may_start(2));
  windows.end(work);
  EXPECT_TRUE(windows.may_start(2));
  const auto late = fills(2);
  windows.advance(now += SenderWindows<TimePoint>::kWindow);
  EXPECT_TRUE(windows.may_start(2));
  fills(2);
  windows.end(late);
  EXPECT_FALSE(windows.may_start(2));
  now += ActiveSenders::kActiveTime;
  fills(2);
  EXPECT_TRUE(windows.may_start(2));
}

}  // namespace
}  // namespace dkv::test
