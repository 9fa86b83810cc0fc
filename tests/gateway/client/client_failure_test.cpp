// A client among nodes that keep silent, answer late, and talk nonsense.
#include <csignal>
#include <mutex>
#include <pthread.h>
#include <thread>

#include "messages/codec/pack.hpp"
#include "tests/actors/runtime/slow_link.hpp"
#include "tests/gateway/client/client_failure_kit.hpp"

namespace dkv::test::failing {
namespace {

TEST(ClientFailure, AWriteWithoutAnAnswerIsUnknownAndNeverSentTwice) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(silence());
  Client client(seeded(node, kShort));
  EXPECT_EQ(client.put("k", "v").error().code, Errc::unknown_outcome);
  EXPECT_EQ(client.remove("k").error().code, Errc::unknown_outcome);
  EXPECT_EQ(node.requests(), 2);
}

TEST(ClientFailure, AReadWithoutAnAnswerIsTriedAgain) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> silent = 1;
  node.set_script([&](const rpc::Request& request) {
    return silent-- > 0 ? std::vector<std::string>{} : std::vector<std::string>{node.answer(request)};
  });
  Client client(seeded(node));
  EXPECT_EQ(client.get("k").error().code, Errc::not_found);
  EXPECT_EQ(node.requests(), 2);
}

TEST(ClientFailure, ALateReplyCounts) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::vector<std::string> first;
  node.set_script([&](const rpc::Request& request) {
    if (!first.empty()) return first;  // only ever the first attempt is answered
    first.push_back(node.answer(request));
    return std::vector<std::string>{};
  });
  Client client(seeded(node));
  EXPECT_EQ(client.get("k").error().code, Errc::not_found);
  EXPECT_EQ(node.requests(), 2);
}

/// Each takes longer than a try, and than a node may be silent.
TEST(ClientFailure, LargeValuesPassASlowLinkBothWays) {
  FakeNode node;
  const SlowLink link(node.endpoint(), 1'000'000);
  Topology topology = topology_of({&node});
  topology.nodes[0].rpc = link.endpoint();
  node.set_topology(topology);
  Client client({.seeds = {link.endpoint()}, .deadline = 2min});
  const std::string value(5'000'000, 'v');
  ASSERT_TRUE(client.put("k", value));
  const auto got = client.get("k");
  ASSERT_TRUE(got) << got.error().message;
  EXPECT_TRUE(got->value == value);
  EXPECT_LT(node.requests(), 5);  // and not one for each try
}

TEST(ClientFailure, AReadWithoutAnyAnswerIsUnavailable) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(silence());
  Client client(seeded(node, kShort));
  EXPECT_EQ(client.get("k").error().code, Errc::unavailable);
  EXPECT_GT(node.requests(), 1);
}

TEST(ClientFailure, AReadInAFrameWithAWriteIsNotRepeated) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(silence());
  Client client(seeded(node, kShort));
  const std::vector<Operation> operations = {{OpCode::get, "k", {}}, {OpCode::put, "k", "v"}};
  const auto results = client.execute(operations);
  EXPECT_EQ(results[0].code, Errc::unavailable);
  EXPECT_EQ(results[1].code, Errc::unknown_outcome);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientFailure, ALateAnswerToAScanCounts) {
  std::vector<std::string> held;
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script([&](const rpc::Request& request) {
    const auto seen = std::make_shared<Session>(Session{1, {}});
    return std::exchange(held, {rpc::encode(rpc::Reply{request.request_id, rpc::ScanReply{}, seen})});
  });
  EXPECT_TRUE(Client(seeded(node)).scan({}));
}

TEST(ClientFailure, ASilentReplicaGetsOneReadUntilItAnswersAProbe) {
  std::atomic<bool> is_frozen = true;
  FakeNode a;
  FakeNode b;
  for (FakeNode* node : {&a, &b}) node->set_topology(topology_of({&a, &b}, 1, true));
  b.set_script([&](const rpc::Request& request) {
    is_frozen.wait(true);
    return std::vector{b.answer(request)};
  });
  Client client(seeded(a));
  const auto read = [&] {
    EXPECT_EQ(client.get("k", ReadMode::replica).error().code, Errc::not_found);
    std::this_thread::sleep_for(50ms);
  };
  for (int i = 0; i < 1000 && b.requests() == 0; ++i) read();
  for (int i = 0; i < 30; ++i) read();
  is_frozen = false;
  is_frozen.notify_all();
  ASSERT_TRUE(client.topology_of(b.endpoint()));  // it follows all reads that b was sent
  EXPECT_EQ(b.requests(), 1);

  b.stop();
  for (int i = 0; i < 4; ++i) read();
  b.start();
  for (int i = 0; i < 1000 && b.requests() == 1; ++i) read();
  EXPECT_GT(b.requests(), 1);
}

