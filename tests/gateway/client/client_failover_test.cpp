// A client that must find a living seed or a new primary.
#include <thread>

#include "tests/gateway/client/client_failure_kit.hpp"

namespace dkv::test::failing {
namespace {

TEST(ClientFailure, AWriteThatNeverLeftIsUnavailableAndNotUnknown) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  Client client(seeded(node, kShort));
  ASSERT_TRUE(client.topology());
  node.stop();
  // The client may still believe in its connection for a moment: then the outcome is rightly unknown.
  Errc code = client.put("k", "v").error().code;
  if (code == Errc::unknown_outcome) code = client.put("k", "v").error().code;
  EXPECT_EQ(code, Errc::unavailable);
}

TEST(ClientFailure, AWriteThatNeverLeftGoesToTheNewPrimary) {
  TwoNodes cluster;
  const std::string dead = dead_endpoint();
  Topology first = topology_of({&cluster.a, &cluster.b});
  first.nodes[0].rpc = dead;
  cluster.b.set_topology(first);
  Client client(seeded(cluster.b));
  ASSERT_TRUE(client.topology());
  Topology second = first;
  second.version = 2;
  second.change = 1;
  second.shards[0].primary = NodeId{2};
  cluster.b.set_topology(second);
  EXPECT_TRUE(client.put(cluster.key, "v"));
  EXPECT_EQ(cluster.b.requests(), 1);
}

/// b is primary of both shards.
Topology after_take_over(const TwoNodes& cluster) {
  Topology next = topology_of({&cluster.a, &cluster.b}, 2);
  next.shards[0].primary = NodeId{2};
  return next;
}

TEST(ClientFailure, AReadLeavesASilentNodeForTheNewPrimaryWithinItsTry) {
  TwoNodes cluster;
  ASSERT_TRUE(Client(seeded(cluster.b)).put(key_of_shard(1, 2), "v"));
  cluster.a.set_script([&](const rpc::Request&) {
    cluster.b.set_topology(after_take_over(cluster));
    return std::vector<std::string>{};
  });
  Client client(seeded(cluster.b));
  EXPECT_EQ(client.get(cluster.key).error().code, Errc::not_found);
  // A try takes a second; a slow machine may need one more.
  EXPECT_LE(cluster.a.requests(), 2);
}

TEST(ClientFailure, AWriteOnAConnectionThatIsLostIsUnknownAtOnceAndAReadIsAskedElsewhere) {
  TwoNodes cluster;
  Client client(seeded(cluster.b));
  ASSERT_TRUE(client.topology());
  cluster.a.set_script(silence());
  const Operation put{OpCode::put, cluster.key, "v"};
  const Operation get{OpCode::get, cluster.key, {}};
  const Ticket write = client.submit({&put, 1});
  const Ticket read = client.submit({&get, 1});
  client.flush();
  while (cluster.a.requests() < 2) ASSERT_EQ(client.wait_any(1ms).error().code, Errc::unavailable);
  cluster.b.set_topology(after_take_over(cluster));
  cluster.a.stop();
  const OperationResult lost = client.wait(write)->results[0];
  EXPECT_EQ(lost.code, Errc::unknown_outcome);
  EXPECT_NE(lost.message.find("lost"), std::string::npos) << "not ended by the deadline: " << lost.message;
  EXPECT_EQ(client.wait(read)->results[0].code, Errc::not_found);
}

TEST(ClientFailure, ANewConnectionDoesNotHideTheLossOfTheOldOne) {
  TwoNodes cluster;
  Client client(seeded(cluster.b));
  ASSERT_TRUE(client.topology());
  cluster.a.set_script(silence());
  const Operation put{OpCode::put, cluster.key, "v"};
  const Ticket before = client.submit({&put, 1});
  client.flush();
  while (cluster.a.requests() < 1) ASSERT_EQ(client.wait_any(1ms).error().code, Errc::unavailable);
  cluster.a.stop();
  cluster.a.set_script([&](const rpc::Request& request) {
    std::this_thread::sleep_for(400ms);  // the client meanwhile looks for lost requests
    return std::vector{cluster.a.answer(request)};
  });
  cluster.a.start();
  std::this_thread::sleep_for(20ms);  // libzmq notices the loss
  // This write waits while the connection is replaced, so it is not lost.
  const auto after = client.put(cluster.key, "w");
  EXPECT_TRUE(after || cluster.a.requests() == 1);
  const OperationResult lost = client.wait(before)->results[0];
  EXPECT_EQ(lost.code, Errc::unknown_outcome);
  EXPECT_NE(lost.message.find("lost"), std::string::npos) << "not ended by the deadline: " << lost.message;
}

TEST(ClientFailure, WhileAWriteIsUnansweredOthersFindTheNewPrimary) {
  TwoNodes cluster;
  Client client(seeded(cluster.b, 3s));
  ASSERT_TRUE(client.topology());
  cluster.a.set_script(silence());
  const Operation put{OpCode::put, cluster.key, "v"};
  const Ticket lost = client.submit({&put, 1});
  client.flush();
  cluster.b.set_topology(after_take_over(cluster));
  while ((*client.topology())->version != 2)
    ASSERT_EQ(client.wait_any(10ms).error().code, Errc::unavailable)
        << "the write ended before anything was learned";
  EXPECT_TRUE(client.put(cluster.key, "w"));
  EXPECT_EQ(client.wait(lost)->results[0].code, Errc::unknown_outcome);
  EXPECT_EQ(cluster.a.requests(), 1);
}

TEST(ClientFailure, AReadThatWasGivenUpTogetherWithAWriteIsAskedAgain) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  std::atomic<int> given_up = 1;
  node.set_script([&](const rpc::Request& request) {
    if (given_up-- <= 0) return std::vector<std::string>{node.answer(request)};
    return std::vector<std::string>{
        rpc::encode(rpc::Reply{request.request_id, Error{Errc::unknown_outcome, "stepping down"}})};
  });
  Client client(seeded(node));
  const std::vector<Operation> operations = {{OpCode::get, "k", {}}, {OpCode::put, "k", "v"}};
  const auto results = client.execute(operations);
  EXPECT_EQ(results[0].code, Errc::not_found);
  EXPECT_EQ(results[1].code, Errc::unknown_outcome);
  EXPECT_EQ(node.requests(), 2);
}

