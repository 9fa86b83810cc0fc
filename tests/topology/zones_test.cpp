#include "topology/zones.hpp"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "topology/codec.hpp"
#include "topology/generate.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/plan.hpp"
#include "topology/toml.hpp"

namespace dkv {
namespace {

/// Nodes a and b are in zone x, c and d in y, e and f in z. One shard is on a and c.
std::string zoned_file(const std::string& cluster_keys) {
  std::string text = "[cluster]\nname = \"c\"\n" + cluster_keys + "\n";
  for (int i = 0; i < 6; ++i) {
    text += std::string("[[node]]\nname = \"") + "abcdef"[i] + "\"\nzone = \"" + "xxyyzz"[i] +
            "\"\nhost = \"10.0.0." + std::to_string(i + 1) + "\"\n";
  }
  return text + "[[shard]]\nname = \"s\"\nprimary = \"a\"\nreplicas = [\"c\"]\n";
}

class ZonePlan : public ::testing::Test {
 protected:
  ZonePlan() : now_(*parse_topology(zoned_file("keepers = ['a', 'c', 'e']\nmin_in_sync = 2"), "file")) {
    now_.change = 7;
    for (Keeper& keeper : now_.keepers) keeper.incarnation = 1;
    for (const NodeInfo& node : now_.nodes) answering_[node.id] = 1;
    now_.shards[0].in_sync = now_.shards[0].replicas;
  }

  /// Applies the first step and describes it. Otherwise returns the refusal, or what the command waits for.
  std::string step(const rpc::Control& command) {
    auto next = next_step(now_, command, answering_);
    if (!next) return "refused: " + next.error().message;
    if (!next->change) return next->awaits;
    std::string text = describe(now_, *next->change);
    next->change->id = 100 + now_.version;
    now_ = successor_of(now_, next->change->id);
    EXPECT_TRUE(make_change(now_, *next->change));
    return text;
  }