TEST(ClientFailure, AScanIsAskedAgainWhereAShardDoesNotAnswer) {
  TwoNodes cluster;
  const auto page = [](const rpc::Request& request, const std::string& key) {
    rpc::ScanReply reply;
    reply.items.push_back({key, {Epoch{1}, Seq{1}}, "v"});
    return rpc::encode(
        rpc::Reply{request.request_id, std::move(reply), std::make_shared<Session>(Session{1, {}})});
  };
  std::atomic<int> refusals = 3;
  cluster.a.set_script(
      [&](const rpc::Request& request) { return std::vector<std::string>{page(request, "a")}; });
  cluster.b.set_script([&](const rpc::Request& request) {
    if (refusals-- <= 0) return std::vector<std::string>{page(request, "b")};
    return std::vector<std::string>{
        rpc::encode(rpc::Reply{request.request_id, Error{Errc::unavailable, "by script"}})};
  });
  Client client(seeded(cluster.a));
  const auto scanned = client.scan({});
  ASSERT_TRUE(scanned) << scanned.error().message;
  EXPECT_EQ(scanned->items.size(), 2U);
  EXPECT_EQ(cluster.a.requests(), 1) << "who has answered is not asked again";
  EXPECT_EQ(cluster.b.requests(), 4);
  cluster.b.set_script([&](const rpc::Request& request) {
    return std::vector<std::string>{
        rpc::encode(rpc::Reply{request.request_id, Error{Errc::corrupt, "by script"}})};
  });
  EXPECT_EQ(client.scan({}).error().code, Errc::corrupt);
}

TEST(ClientFailure, AnAtomicBatchWithoutAnAnswerIsUnknownAsAWhole) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(silence());
  Client client(seeded(node, kShort));
  const std::vector<Operation> operations = {{OpCode::put, "k", "v"}, {OpCode::get, "k", {}}};
  for (const OperationResult& result : client.execute_atomically(operations))
    EXPECT_EQ(result.code, Errc::unknown_outcome);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientFailure, AskedByAnOperatorOnlyOneNodeDoesItOnce) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  const rpc::Control hand_over{rpc::ControlAction::hand_over, "a", "b"};
  node.set_script([&](const rpc::Request& request) {
    EXPECT_EQ(request.type, rpc::Type::control);
    EXPECT_EQ(*request.control, hand_over);
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, rpc::ControlReply{"done"}})};
  });
  Client client(seeded(node, kShort));
  EXPECT_EQ(*client.control(node.endpoint(), hand_over), "done");
  node.set_script([](const rpc::Request& request) {
    return std::vector<std::string>{
        rpc::encode(rpc::Reply{request.request_id, Error{Errc::unavailable, "ask b"}})};
  });
  EXPECT_EQ(client.control(node.endpoint(), hand_over).error().code, Errc::unavailable);
  node.set_script(silence());
  EXPECT_EQ(client.control(node.endpoint(), hand_over).error().code, Errc::unknown_outcome);
  EXPECT_EQ(node.requests(), 3);
  EXPECT_EQ(client.control(dead_endpoint(), hand_over).error().code, Errc::unavailable);
}

TEST(ClientFailure, NodesThatDoNotAnswerDoNotHideTheStatusOfThoseThatDo) {
  FakeNode node;
  Client client(seeded(node, kShort));
  const std::vector<std::string> endpoints = {dead_endpoint(), node.endpoint(), "nonsense"};
  const auto answers = client.status(endpoints);
  EXPECT_FALSE(answers[0]);
  EXPECT_TRUE(answers[1]);
  EXPECT_FALSE(answers[2]);
}

