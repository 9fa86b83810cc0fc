#include "actors/runtime/zmq/peer/greeting.hpp"

#include <gtest/gtest.h>

namespace dkv::test {
namespace {

using runtime::Greeting;

constexpr TimePoint at(Duration time) { return TimePoint{} + 1h + time; }

TEST(Greeting, KnowsWhatAGreetingSaid) {
  Greeting greeting;
  EXPECT_TRUE(greeting.understands(0, at(0s)));
  EXPECT_FALSE(greeting.understands(1, at(0s)));
  greeting.heard_through(1, 71);
  greeting.got({2, false}, at(0s));
  EXPECT_TRUE(greeting.understands(1, at(1s)));
  EXPECT_TRUE(greeting.understands(2, at(1s)));
  EXPECT_FALSE(greeting.understands(3, at(1s)));
}

TEST(Greeting, AsksSeldomerAndSeldomerWhoeverDoesNotAnswer) {
  Greeting greeting;
  int asked = 0;
  for (Duration time = 0s; time < 24h; time += 100ms) {
    if (!greeting.is_due(at(time))) continue;
    greeting.asked(at(time));
    ++asked;
  }
  EXPECT_GT(asked, 24 * 6);
  EXPECT_LT(asked, 24 * 6 + 15);
}

TEST(Greeting, ForgetsAndAsksANodeThatSpeaksThroughAnotherConnection) {
  Greeting greeting;
  greeting.heard_through(1, 71);
  greeting.got({1, false}, at(0s));
  greeting.heard_through(1, 71);
  EXPECT_TRUE(greeting.understands(1, at(1s)));
  EXPECT_FALSE(greeting.is_due(at(1s)));
  greeting.heard_through(2, 72);
  EXPECT_FALSE(greeting.understands(1, at(1s)));
  EXPECT_TRUE(greeting.is_due(at(1s)));
}

TEST(Greeting, KnowsAProcessWhoseOldAndNewConnectionsOverlap) {
  Greeting greeting;
  greeting.heard_through(2, 77);
  greeting.got({1, false}, at(0s));
  EXPECT_TRUE(greeting.heard_through(1, 77));
  EXPECT_TRUE(greeting.understands(1, at(0s)));
}

TEST(Greeting, KnowsOnlyTheProcessThatHasGreeted) {
  Greeting greeting;
  greeting.heard_through(2, 77);
  greeting.got({1, false}, at(0s));
  greeting.heard_through(1, 76);  // a late message of the process before it
  EXPECT_FALSE(greeting.understands(1, at(0s)));
  greeting.heard_through(2, 77);
  EXPECT_TRUE(greeting.understands(1, at(0s)));
}

TEST(Greeting, ForgetsANodeThatFellSilent) {
  Greeting greeting;
  greeting.heard_through(1, 71);
  greeting.got({1, false}, at(0s));
  Duration time = 0s;
  for (int asked = 0; asked < 2; time += 1s) {  // one question may be lost
    if (!greeting.is_due(at(time))) continue;
    EXPECT_TRUE(greeting.understands(1, at(time)));
    greeting.asked(at(time));
    ++asked;
  }
  EXPECT_FALSE(greeting.understands(1, at(time + 1min)));
}

}  // namespace
}  // namespace dkv::test