TEST(ClientFailure, TakesANodesTopologyOnlyIfItIsNewer) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  ASSERT_EQ((*client.topology())->version, 1U);
  cluster.b.set_topology(after_take_over(cluster));
  EXPECT_EQ((*client.topology_of(cluster.b.endpoint()))->version, 2U);
  EXPECT_EQ((*client.topology_of(cluster.a.endpoint()))->version, 2U);
}

TEST(ClientFailure, ReconnectsToANodeThatCameBack) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  Client client(seeded(node));
  ASSERT_TRUE(client.put("k", "v"));
  node.stop();
  node.start();
  // A read, since a write sent into the dying connection would rightly have an unknown outcome.
  const auto got = client.get("k");
  ASSERT_TRUE(got) << got.error().message;
  EXPECT_EQ(got->value, "v");
}

TEST(ClientFailure, OneLivingSeedIsEnough) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  Client client({.seeds = {dead_endpoint(), dead_endpoint(), node.endpoint()}, .deadline = kPatient});
  EXPECT_TRUE(client.put("k", "v"));
}

TEST(ClientFailure, WithoutALivingSeedEverythingIsUnavailable) {
  Client client({.seeds = {dead_endpoint()}, .deadline = kShort});
  EXPECT_EQ(client.put("k", "v").error().code, Errc::unavailable);
  EXPECT_EQ(client.topology().error().code, Errc::unavailable);
  EXPECT_EQ(client.status(dead_endpoint()).error().code, Errc::unavailable);
}

TEST(ClientFailure, ASeedThatIsNoEndpointIsNamedInTheError) {
  Client client({.seeds = {"not an endpoint"}, .deadline = kShort});
  const auto put = client.put("k", "v");
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Errc::unavailable);
  EXPECT_NE(put.error().message.find("not an endpoint"), std::string::npos) << put.error().message;
}

TEST(ClientFailure, AnErrorHidesATokenInASeed) {
  const std::string token(40, 'x');
  const auto message_for = [](const std::string& seed) {
    return Client({.seeds = {seed}, .deadline = kShort}).put("k", "v").error().message;
  };
  EXPECT_TRUE(message_for("https://shop:a/" + token + "@host").contains("https://shop:(hidden)@host"));
  EXPECT_TRUE(message_for("https://host:80/" + token + "@b").contains(token));
}

TEST(ClientFailure, WithoutATopologyNoMoreGathersThanMayBeInFlight) {
  ClientOptions options = {.seeds = {dead_endpoint()}, .deadline = kShort, .max_in_flight = 10};
  Client client(options);
  const std::vector<Operation> put = {{OpCode::put, "k", "v"}};
  for (int i = 0; i < 25; ++i) client.submit(put);
  for (int i = 0; i < 15; ++i)
    ASSERT_TRUE(client.wait_any(0ms));  // their time was up before the last could come
  for (int i = 0; i < 10; ++i) EXPECT_EQ(client.wait_any(kPatient)->results[0].code, Errc::unavailable);
  EXPECT_EQ(client.wait_any(kPatient).error().code, Errc::bad_request);
}

TEST(ClientFailure, AFrameThatNeverLeftIsUnavailableToAllWhoShareIt) {
  FakeNode node;
  node.set_topology(topology_of({&node}));
  Client client(seeded(node, kShort));
  ASSERT_TRUE(client.topology());
  node.stop();
  // Until the client has noticed, what it sends may have left.
  const std::vector<Operation> put = {{OpCode::put, "k", "v"}};
  while (client.execute(put)[0].code != Errc::unavailable) {
  }
  const Ticket first = client.submit(put);
  const Ticket second = client.submit(put);
  EXPECT_EQ(client.wait(second)->results[0].code, Errc::unavailable);
  EXPECT_EQ(client.wait(first)->results[0].code, Errc::unavailable);
}

}  // namespace
}  // namespace dkv::test::failing