  Topology now_;
  KeeperFolders answering_;
};

TEST_F(ZonePlan, ARemovedNodeIsReplacedInAZoneThatTheOthersAreNotIn) {
  const rpc::Control removal{rpc::ControlAction::remove_node, "", "c"};
  EXPECT_EQ(step(removal), "node c is marked for removal; shard s gets a copy on d");
  now_.shards[0].in_sync = now_.shards[0].replicas;
  EXPECT_EQ(step(removal), "shard s drops its copy on c");
  EXPECT_EQ(step(removal), "d becomes a keeper in place of c");
}

TEST_F(ZonePlan, ANewShardGetsIdleNodesInDifferentZones) {
  answering_.erase(now_.find_node("d")->id);
  EXPECT_TRUE(step({rpc::ControlAction::add_shard, "t", ""}).ends_with("its nodes are b, e"));
  answering_ = {{NodeId{1}, 1}};
  EXPECT_TRUE(step({rpc::ControlAction::add_shard, "u", ""}).starts_with("refused: too few nodes"));
}

TEST_F(ZonePlan, AZoneOutlivesAMoveAndItsChangeNeedsNoOtherKeeper) {
  EXPECT_EQ(step({rpc::ControlAction::move_node, "", "b", {"h:1", "h:2", "h:3", "h:4", "h:5"}}),
            "node b moves to h:2");
  EXPECT_EQ(now_.find_node("b")->zone, "x");
  answering_.erase(now_.find_node("e")->id);
  const auto next = next_step(now_, {rpc::ControlAction::set_zone, "", "a", {"w"}}, answering_);
  EXPECT_TRUE(check_quorum(now_, *next->change, answering_));
  EXPECT_EQ(step({rpc::ControlAction::set_zone, "", "a"}), "node a has no zone");
}

TEST_F(ZonePlan, NoCommandLeavesFewerCopiesThanMinInSync) {
  answering_ = {{NodeId{1}, 1}, {NodeId{3}, 1}};
  now_.keepers.resize(1);
  for (const rpc::Control& command : {rpc::Control{rpc::ControlAction::remove_copy, "s", "c"},
                                      rpc::Control{rpc::ControlAction::remove_node, "", "c", {}, 1},
                                      rpc::Control{rpc::ControlAction::add_shard, "t", "", {"b"}}}) {
    const std::string answer = step(command);
    EXPECT_TRUE(answer.starts_with("refused") && answer.find("min_in_sync") != std::string::npos) << answer;
  }
  const rpc::Control three{rpc::ControlAction::set_min_in_sync, "", "", {}, 3};
  EXPECT_TRUE(step(three).starts_with("refused: shard s has 2 copies"));
  step({rpc::ControlAction::add_copy, "s", "e"});
  EXPECT_EQ(step(three), "waiting until shard s has 3 copies in sync");
  EXPECT_TRUE(step({rpc::ControlAction::remove_copy, "s", "c"}).ends_with("and 2 are required"));
  now_.shards[0].in_sync.clear();
  EXPECT_EQ(step({rpc::ControlAction::remove_copy, "s", "e"}), "shard s drops its copy on e");
  EXPECT_EQ(step({rpc::ControlAction::set_min_in_sync, "", "", {}, 1}), "min_in_sync becomes 1");
}

TEST_F(ZonePlan, ThreeCopiesNeedTwoUnlessAnOperatorSaysOne) {
  const auto needed = [&] {
    EXPECT_EQ(*decode_topology(encode(now_)), now_);
    return copies_for_write(now_, now_.shards[0]);
  };
  const rpc::Control one{rpc::ControlAction::set_min_in_sync, "", "", {}, 1};
  const rpc::Control reset{rpc::ControlAction::set_min_in_sync, "", "", {}, kDefaultMinInSync};
  step(one);
  step({rpc::ControlAction::add_copy, "s", "e"});
  EXPECT_EQ(needed(), 1U);
  step(reset);
  EXPECT_EQ(needed(), 2U);
  EXPECT_FALSE(next_step(now_, reset, answering_)->change);
  EXPECT_EQ(encode_for_clients(now_)[1], 2);
  step(one);
  EXPECT_EQ(needed(), 1U);
  step(reset);
  EXPECT_EQ(needed(), 2U);
  step({rpc::ControlAction::remove_copy, "s", "e"});
  EXPECT_EQ(needed(), 1U);
  now_.shards[0].in_sync.clear();
  step({rpc::ControlAction::add_copy, "s", "e"});
  EXPECT_EQ(needed(), 1U) << "adding a copy must not stop the writes of a lone primary";
}

TEST(Zones, AnExplicitMinInSyncOfOneIsKeptAndLeavesTheClusterId) {
  const Topology plain = *parse_topology(zoned_file(""), "file");
  const Topology one = *parse_topology(zoned_file("min_in_sync = 1"), "file");
  EXPECT_FALSE(plain.allows_one_copy);
  EXPECT_TRUE(one.allows_one_copy);
  EXPECT_EQ(one.id, plain.id);
}

TEST(Zones, OnlyNodesGetFormatFive) {
  const Topology zoned = *parse_topology(zoned_file("min_in_sync = 2"), "file");
  EXPECT_EQ(*decode_topology(encode(zoned)), zoned);
  Topology plain = zoned;
  for (NodeInfo& node : plain.nodes) node.zone.clear();
  EXPECT_EQ(cluster_id_of(plain), zoned.id);
  plain.min_in_sync = 1;
  EXPECT_NE(cluster_id_of(plain), zoned.id);
  EXPECT_EQ(encode_for_clients(zoned), encode(plain));
  EXPECT_EQ(encode(plain)[1], 2);
}

TEST(Zones, AFileSpreadsItsDefaultKeepersAndNeedsEnoughCopies) {
  EXPECT_EQ(staying_keepers(*parse_topology(zoned_file(""), "file")),
            (std::vector{NodeId{1}, NodeId{2}, NodeId{3}, NodeId{4}, NodeId{5}}));
  std::string crowded = zoned_file("");
  crowded.replace(crowded.find("\"y\""), 3, "\"x\"");
  EXPECT_EQ(staying_keepers(*parse_topology(crowded, "file")),
            (std::vector{NodeId{1}, NodeId{2}, NodeId{4}, NodeId{5}, NodeId{6}}));
  const auto refused = parse_topology(zoned_file("min_in_sync = 3"), "file");
  EXPECT_NE(refused.error().message.find("has 2 copies, but min_in_sync is 3"), std::string::npos);
}

TEST(Zones, AGeneratedFileKeepsCopiesApart) {
  const auto text = generate_toml(
      {.shards = 4, .replicas = 2, .base = "10.0.0.1", .zones = {"x", "y", "z"}, .min_in_sync = 2});
  const Topology topology = *parse_topology(*text, "file");
  EXPECT_EQ(topology.min_in_sync, 2U);
  for (const ShardInfo& shard : topology.shards) {
    const std::vector<NodeId> copies = staying_copies(topology, shard);
    for (const NodeId node : copies) EXPECT_EQ(count_in_zone_of(topology, node, copies), 1U);
  }
  const std::vector<NodeId> keepers = staying_keepers(topology);
  for (const NodeId node : keepers) EXPECT_LE(count_in_zone_of(topology, node, keepers), 2U);
}

}  // namespace
}  // namespace dkv
