// A world with three request threads. Each has a router, and the member of the shard with its number plus 1.
#include <algorithm>
#include <atomic>
#include <future>
#include <gtest/gtest.h>
#include <map>
#include <set>
#include <thread>

#include "actors/reply.hpp"
#include "actors/runtime/hosted_loop.hpp"
#include "actors/runtime/zmq/backlog.hpp"
#include "actors/runtime/zmq/inbox.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

constexpr std::size_t kThreads = 3;

Address member_on(std::size_t thread) {
  return member_of(kSelf, ShardId{static_cast<std::uint32_t>(thread + 1)});
}

class RequestThreads : public ::testing::Test {
 protected:
  ~RequestThreads() override { is_stuck_ = false; }

  /// A key begins with the number of its member's thread. The key "N-stuck" holds that thread.
  void start() {
    for (std::size_t thread = 0; thread < kThreads; ++thread) {
      Script router;
      router.on_message = [this](Envelope envelope, TimePoint, Effects& out) {
        const auto* asked = std::get_if<ClientRequest>(&envelope.message);
        if (asked == nullptr) return;
        ++routed_;
        const auto target = static_cast<std::size_t>(asked->call->request.operations.front().key[0] - '0');
        out.send(member_on(target), std::move(envelope.message));
      };
      Script member;
      member.on_message = [this](Envelope envelope, TimePoint, Effects& out) {
        CallPtr& call = std::get<ClientRequest>(envelope.message).call;
        const std::string key(call->request.operations.front().key);
        ran_.add(key);
        while (key.ends_with("stuck") && is_stuck_) std::this_thread::sleep_for(1ms);
        rpc::Reply reply = echo(call->request);
        send_reply(kSelf, std::move(call), std::move(reply), out);
      };
      test_.spawn(request_thread_name(thread), router_address(kSelf, thread), router);
      test_.spawn(request_thread_name(thread), member_on(thread), member);
    }
    test_.start();
  }
  void submit(const std::string& key) {
    test_.world.submit(make_call(get_request(1, key), [this](CallPtr call) {
      const auto* error = std::get_if<Error>(&call->reply.body);
      outcomes_.add(error == nullptr ? Errc::ok : error->code);
    }));
  }
  void hold_thread_1() {
    submit("1-stuck");
    ran_.wait_for(1);
  }
  std::uint64_t rpc_gets_on(std::size_t thread) const {
    const auto& gets = test_.measures->threads[thread].rpc[static_cast<std::size_t>(asked_by(OpCode::get))];
    return gets.outcomes[static_cast<std::size_t>(Errc::ok)].value();
  }

  std::atomic<bool> is_stuck_ = true;
  std::atomic<std::size_t> routed_ = 0;
  Seen<std::string> ran_;
  Seen<Errc> outcomes_;
  TestWorld test_{make_topology(), kSelf, kPatience, nullptr, kThreads};
};

TEST_F(RequestThreads, ShareTheConnectionsAndKeepTheOrderOfEachOnEveryShard) {
  constexpr std::size_t kRequests = 3'000;
  start();
  std::vector<std::unique_ptr<RawSocket>> clients;
  for (std::size_t client = 0; client < kThreads; ++client) {
    clients.push_back(std::make_unique<RawSocket>(zmq::socket_type::dealer, test_.node().rpc));
    for (std::size_t i = 0; i < kRequests; ++i) {
      const std::string key = std::to_string(i % kThreads) + std::to_string(client) + std::to_string(i);
      ASSERT_TRUE(clients.back()->send({rpc::encode(get_request(i + 1, key))}));
    }
  }
  for (const auto& client : clients) {
    std::set<std::uint64_t> answered;
    for (std::size_t i = 0; i < kRequests; ++i) {
      const auto reply = client->receive_reply();
      ASSERT_TRUE(reply) << reply.error().message;
      answered.insert(reply->request_id);
    }
    EXPECT_EQ(answered.size(), kRequests);
  }
  std::map<std::string, std::size_t> next;  // by shard and client
  for (const std::string& key : ran_.now()) {
    const std::size_t number = std::stoul(key.substr(2));
    ASSERT_LE(std::exchange(next[key.substr(0, 2)], number + 1), number) << key;
  }
  for (std::size_t thread = 0; thread < kThreads; ++thread) EXPECT_EQ(rpc_gets_on(thread), kRequests);
}

/// Submits one request, and notes whether the reply has come on its own thread.
struct LoopWithOneCall final : HostedLoop {
  explicit LoopWithOneCall(ZmqWorld& asked) : world(asked) {}

