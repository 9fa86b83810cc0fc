// The parts of the clients' contract that tests/contract cannot see from outside.
#include "tests/gateway/client/client_failure_kit.hpp"

namespace dkv::test::failing {
namespace {

/// Node a answers nothing, not even a probe, from its first operation until thaw().
class ClientWithFrozenNode : public testing::Test {
 protected:
  ClientWithFrozenNode() {
    nodes_.a.set_script([this](const rpc::Request& request) {
      is_frozen_.wait(true);
      return std::vector{nodes_.a.answer(request)};
    });
  }
  ~ClientWithFrozenNode() override { thaw(); }

  void thaw() {
    is_frozen_ = false;
    is_frozen_.notify_all();
  }

  /// A frame of its own, which is never sent again.
  Ticket send_put(Client& client, const std::string& key) {
    const Operation put{OpCode::put, key, "v"};
    const Ticket ticket = client.submit({&put, 1});
    client.flush();
    return ticket;
  }

  Errc impatient_put(Client& client) {
    const Ticket ticket = send_put(client, nodes_.key);
    if (const auto done = client.wait_any(2ms)) return done->results[0].code;
    client.cancel(ticket);
    return client.wait(ticket)->results[0].code;
  }

  std::atomic<bool> is_frozen_ = true;
  TwoNodes nodes_;
};

TEST_F(ClientWithFrozenNode, ItsFramesDelayNoCallToAnotherShard) {
  Client client({.seeds = {nodes_.b.endpoint()}, .deadline = kPatient, .max_in_flight = 4});
  ASSERT_TRUE(client.topology());
  for (int i = 0; i < 4; ++i) send_put(client, nodes_.key);
  const std::string healthy = key_of_shard(1, 2);
  EXPECT_TRUE(client.put(healthy, "v"));
  for (int i = 0; i < 10; ++i) send_put(client, healthy);
  EXPECT_GE(nodes_.b.requests(), 10) << "each frame beyond the limit waits for the one before";
  thaw();
  for (int i = 0; i < 14; ++i) EXPECT_EQ(client.wait_any(kPatient)->results[0].code, Errc::ok);
}

TEST_F(ClientWithFrozenNode, CallersThatCancelFindTheNewPrimary) {
  Client client(seeded(nodes_.b));
  while (nodes_.a.requests() == 0) impatient_put(client);
  Topology next = topology_of({&nodes_.a, &nodes_.b}, 2);
  next.shards[0].primary = NodeId{2};
  nodes_.b.set_topology(next);
  for (int i = 0; i < 10'000 && nodes_.b.requests() == 0; ++i) impatient_put(client);
  EXPECT_GT(nodes_.b.requests(), 0);
}

TEST_F(ClientWithFrozenNode, ItIsNotFloodedWhenItReturns) {
  Client client(seeded(nodes_.b));
  int sent = 0;
  while (sent < 2000) {
    const bool has_left = impatient_put(client) == Errc::unknown_outcome;
    if (!has_left && sent > 0) break;
    sent += has_left ? 1 : 0;
  }
  ASSERT_LT(sent, 2000);
  for (int i = 0; i < 50; ++i) EXPECT_EQ(impatient_put(client), Errc::unavailable);
  thaw();
  EXPECT_TRUE(client.put(nodes_.key, "v"));
  EXPECT_EQ(nodes_.a.requests(), sent + 1);
}

}  // namespace
}  // namespace dkv::test::failing
