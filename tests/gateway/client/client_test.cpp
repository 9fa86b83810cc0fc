// A client among nodes that behave: operations and where they go.
#include "gateway/client/client.hpp"

#include <mutex>

#include "messages/limits.hpp"
#include "tests/gateway/client/client_kit.hpp"

namespace dkv::test::behaving {
namespace {

TEST(Client, PutsGetsAndRemoves) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  EXPECT_EQ(client.get("city").error().code, Errc::not_found);
  const auto created = client.put("city", "Delhi");
  ASSERT_TRUE(created);
  EXPECT_TRUE(created->created);
  EXPECT_FALSE(client.put("city", "Mumbai")->created);
  const auto got = client.get("city");
  ASSERT_TRUE(got);
  EXPECT_EQ(got->value, "Mumbai");
  EXPECT_GT(got->version, created->version);
  EXPECT_TRUE(client.remove("city"));
  EXPECT_EQ(client.remove("city").error().code, Errc::not_found);
}

TEST(Client, KeepsEmptyAndBinaryValuesAsTheyAre) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string binary("\0\xff\n", 3);
  ASSERT_TRUE(client.put(binary, binary));
  EXPECT_EQ(client.get(binary)->value, binary);
  ASSERT_TRUE(client.put("empty", ""));
  EXPECT_EQ(client.get("empty")->value, "");
}

TEST(Client, SendsEachKeyStraightToItsOwner) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  ASSERT_TRUE(client.put(cluster.key_of_b, "1"));
  EXPECT_EQ(cluster.a.requests(), 0);
  EXPECT_EQ(cluster.b.requests(), 1);
}

TEST(Client, SplitsABatchByShardAndReturnsResultsInItsOrder) {
  TwoNodes cluster;
  Client client(seeded(cluster.b));
  const std::vector<Operation> operations = {{OpCode::put, cluster.key_of_b, "b"},
                                             {OpCode::put, cluster.key_of_a, "a"},
                                             {OpCode::get, cluster.key_of_b, {}},
                                             {OpCode::get, cluster.key_of_a, {}},
                                             {OpCode::remove, "missing", {}}};
  const auto results = client.execute(operations);
  ASSERT_EQ(results.size(), 5U);
  EXPECT_EQ(results[2].value, "b");
  EXPECT_EQ(results[3].value, "a");
  EXPECT_EQ(results[4].code, Errc::not_found);
  EXPECT_EQ(cluster.a.requests(), 1);
  EXPECT_EQ(cluster.b.requests(), 1);
}

/// One node that is the primary of two shards.
struct TwoShards {
  FakeNode node;
  const std::string first = key_of_shard(0, 2);
  const std::string second = key_of_shard(1, 2);
  const std::vector<Operation> gets = {{OpCode::get, first, {}}, {OpCode::get, second, {}}};
  const std::vector<Operation> puts = {{OpCode::put, first, "1"}, {OpCode::put, second, "2"}};

  TwoShards() {
    Topology topology = topology_of({&node, &node});
    topology.nodes.pop_back();
    topology.shards.back().primary = NodeId{1};
    node.set_topology(topology);
  }
};

TEST(Client, SendsItsOnlyBatchInOneRequestForEachNode) {
  TwoShards cluster;
  Client client(seeded(cluster.node));
  const auto results =
      client.execute(std::vector{cluster.puts[1], cluster.puts[0], cluster.gets[1], cluster.gets[0]});
  EXPECT_EQ(results[2].value + results[3].value, "21");
  EXPECT_EQ(cluster.node.requests(), 1);
}

TEST(Client, SendsIdempotentWritesAndSessionsByShard) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    EXPECT_EQ(request.operations.size(), 1U);
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  CallOptions once;
  once.exactly_once = true;
  client.execute(cluster.puts, once);
  CallOptions in_session;
  in_session.session = std::make_shared<Session>();
  EXPECT_EQ(client.execute(cluster.gets, in_session).back().value, "2");
}

