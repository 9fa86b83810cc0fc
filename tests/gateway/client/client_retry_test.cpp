// A client among nodes that move keys and refuse requests.
#include <map>

#include "tests/gateway/client/client_failure_kit.hpp"

namespace dkv::test::failing {
namespace {

TEST(ClientFailure, FollowsMovedAtOnceAndLearnsTheNewTopology) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  ASSERT_TRUE(client.topology());
  // b takes over both shards in version 2.
  Topology next = topology_of({&cluster.a, &cluster.b}, 2);
  next.shards[0].primary = NodeId{2};
  cluster.a.set_topology(next);
  cluster.b.set_topology(next);
  cluster.a.set_script(
      [&](const rpc::Request& request) { return std::vector<std::string>{move_all(request, cluster.b, 2)}; });
  ASSERT_TRUE(client.put(cluster.key, "v"));
  EXPECT_EQ(client.get(cluster.key)->value, "v");
  // Once the topology has arrived, a is not asked any more.
  while ((*client.topology())->version != 2) ASSERT_TRUE(client.get(cluster.key));
  const int asked = cluster.a.requests();
  ASSERT_TRUE(client.get(cluster.key));
  EXPECT_EQ(cluster.a.requests(), asked);
}

TEST(ClientFailure, SendsOneRequestAtATimeAfterTheNodeDiscardedReplies) {
  constexpr std::size_t kShards = 4;
  FakeNode node;
  Topology topology = topology_of(std::vector<const FakeNode*>(kShards, &node));
  topology.nodes.resize(1);
  for (ShardInfo& shard : topology.shards) shard.primary = NodeId{1};
  node.set_topology(topology);
  Client client(seeded(node));
  std::vector<std::string> keys;
  for (std::size_t shard = 0; shard < kShards; ++shard) keys.push_back(key_of_shard(shard, kShards));
  std::vector<Operation> gets;
  for (const std::string& key : keys) {
    ASSERT_TRUE(client.put(key, key));
    gets.push_back({OpCode::get, key, {}});
  }
  // Replies wait for a status request. If there are several by then, all are discarded.
  const auto waiting = std::make_shared<std::map<std::uint64_t, std::string>>();
  node.set_script([&node, waiting](const rpc::Request& request) {
    if (request.type != rpc::Type::status) {
      waiting->emplace(request.request_id, node.answer(request));
      return std::vector<std::string>{};
    }
    std::vector<std::string> replies{node.answer(request)};
    for (const auto& [id, reply] : *waiting) {
      const rpc::Reply discarded{id, Error{Errc::unknown_outcome, "reply discarded"}};
      replies.push_back(waiting->size() == 1 ? reply : rpc::encode(discarded));
    }
    waiting->clear();
    return replies;
  });
  client.submit(gets);
  Completion completion;
  while (!client.wait_any(150ms, completion)) ASSERT_TRUE(client.status(node.endpoint()));
  for (std::size_t i = 0; i < kShards; ++i) EXPECT_EQ(completion.results[i].value, keys[i]);
}

TEST(ClientFailure, DoesNotFollowANodeWithAnOlderTopology) {
  TwoNodes cluster;
  const Topology third = topology_of({&cluster.a, &cluster.b}, 3);
  cluster.b.set_topology(third);
  std::atomic<int> stale = 2;
  cluster.a.set_script([&](const rpc::Request& request) {
    return std::vector<std::string>{stale-- > 0 ? move_all(request, cluster.b, 2)
                                                : cluster.a.answer(request)};
  });
  Client client(seeded(cluster.b));
  ASSERT_TRUE(client.put(cluster.key, "v"));
  EXPECT_EQ(cluster.b.requests(), 0);
  EXPECT_EQ(cluster.a.requests(), 3);
}

TEST(ClientFailure, GivesUpOnAKeyThatMovesInCircles) {
  TwoNodes cluster;
  cluster.a.set_script(
      [&](const rpc::Request& r) { return std::vector<std::string>{move_all(r, cluster.b, 1)}; });
  cluster.b.set_script(
      [&](const rpc::Request& r) { return std::vector<std::string>{move_all(r, cluster.a, 1)}; });
  Client client(seeded(cluster.a, kShort));
  const auto got = client.get(cluster.key);  // a write that is on its way at the deadline would be unknown
  ASSERT_FALSE(got);
  EXPECT_EQ(got.error().code, Errc::unavailable);
  // With pauses in between: not as fast as the network allows.
  EXPECT_LT(cluster.a.requests() + cluster.b.requests(), 40);
}

class ClientRetries : public ::testing::TestWithParam<Errc> {};

TEST_P(ClientRetries, AnOperationOfWhichNothingWasDone) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> refusals = 3;
  node.set_script([&](const rpc::Request& request) {
    return std::vector<std::string>{refusals-- > 0 ? refuse_all(request, GetParam()) : node.answer(request)};
  });
  Client client(seeded(node));
  ASSERT_TRUE(client.put("k", "v"));
  EXPECT_EQ(node.requests(), 4);
}

