// Calls for a shard that is slower than its clients. Each call takes longer than a turn may, so the tests
// count calls and turns, and no time.
#include "actors/runtime/zmq/call_scheduler.hpp"

#include <algorithm>
#include <atomic>
#include <gtest/gtest.h>
#include <thread>

#include "tests/actors/runtime/world_kit.hpp"
#include "topology/endpoint.hpp"

namespace dkv::test {
namespace {

class SlowShard : public ::testing::Test {
 protected:
  /// Adds each call's first key to `ran_`.
  void start(const std::function<void(Effects&)>& send_calls = {}) {
    Script router;
    if (send_calls) router.on_start = [send_calls](TimePoint, Effects& out) { send_calls(out); };
    router.on_message = [](Envelope envelope, TimePoint, Effects& out) {
      if (std::holds_alternative<ClientRequest>(envelope.message))
        out.send(member_of(kSelf), std::move(envelope.message));
    };
    Script member;
    member.on_message = [this](Envelope envelope, TimePoint, Effects& out) {
      auto& asked = std::get<ClientRequest>(envelope.message);
      if (is_slow_) std::this_thread::sleep_for(runtime::CallScheduler::kTurnTime);
      most_in_a_turn_ = std::max(most_in_a_turn_.load(), ++in_this_turn_);
      ran_.add(std::string(asked.call->request.operations.front().key));
      out.send(kClient, reply_to(asked, echo(asked.call->request)));
    };
    member.on_turn_end = [this](TimePoint, Effects&) { in_this_turn_ = 0; };
    test_.spawn(kMainThread, kRouter, router);
    test_.spawn(kMainThread, member_of(kSelf), member);
    test_.start();
  }
  CallPtr call(std::uint64_t sender, const std::string& key) {
    CallPtr made = make_call(get_request(1, key), [this, key](CallPtr answered) {
      const auto* error = std::get_if<Error>(&answered->reply.body);
      answers_.add(error == nullptr ? key : key + ": " + error->message);
    });
    made->origin.sender = sender;
    return made;
  }
  /// A request that is all that the rpc port takes in one turn.
  static std::string full_batch(const std::string& key) {
    rpc::Request request = get_request(1, key);
    request.operations.resize(512, request.operations.front());
    return rpc::encode(request);
  }

  std::atomic<bool> is_slow_ = true;
  std::atomic<int> most_in_a_turn_ = 0;
  int in_this_turn_ = 0;
  Seen<std::string> ran_;
  Seen<std::string> answers_;
  TestWorld test_{make_topology()};
};

TEST_F(SlowShard, ATurnEndsOnceItsTimeIsUsedAndASenderKeepsItsOrder) {
  std::vector<std::string> keys;
  keys.reserve(20);
  for (int i = 0; i < 20; ++i) keys.push_back(std::to_string(i));
  start([&](Effects& out) {
    for (const std::string& key : keys) out.send(member_of(kSelf), ClientRequest(call(1, key)));
  });
  EXPECT_EQ(answers_.wait_for(keys.size()), keys);
  EXPECT_LE(most_in_a_turn_, 2);
}

TEST_F(SlowShard, ALightSenderPassesAFlood) {
  start([&](Effects& out) {
    for (int i = 0; i < 20; ++i) out.send(member_of(kSelf), ClientRequest(call(1, "flood")));
    out.send(member_of(kSelf), ClientRequest(call(2, "light")));
  });
  const auto order = ran_.wait_for(21);
  EXPECT_LE(std::ranges::find(order, "light") - order.begin(), 2);
}

TEST_F(SlowShard, AWaitingCallWhoseClientHasGoneIsNotRun) {
  start([&](Effects& out) {
    CallPtr abandoned = call(1, "gone");
    abandoned->origin.abandoned = std::make_shared<std::atomic<bool>>(true);
    out.send(member_of(kSelf), ClientRequest(call(1, "first")));
    out.send(member_of(kSelf), ClientRequest(std::move(abandoned)));
    out.send(member_of(kSelf), ClientRequest(call(1, "last")));
  });
  EXPECT_EQ(answers_.wait_for(3).at(1),
            "gone: the request was not run, because its client had stopped waiting");
  EXPECT_EQ(ran_.now(), (std::vector<std::string>{"first", "last"}));
}

TEST_F(SlowShard, AWaitingCallIsAnsweredIfItsShardHasLeft) {
  constexpr std::size_t kAhead = 10'000;
  const Address leaver = member_of(kSelf, ShardId{9});
  test_.spawn(kMainThread, leaver, {});
  start([&](Effects& out) {
    for (std::size_t i = 0; i < kAhead; ++i) out.send(member_of(kSelf), ClientRequest(call(1, "ahead")));
    out.send(leaver, ClientRequest(call(1, "late")));
  });
  test_.world.retire({leaver});
  is_slow_ = false;
  EXPECT_EQ(answers_.wait_for(kAhead + 1).back(), "late: the shard has left this node; retry");
}

TEST_F(SlowShard, AClientAddressGetsOneTurnHoweverManyZeroMqConnectionsItHas) {
  constexpr std::size_t kConnections = 30;
  constexpr std::size_t kEach = 6;
  start();
  const std::string& port = test_.node().rpc;
  const std::string from_another_address = parse_endpoint(port)->host + ":0;" + port;
  std::vector<std::unique_ptr<RawSocket>> flood;
  flood.reserve(kConnections);
  for (std::size_t i = 0; i < kConnections; ++i)
    flood.push_back(std::make_unique<RawSocket>(zmq::socket_type::dealer, from_another_address));
  RawSocket light(zmq::socket_type::dealer, port);
  for (std::size_t i = 0; i < kConnections * kEach; ++i)
    ASSERT_TRUE(flood[i % kConnections]->send({full_batch("f")}));
  ran_.wait_for(kConnections);
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(light.send({full_batch("l")}));
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(light.receive().empty());
  is_slow_ = false;
  std::string order;
  for (const std::string& key : ran_.wait_for(kConnections * kEach + 4)) order += key;
  ASSERT_EQ(order.size(), kConnections * kEach + 4);
  // If connections took turns, each of the three gaps would have one call for each connection of the flood.
  EXPECT_LT(order.rfind('l') - order.find('l'), 2 * kConnections) << order;
}

TEST_F(SlowShard, TheQueuedRequestsOfAZeroMqClientThatHasLeftAreDropped) {
  constexpr std::size_t kRequests = 1'000;
  start();
  {
    RawSocket leaver(zmq::socket_type::dealer, test_.node().rpc);
    for (std::size_t i = 0; i < kRequests; ++i) ASSERT_TRUE(leaver.send({rpc::encode(get_request(i, "k"))}));
    ran_.wait_for(20);
  }
  // Another client asks until nothing else runs in between.
  RawSocket client(zmq::socket_type::dealer, test_.node().rpc);
  for (std::size_t before = 0; ran_.now().size() != before + 1;) {
    before = ran_.now().size();
    ASSERT_TRUE(client.send({rpc::encode(get_request(1, "after"))}));
    ASSERT_TRUE(client.receive_reply());
  }
  EXPECT_LT(std::ranges::count(ran_.now(), "k"), kRequests / 2);
}

}  // namespace
}  // namespace dkv::test