TEST(Client, AStalledShardDelaysNoBatchThatDoesNotNeedIt) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.operations.back().key == cluster.second) return std::vector<std::string>{};
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  client.submit(cluster.puts);
  EXPECT_TRUE(client.put(cluster.first, "3"));
}

TEST(Client, RetriesByShardSoThatAStalledOneFailsNoOtherRead) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.operations.size() > 1) return std::vector<std::string>{};
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  for (const OperationResult& result : Client(seeded(cluster.node)).execute(cluster.gets))
    EXPECT_EQ(result.code, Errc::not_found);
}

TEST(Client, SendsConditionsAndIncrementsAsTheyAre) {
  OneNode cluster;
  rpc::Request seen;
  cluster.node.set_script([&](const rpc::Request& request) {
    seen = request;
    OperationResult result;
    if (request.operations[0].code == OpCode::increment) result.value = "-7";
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::vector{result}})};
  });
  Client client(seeded(cluster.node));
  const Condition version{Condition::Kind::version, {Epoch{7}, Seq{1042}}};
  ASSERT_TRUE(client.put("k", "v", version));
  EXPECT_EQ(seen.operations[0].condition, version);
  ASSERT_TRUE(client.remove("k", {Condition::Kind::exists}));
  EXPECT_EQ(seen.operations[0].condition, Condition{Condition::Kind::exists});
  EXPECT_EQ(client.increment("n", -10)->number, -7);
  EXPECT_EQ(seen.operations[0].amount, -10);
  EXPECT_EQ(client.increment("n", 1, {}, {Condition::Kind::missing})->number, -7);
  EXPECT_EQ(seen.operations[0].condition, Condition{Condition::Kind::missing});
  ASSERT_TRUE(client.touch("k", {Ttl::Kind::limited, 9}, {}, version));
  EXPECT_EQ(seen.operations[0].condition, version);
  const Operation put{OpCode::put, "k", "v"};
  CallOptions options;
  options.ack = AckMode::local;
  EXPECT_EQ(client.execute({&put, 1}, options)[0].code, Errc::ok);
  EXPECT_EQ(seen.ack, AckMode::local);
}

TEST(Client, SendsAnAtomicBatchAsAFrameOfItsOwn) {
  OneNode cluster;
  std::vector<rpc::Request> seen;
  std::mutex mutex;
  cluster.node.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex);
    seen.push_back(request);
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const std::vector<Operation> single = {{OpCode::put, "k", "1"}};
  const std::vector<Operation> batch = {{OpCode::put, "{k}a", "2"}, {OpCode::get, "{k}a", {}}};
  const Ticket before = client.submit(single);
  const Ticket together = client.submit_atomically(batch);
  const Ticket behind = client.submit(single);
  EXPECT_TRUE(client.wait(before));
  EXPECT_EQ(client.wait(together)->results[1].value, "2");
  EXPECT_TRUE(client.wait(behind));
  const std::lock_guard lock(mutex);
  ASSERT_EQ(seen.size(), 3U);
  EXPECT_FALSE(seen[0].atomic);
  EXPECT_TRUE(seen[1].atomic);
  EXPECT_EQ(seen[1].operations.size(), 2U);
  EXPECT_FALSE(seen[2].atomic);
}

TEST(Client, SendsNoBatchThatCannotBeAtomic) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  const std::vector<Operation> batch = {{OpCode::put, cluster.key_of_a, "1"},
                                        {.code = OpCode::get, .key = "p/", .value = {}, .is_prefix = true}};
  for (const OperationResult& result : client.execute_atomically(batch))
    EXPECT_EQ(result.code, Errc::bad_request);
  EXPECT_EQ(client.execute({&batch[1], 1})[0].message, "a prefix needs an atomic batch");
  EXPECT_EQ(cluster.a.requests() + cluster.b.requests(), 0);
}

TEST(Client, CountsAnAtomicBatchAsTheProtocolDoes) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::size_t each = (kMaxRequestBytes - kRequestOverhead) / 2 - kOperationOverhead - 1;
  const std::string value(each + 1, 'v');
  std::vector<Operation> puts(2, Operation{OpCode::put, "k", std::string_view(value).substr(1)});
  EXPECT_EQ(client.execute_atomically(puts)[1].code, Errc::ok);
  puts[1].value = value;
  EXPECT_EQ(client.execute_atomically(puts)[1].code, Errc::too_large);
  EXPECT_EQ(cluster.node.requests(), 1);
}