TEST_P(ClientRetries, AWholeRequestThatWasRefused) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> refusals = 2;
  node.set_script([&](const rpc::Request& request) {
    const rpc::Reply refusal{request.request_id, Error{GetParam(), "by script"}};
    return std::vector<std::string>{refusals-- > 0 ? rpc::encode(refusal) : node.answer(request)};
  });
  Client client(seeded(node));
  ASSERT_TRUE(client.put("k", "v"));
  EXPECT_EQ(node.requests(), 3);
}

TEST_P(ClientRetries, OnlyUntilTheDeadlineAndThenSaysWhatTheNodeSaid) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script([](const rpc::Request& r) { return std::vector<std::string>{refuse_all(r, GetParam())}; });
  Client client(seeded(node, kShort));
  auto put = client.put("k", "v");
  // On a busy machine a try may be on its way at the deadline.
  for (int i = 0; i < 10 && !put && put.error().code == Errc::unknown_outcome; ++i)
    put = client.put("k", "v");
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, GetParam());
  EXPECT_EQ(put.error().message, "by script");
}

INSTANTIATE_TEST_SUITE_P(Codes, ClientRetries, ::testing::Values(Errc::unavailable, Errc::overloaded),
                         [](const auto& param) { return std::string(name_of(param.param)); });

TEST(ClientFailure, OtherErrorsAreFinal) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  node.set_script(
      [](const rpc::Request& r) { return std::vector<std::string>{refuse_all(r, Errc::disk_full)}; });
  Client client(seeded(node));
  EXPECT_EQ(client.put("k", "v").error().code, Errc::disk_full);
  EXPECT_EQ(node.requests(), 1);
}

/// Never a part of it, and never its reads alone.
TEST(ClientFailure, AnAtomicBatchIsSentAgainOnlyAsAWhole) {
  TwoNodes cluster;
  std::atomic<int> refusals = 2;
  std::atomic<std::size_t> smallest = 99;
  cluster.a.set_script([&](const rpc::Request& request) {
    smallest = std::min<std::size_t>(smallest, request.operations.size());
    if (refusals-- <= 0) return std::vector<std::string>{cluster.a.answer(request)};
    const Errc code = refusals == 1 ? Errc::overloaded : Errc::unavailable;
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, Error{code, "by script"}})};
  });
  Client client(seeded(cluster.a));
  const std::vector<Operation> batch = {{OpCode::put, cluster.key, "v"}, {OpCode::get, cluster.key, {}}};
  const auto done = client.execute_atomically(batch);
  EXPECT_EQ(done[0].code, Errc::ok);
  EXPECT_EQ(done[1].value, "v");
  EXPECT_EQ(cluster.a.requests(), 3);
  cluster.a.set_script([&](const rpc::Request& request) {
    return std::vector<std::string>{
        rpc::encode(rpc::Reply{request.request_id, Error{Errc::unknown_outcome, "by script"}})};
  });
  for (const OperationResult& result : client.execute_atomically(batch))
    EXPECT_EQ(result.code, Errc::unknown_outcome);
  EXPECT_EQ(cluster.a.requests(), 4);
  EXPECT_EQ(smallest, 2U);
}

TEST(ClientFailure, AnAtomicBatchGoesByWhatWasInItsWay) {
  TwoNodes cluster;
  std::atomic<int> refusals = 1;
  std::atomic<std::size_t> smallest = 99;
  cluster.a.set_script([&](const rpc::Request& request) {
    smallest = std::min<std::size_t>(smallest, request.operations.size());
    if (refusals-- <= 0) return std::vector<std::string>{cluster.a.answer(request)};
    std::vector<OperationResult> results = {aborted(),
                                            OperationResult::failed(Errc::overloaded, "by script")};
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::move(results)})};
  });
  Client client(seeded(cluster.a));
  const std::vector<Operation> batch = {{OpCode::put, cluster.key, "1"}, {OpCode::put, cluster.key, "2"}};
  for (const OperationResult& result : client.execute_atomically(batch)) EXPECT_EQ(result.code, Errc::ok);
  EXPECT_EQ(cluster.a.requests(), 2);
  EXPECT_EQ(smallest, 2U);
}

TEST(ClientFailure, BatchesThatShareAFrameAreRefusedAndRetriedEachForItself) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> refusals = 2;
  node.set_script([&](const rpc::Request& request) {
    return std::vector<std::string>{refusals-- > 0 ? refuse_all(request, Errc::overloaded)
                                                   : node.answer(request)};
  });
  Client client(seeded(node));
  ASSERT_TRUE(client.topology());
  std::map<Ticket, std::string> values;
  const std::vector<std::string> keys = {"a", "b", "c"};
  for (const std::string& key : keys) {
    const std::vector<Operation> operations = {{OpCode::put, key, key}, {OpCode::get, key, {}}};
    values.emplace(client.submit(operations), key);
  }
  for (int i = 0; i < 3; ++i) {
    const auto completion = client.wait_any(kPatient);
    ASSERT_TRUE(completion);
    EXPECT_EQ(completion->results[1].value, values.at(completion->ticket));
  }
}

}  // namespace
}  // namespace dkv::test::failing
