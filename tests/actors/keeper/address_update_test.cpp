#include "actors/keeper/address_update.hpp"

#include "tests/actors/keeper/keeper_kit.hpp"

namespace dkv::test {
namespace {

TopologyPtr with_third_node_at(const char* peer, std::uint64_t layout) {
  auto topology = std::make_shared<Topology>(*version(4));
  topology->layout = layout;
  topology->nodes[2].peer = peer;
  return topology;
}

/// What a node proposes that has started with another address for node 3 than the register's.
std::vector<TopologyChange> address_changes(std::uint64_t own_layout, std::uint64_t registered_layout,
                                            const std::vector<std::uint32_t>& answers) {
  const RegisterOptions options;
  SplitMix64 random(1);
  RegisterLearner learner(NodeId{1}, with_third_node_at("127.0.0.9:4", own_layout), options, random);
  Effects out;
  learner.learn({ballot(1), with_third_node_at("127.0.0.3:4", registered_layout)}, out);
  learner.become_ready(out);
  AddressUpdate update(options, learner, random);
  std::vector<TopologyChange> changes;
  for (const std::uint32_t node : answers) {
    if (auto change = update.on_answer(NodeId{node})) changes.push_back(std::move(*change));
  }
  return changes;
}

TEST(AddressUpdate, ProposesTheNewAddressesOnce) {
  const auto changes = address_changes(7, 7, {1, 2, 3, 1, 2, 3});
  ASSERT_EQ(changes.size(), 1U);
  EXPECT_EQ(changes[0].layout->expected, 7U);
  EXPECT_EQ(changes[0].layout->nodes[2].peer, "127.0.0.9:4");
}

TEST(AddressUpdate, WaitsForEveryNode) { EXPECT_TRUE(address_changes(7, 7, {1, 2, 1, 2}).empty()); }

TEST(AddressUpdate, NeverTakesAddressesFromAFile) {
  EXPECT_TRUE(address_changes(0, 0, {1, 2, 3}).empty());
  EXPECT_TRUE(address_changes(0, 7, {1, 2, 3}).empty());
}

TEST(AddressUpdate, DoesNotUndoALaterLayout) { EXPECT_TRUE(address_changes(7, 8, {1, 2, 3}).empty()); }

}  // namespace
}  // namespace dkv::test