TEST(Client, RefusesABadKeyItselfAndServesItsNeighbours) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string too_long(kMaxKeyBytes + 1, 'k');
  const std::vector<Operation> operations = {
      {OpCode::put, too_long, "v"}, {OpCode::put, "", "v"}, {OpCode::put, "k", "v"}};
  const auto results = client.execute(operations);
  EXPECT_EQ(results[0].code, Errc::too_large);
  EXPECT_EQ(results[1].code, Errc::bad_request);
  EXPECT_EQ(results[2].code, Errc::ok);
  EXPECT_EQ(client.put("k", std::string(kMaxValueBytes + 1, 'v')).error().code, Errc::too_large);
}

TEST(Client, RefusesAUnixTimeAsATtl) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const Ttl timestamp{Ttl::Kind::limited, 1'799'000'000'000};
  EXPECT_EQ(client.put("k", "v", {}, timestamp).error().code, Errc::bad_request);
  EXPECT_EQ(client.touch("k", timestamp).error().code, Errc::bad_request);
  EXPECT_EQ(cluster.node.requests(), 0);
  EXPECT_TRUE(client.put("k", "v", {}, {Ttl::Kind::limited, kMaxTtlMs}));
}

TEST(Client, FinishesAnEmptyBatchAtOnce) {
  Client client({.seeds = {}});
  EXPECT_TRUE(client.execute({}).empty());
}

TEST(Client, SpreadsReplicaReadsOverTheMembersAndSendsWritesToThePrimary) {
  TwoNodes cluster(/*with_replicas=*/true);
  Client client(seeded(cluster.a));
  for (int i = 0; i < 10; ++i) (void)client.get(cluster.key_of_a, ReadMode::replica);
  EXPECT_EQ(cluster.a.requests(), 5);
  EXPECT_EQ(cluster.b.requests(), 5);
  const std::vector<Operation> puts(3, Operation{OpCode::put, cluster.key_of_a, "v"});
  for (int i = 0; i < 3; ++i) (void)client.execute(puts, ReadMode::replica);
  EXPECT_EQ(cluster.a.requests(), 8);
}

TEST(Client, SendsAnAtomicBatchAsAWholeToThePrimary) {
  TwoNodes cluster(/*with_replicas=*/true);
  Client client(seeded(cluster.a));
  const std::vector<Operation> operations = {{OpCode::put, cluster.key_of_a, "v"},
                                             {OpCode::get, cluster.key_of_a, {}}};
  for (int i = 0; i < 4; ++i)
    EXPECT_EQ(client.execute_atomically(operations, ReadMode::replica)[1].value, "v");
  EXPECT_EQ(cluster.a.requests(), 4);
  EXPECT_EQ(cluster.b.requests(), 0);
}

TEST(Client, ARefusedStatusRequestMeansAnUnsupportedRelease) {
  OneNode cluster;
  cluster.node.set_script([](const rpc::Request& request) {
    return std::vector{rpc::encode(rpc::Reply{request.request_id, Error{Errc::bad_request, "any words"}})};
  });
  const auto status = Client(seeded(cluster.node)).status_with_disk({&cluster.node.endpoint(), 1}).front();
  ASSERT_FALSE(status);
  EXPECT_EQ(status.error().message, cluster.node.endpoint() + " runs a release before 0.9.0; upgrade it");
  EXPECT_EQ(cluster.node.requests(), 2);  // with explanations, and as for 0.9.0
}

TEST(Client, TellsTheTopologyAndTheStatusOfNodes) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  const auto topology = client.topology();
  ASSERT_TRUE(topology);
  EXPECT_EQ(**topology, topology_of({&cluster.a, &cluster.b}));
  EXPECT_EQ(client.status(cluster.b.endpoint())->node, "a");
}

}  // namespace
}  // namespace dkv::test::behaving