  int descriptor() const override { return -1; }
  std::chrono::nanoseconds patience() override { return has_asked ? -1ns : 0ns; }
  void before_turn(bool /*is_readable*/) override {
    if (std::exchange(has_asked, true)) return;
    world.submit(make_call(get_request(1, "1"), [this, asker = std::this_thread::get_id()](CallPtr call) {
      returned.add({call->origin.thread, asker == std::this_thread::get_id()});
    }));
  }
  void after_turn() override {}

  ZmqWorld& world;
  bool has_asked = false;
  Seen<std::pair<int, bool>> returned;
};

TEST_F(RequestThreads, ReturnACallToTheLoopThatMadeIt) {
  start();
  LoopWithOneCall loop(test_.world);
  test_.world.host(2, &loop);
  EXPECT_EQ(loop.returned.wait_for(1), (std::vector<std::pair<int, bool>>{{2, true}}));
  test_.world.host(2, nullptr);
}

TEST_F(RequestThreads, HoldBackAnRpcSenderWhileItsShardIsStuck) {
  constexpr std::size_t kRequests = 8'000;
  start();
  hold_thread_1();
  // One of three connections may belong to the stuck thread, and hands in nothing.
  std::vector<std::unique_ptr<RawSocket>> clients;
  for (std::size_t client = 0; client < kThreads; ++client) {
    clients.push_back(
        std::make_unique<RawSocket>(zmq::socket_type::dealer, test_.node().rpc, 10'000,
                                    [](zmq::socket_t& socket) { socket.set(zmq::sockopt::sndhwm, 0); }));
    for (std::size_t i = 0; i < kRequests; ++i) clients.back()->send({rpc::encode(get_request(i + 1, "1"))});
  }
  constexpr auto kWindow = static_cast<std::size_t>(runtime::Backlog::kWindow);
  ASSERT_TRUE(eventually([&] { return routed_ > kWindow; }));
  for (int i = 0; i < 100; ++i) {
    const rpc::Reply reply = test_.world.call(get_request(1, "2"), kPatience);
    ASSERT_TRUE(std::holds_alternative<std::vector<OperationResult>>(reply.body));
  }
  EXPECT_LT(routed_, 3 * kWindow);
  is_stuck_ = false;
  for (const auto& client : clients) {
    for (std::size_t i = 0; i < kRequests; ++i) {
      const auto reply = client->receive_reply();
      ASSERT_TRUE(reply && std::holds_alternative<std::vector<OperationResult>>(reply->body));
    }
  }
}

TEST_F(RequestThreads, RefuseCallsForAThreadWhoseInboxIsFull) {
  const std::size_t capacity =
      NodeBudgets()[MemoryUse::replication]->limit() / kThreads / runtime::Inbox::kMessageBytes;
  start();
  hold_thread_1();
  std::size_t submitted = 1;
  while (outcomes_.now().empty()) {
    ASSERT_LT(submitted, 2 * capacity);
    for (std::size_t i = 0; i < capacity / 8; ++i, ++submitted) submit("1");
    ASSERT_TRUE(eventually([&] { return routed_ == submitted; }));
  }
  EXPECT_EQ(outcomes_.now().front(), Errc::overloaded);
  is_stuck_ = false;
  const auto all = outcomes_.wait_for(submitted);
  EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(all, Errc::ok)), ran_.now().size());
  EXPECT_GE(ran_.now().size(), capacity);
}

TEST_F(RequestThreads, CountAsHungOnlyDuringALongTurn) {
  start();
  hold_thread_1();
  EXPECT_TRUE(eventually([&] { return test_.world.has_hung_thread(10ms); }));
  EXPECT_FALSE(test_.world.has_hung_thread(1h));
  is_stuck_ = false;
  EXPECT_TRUE(eventually([&] { return !test_.world.has_hung_thread(0ms); }));
}

TEST_F(RequestThreads, AnswerACallForAMemberThatHasLeft) {
  start();
  test_.world.retire({member_on(2)});
  submit("2");
  EXPECT_EQ(outcomes_.wait_for(1), std::vector{Errc::unavailable});
}

TEST_F(RequestThreads, StopOnlyWhenTheCallsOnOtherThreadsAreAnswered) {
  start();
  RawSocket client(zmq::socket_type::dealer, test_.node().rpc);
  client.send({rpc::encode(get_request(7, "1-stuck"))});
  ran_.wait_for(1);
  auto stopped = std::async(std::launch::async, [&] { test_.world.stop(); });
  EXPECT_TRUE(eventually(
      [&] { return std::holds_alternative<Error>(test_.world.call(get_request(1, "0"), kPatience).body); }));
  is_stuck_ = false;
  const auto reply = client.receive_reply();
  ASSERT_TRUE(reply);
  EXPECT_TRUE(std::holds_alternative<std::vector<OperationResult>>(reply->body));
}

}  // namespace
}  // namespace dkv::test