TEST(ClientFailure, GarbageIsIgnored) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script([&](const rpc::Request& request) {
    std::string two_results;  // to a request of one operation
    Packer(two_results).array(4).uint(1).uint(1).uint(request.request_id).array(2).array(0).array(0);
    const rpc::Reply another{request.request_id + 1000, Error{Errc::internal, "nobody asked this"}};
    const std::string good = node.answer(request);
    return std::vector<std::string>{"",
                                    "\xc1",
                                    std::string(1000, '\x94'),
                                    two_results,
                                    rpc::encode(another),
                                    good.substr(0, good.size() - 1),
                                    good,
                                    good};
  });
  Client client(seeded(node));
  ASSERT_TRUE(client.put("k", "v"));
  EXPECT_EQ(client.get("k")->value, "v");
}

TEST(ClientFailure, AnAnswerFromAnotherNodeThanTheAskedOneIsIgnored) {
  TwoNodes cluster;
  // a leaves its answer to b, which gives it together with its own.
  std::mutex mutex;
  std::vector<std::string> stolen;
  cluster.a.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex);
    stolen.push_back(refuse_all(request, Errc::internal));
    return std::vector<std::string>{};
  });
  cluster.b.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex);
    std::vector<std::string> replies = std::exchange(stolen, {});
    replies.push_back(cluster.b.answer(request));
    return replies;
  });
  Client client(seeded(cluster.a, 1s));
  const std::vector<Operation> to_a = {{OpCode::put, cluster.key, "v"}};
  const Ticket unanswered = client.submit(to_a);
  ASSERT_EQ(client.wait_any(100ms).error().code, Errc::unavailable);
  ASSERT_TRUE(client.put(key_of_shard(1, 2), "v"));
  EXPECT_EQ(client.wait(unanswered)->results[0].code, Errc::unknown_outcome);
}

// An answer that has arrived counts, however late its asker looks.
TEST(ClientFailure, AnswersThatCameInTimeCountAfterTheDeadline) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> answered = 0;
  node.set_script([&](const rpc::Request& request) {
    ++answered;
    return std::vector<std::string>{node.answer(request)};
  });
  Client client(seeded(node, kShort));
  ASSERT_TRUE(client.topology());
  const std::vector<Operation> put = {{OpCode::put, "k", "v"}};
  const std::vector<Operation> get = {{OpCode::get, "k", {}}};
  const Ticket written = client.submit(put);
  const Ticket read = client.submit(get);
  client.flush();
  while (answered < 2) std::this_thread::yield();
  std::this_thread::sleep_for(2 * kShort);  // this is what it is about
  EXPECT_EQ(client.wait(written)->results[0].code, Errc::ok);
  EXPECT_EQ(client.wait(read)->results[0].value, "v");
  EXPECT_EQ(answered, 2);
}

TEST(ClientFailure, BatchesThatShareAFrameEndEachForItself) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(silence());
  Client client(seeded(node, kShort));
  ASSERT_TRUE(client.topology());
  const std::vector<Operation> put = {{OpCode::put, "k", "v"}};
  const std::vector<Operation> both = {{OpCode::put, "k", "v"}, {OpCode::get, "k", {}}};
  const Ticket first = client.submit(put);
  const Ticket second = client.submit(both);
  EXPECT_EQ(client.wait(first)->results[0].code, Errc::unknown_outcome);
  const auto results = client.wait(second)->results;
  EXPECT_EQ(results[0].code, Errc::unknown_outcome);
  EXPECT_EQ(results[1].code, Errc::unavailable);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientFailure, ANodeOfAnotherProtocolVersionIsNamedAsSuch) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script([](const rpc::Request& request) {
    std::string bytes;
    Packer(bytes).array(4).uint(2).uint(0).uint(request.request_id).array(2).uint(5).text("speak 2");
    return std::vector<std::string>{bytes};
  });
  Client client(seeded(node));
  EXPECT_EQ(client.put("k", "v").error().code, Errc::wrong_version);
}

TEST(ClientFailure, ASignalDoesNotEndAWait) {
  struct sigaction action {};
  action.sa_handler = [](int) {};
  struct sigaction before {};
  ASSERT_EQ(sigaction(SIGUSR1, &action, &before), 0);
  FakeNode node;
  node.set_topology(topology_of({&node}));
  const pthread_t waiting = pthread_self();
  node.set_script([&](const rpc::Request& request) {
    for (int i = 0; i < 20; ++i) {
      pthread_kill(waiting, SIGUSR1);
      std::this_thread::yield();
    }
    return std::vector<std::string>{node.answer(request)};
  });
  Client client(seeded(node));
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(client.put("k", "v"));
  sigaction(SIGUSR1, &before, nullptr);
}

}  // namespace
}  // namespace dkv::test::failing
