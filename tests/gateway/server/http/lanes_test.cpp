// How many of a stream's calls a lane runs and keeps waiting, for a slow shard and for a silent one.
#include "gateway/server/http/server/call_stream/lanes.hpp"

#include <deque>
#include <gtest/gtest.h>

#include "tests/gateway/server/http/fake_backend.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;
using Entry = http::Lanes::Entry;

/// With the budgets of the smallest node.
class StreamLanes : public ::testing::Test {
 protected:
  /// Puts a value of 16 kB. Atomic calls have a lane of their own.
  Entry enter(bool is_atomic = false) {
    http::StreamCall& call = calls_.emplace_back();
    call.exchange.key = std::make_unique<http::KeyRequest>();
    rpc::Request request;
    request.atomic = is_atomic;
    request.operations.push_back({.code = OpCode::put, .key = "k", .value = value_});
    const Entry entry = lanes_.enter(call, request, true, now_);
    if (entry == Entry::runs) running_.push_back(&call);
    return entry;
  }

  void answer(std::size_t count) {
    for (; count > 0; --count, running_.pop_front()) lanes_.leave(*running_.front(), true, now_);
  }

  /// Returns how many waiting calls are refused.
  std::size_t advance(std::chrono::milliseconds time) {
    now_ += time;
    std::size_t refused = 0;
    for (const auto [call, runs] : lanes_.release(now_, false)) {
      if (runs) running_.push_back(call);
      if (!runs) ++refused;
    }
    return refused;
  }

  /// As many as the Go client keeps open.
  void fill(bool is_atomic = false) {
    for (int count = 0; count < 256; ++count) ASSERT_NE(enter(is_atomic), Entry::refused) << count;
  }

  std::size_t running() const { return running_.size(); }

 private:
  FakeBackend backend_;
  http::ShardNames names_{backend_};
  const http::Gate gate_{make_budget(kMaxRequestBytes), {}};
  http::Lanes lanes_{gate_, names_, std::uint64_t{8} << 20};
  const std::string value_ = std::string(16000, 'v');
  std::deque<http::StreamCall> calls_;
  std::deque<http::StreamCall*> running_;
  http::Clock::time_point now_ = http::Clock::now();
};

TEST_F(StreamLanes, ASlowShardGetsMoreCallsAtOnceAndNoneIsRefused) {
  fill();
  const std::size_t share = running();
  EXPECT_EQ(advance(600ms), 0U);
  answer(share);
  EXPECT_EQ(advance(0ms), 0U);
  EXPECT_GT(running(), 3 * share);
  while (running() > 0) {
    EXPECT_EQ(advance(600ms), 0U);
    answer(running());
    EXPECT_EQ(advance(0ms), 0U);
  }
}

TEST_F(StreamLanes, AShardThatFallsSilentLosesItsWaitingCalls) {
  fill();
  answer(1);
  EXPECT_EQ(advance(0ms), 0U);
  const std::size_t waiting = 255 - running();
  EXPECT_EQ(advance(1s), waiting);
  EXPECT_EQ(enter(), Entry::refused);
}

TEST_F(StreamLanes, TwoBusyLanesLeaveRoomForOthers) {
  fill();
  const std::size_t share = running();
  fill(true);
  answer(share + 1);
  EXPECT_EQ(advance(0ms), 0U);
  EXPECT_GT(running(), 4 * share);
  EXPECT_LT(running(), 6 * share);
}

TEST_F(StreamLanes, AnAnswerToALaneThatIsNotFullAddsNothing) {
  EXPECT_EQ(enter(), Entry::runs);
  answer(1);
  fill();
  EXPECT_LT(running(), 25U);
}

}  // namespace
}  // namespace dkv::testing
