#include "topology/plan/heal_plan.hpp"

#include <gtest/gtest.h>
#include <random>

#include "tests/topology/healing.hpp"

namespace dkv {
namespace {

TEST_F(Healing, WaitsTenMinutesAndFillsOneCopyAtATime) {
  kill(id('c'));
  age_ -= std::chrono::seconds(1);
  EXPECT_EQ(heal(), "waiting: ");
  EXPECT_EQ(plan().tasks[0].due_ms, 1000U);
  age_ += std::chrono::seconds(1);
  EXPECT_EQ(heal(), "shard s gets a stand-in on d for its copy on c");
  EXPECT_EQ(heal(), "waiting: its primary is filling another copy");
  lead(now_.shards[1].id, id('b'));
  now_.drained = {id('a'), id('e'), id('f')};
  EXPECT_EQ(heal(id('b')), "waiting: d is receiving another copy");
  EXPECT_TRUE(*decode_topology(encode(now_)) == now_);
}

TEST_F(Healing, KeepsCopiesAndKeepersInDifferentZones) {
  set_zones("xyzxyz");
  kill(id('c'));
  EXPECT_EQ(heal(), "shard s gets a stand-in on f for its copy on c");
  sees_keepers_ = true;
  set_zones("xyzxyy");
  EXPECT_EQ(heal(), "blocked: every spare node would put more keepers into one zone");
  set_zones("xyzxyz");
  EXPECT_EQ(heal(id('b')), "");
  EXPECT_EQ(heal(), "f becomes a keeper in place of c");
}

TEST_F(Healing, SaysWhyNoNodeCanTakeACopy) {
  kill(id('c'));
  nodes_[id('d')].free_bytes = 349;
  nodes_[id('e')].fitness = Fitness::sick;
  EXPECT_EQ(step({Action::drain_node, "", "f"}), "node f is drained");
  EXPECT_EQ(heal(), "blocked: no node can take a copy: d has too little free space, e is sick, f is drained");
  nodes_[id('d')].free_bytes = 350;
  EXPECT_EQ(heal(), "shard s gets a stand-in on d for its copy on c");
  nodes_[id('d')].free_bytes = 99;
  EXPECT_EQ(heal(), "shard s drops its copy on d");
}

TEST_F(Healing, WaitsForAMigrationButNotForever) {
  step({Action::weigh_shard, "s", "", {}, 2});
  kill(id('c'));
  EXPECT_EQ(heal(), "waiting: slots are moving");
  age_ = std::chrono::hours(1);
  EXPECT_FALSE(plan().changes.empty());
}

TEST_F(Healing, LeavesOutVolatileShardsAndCanBeTurnedOff) {
  kill(id('c'));
  now_.shards[0].store = StoreKind::memory;
  EXPECT_EQ(plan().tasks.size(), 1U);
  EXPECT_EQ(step({Action::set_healing, "", "", {}, 999}),
            "refused: the duration must be 1 second to 30 days");
  EXPECT_EQ(step({Action::set_healing, "", ""}), "healing is turned off");
  EXPECT_EQ(heal(), "stopped: healing is off");
}

TEST_F(Healing, AStandInDoesNotRaiseTheNumberOfCopies) {
  for (const char* shard : {"s", "t"}) step({Action::remove_copy, shard, "b"});
  kill(id('c'));
  heal_all();
  EXPECT_EQ(now_.shards[0].replicas.size(), 2U);
  EXPECT_EQ(copies_for_write(now_, now_.shards[0]), 1U);
  step({Action::add_shard, "u", ""});
  EXPECT_EQ(now_.shards[2].replicas.size(), 1U);
}

TEST_F(Healing, AStandInThatIsNoLongerNeededCoversTheNextLoss) {
  kill(id('c'));
  heal_all();
  start(id('c'));
  kill(id('b'));
  catch_up();
  EXPECT_EQ(heal(), "shard s gets a stand-in on d for its copy on b");
  EXPECT_EQ(copies_in_sync(now_.shards[0]), 3U);
}

TEST_F(Healing, AShardWithAllItsCopiesIsNotReportedAsStopped) {
  kill(id('c'));
  heal_all();
  start(id('c'));
  catch_up();
  step({Action::set_healing, "", ""});
  EXPECT_EQ(heal(), "retiring: it stays while healing is off");
}

TEST_F(Healing, TheSeatOfARemovedKeeperAvoidsASickNode) {
  nodes_[id('d')].fitness = Fitness::sick;
  finish({Action::remove_node, "", "c"});
  EXPECT_TRUE(is_keeper(now_, id('e')));
}

TEST_F(Healing, CommandsMakeAStandInPermanent) {
  kill(id('c'));
  heal_all();
  EXPECT_EQ(step({Action::add_copy, "t", "e"}), "shard t keeps its copy on e");
  step({Action::remove_copy, "t", "c"});
  EXPECT_EQ(step({Action::remove_node, "", "c"}),
            "node c is marked for removal; shard s keeps its copy on d");
  EXPECT_EQ(step({Action::remove_node, "", "c"}), "shard s drops its copy on c");
  sees_keepers_ = true;
  heal_all();
  EXPECT_EQ(now_.find_node("c"), nullptr);
  for (const ShardInfo& shard : now_.shards) EXPECT_EQ(wanted_copies(shard), 3U);
}

TEST_F(Healing, TheNodeOfAStandInCanBeRemoved) {
  kill(id('c'));
  heal_all();
  EXPECT_EQ(step({Action::remove_node, "", "d"}), "node d is marked for removal; shard s gets a copy on f");
  EXPECT_EQ(step({Action::remove_node, "", "d"}), "shard s is catching up on f");
  catch_up();
  EXPECT_EQ(step({Action::remove_node, "", "d"}), "shard s drops its copy on d");
  EXPECT_TRUE(is_stand_in(now_.shards[0], id('f')));
}

TEST_F(Healing, APrimaryGoesHomeUnlessAnOperatorKeepsIt) {
  for (const std::size_t i : {0U, 1U}) lead(now_.shards[i].id, id('b'));
  EXPECT_EQ(step({Action::set_homes, "s", "c"}), "refused: c is no longer the primary of shard s");
  step({Action::set_homes, "t", "b"});
  age_ = std::chrono::minutes(4);
  EXPECT_EQ(heal(id('b')), "waiting: ");
  age_ = std::chrono::minutes(5);
  EXPECT_EQ(heal(id('b')), "handover to a");
  EXPECT_EQ(heal(id('b')), "");
  EXPECT_FALSE(now_.is_changed());
}

TEST_F(Healing, ARebalanceLeavesADrainedNodeItsHomes) {
  step({Action::drain_node, "", "a"});
  heal_all();
  step({Action::set_homes, "", ""});
  step({Action::undrain_node, "", "a"});
  heal_all();
  for (const ShardInfo& shard : now_.shards) EXPECT_EQ(shard.primary, id('a'));
}

TEST_F(Healing, AStandInIsRemovedOnlyIfItStaysAway) {
  kill(id('c'));
  heal_all();
  EXPECT_TRUE(step({Action::remove_copy, "s", "d"}).starts_with("refused: d stands in for c"));
  step({Action::drain_node, "", "d"});
  step({Action::remove_copy, "s", "d"});
  heal_all();
  EXPECT_FALSE(is_member(now_.shards[0], id('d')));
  EXPECT_TRUE(has_all_copies(now_.shards[0]));
}

TEST_F(Healing, ARefusedShardPointsToDrainedNodes) {
  for (const NodeInfo& node : now_.nodes) now_.drained.push_back(node.id);
  EXPECT_NE(step({Action::add_shard, "u", ""}).find("undrain"), std::string::npos);
}

TEST_F(Healing, ARebalanceReportsACancelledMove) {
  const rpc::Control command{Action::rebalance_copies, "", ""};
  step(command);
  CommandProgress progress;
  ASSERT_TRUE(progress.observe(now_, command));
  kill(now_.shards[0].stand_ins.at(0).node);
  heal_all();
  const auto observed = progress.observe(now_, command);
  ASSERT_FALSE(observed);
  EXPECT_TRUE(observed.error().message.starts_with("a move was cancelled"));
}

TEST_F(Healing, ADrainedNodeGetsNothing) {
  step({Action::drain_node, "", "a"});
  EXPECT_EQ(step({Action::drain_node, "", "a"}), "shard t is waiting for a new primary");
  EXPECT_EQ(heal(), "handover to b");
  EXPECT_EQ(heal(), "handover to c");
  EXPECT_EQ(step({Action::drain_node, "", "a"}), "");
  step({Action::drain_node, "", "b"});
  EXPECT_TRUE(step({Action::drain_node, "", "c"}).starts_with("refused: no other node may lead shard t"));
  step({Action::drain_node, "", "d"});
  EXPECT_TRUE(step({Action::add_copy, "s", "d"}).starts_with("refused: node d is drained"));
  EXPECT_TRUE(step({Action::add_shard, "u", ""}).ends_with("its nodes are e, f, c"));
}

TEST_F(Healing, NewCopiesAvoidAFullNode) {
  nodes_[id('d')].is_full = true;
  EXPECT_TRUE(step({Action::remove_node, "", "c"}).ends_with("on e; shard t gets a copy on f"));
  EXPECT_TRUE(step({Action::add_shard, "u", ""}).ends_with("its nodes are e, f, a"));
}

TEST_F(Healing, RebalancingGivesEachNodeItsShareAndKeepsZonesApart) {
  set_zones("xyzxyz");
  step({Action::set_healing, "", ""});
  const rpc::Control rebalance{Action::rebalance_copies, "", ""};
  for (const char* move : {"b to e", "c to f", "a to d"}) {
    EXPECT_EQ(step(rebalance), std::string("the copy of shard s moves from ") + move);
    heal_all();
  }
  EXPECT_EQ(step(rebalance), "");
  for (const auto& [node, copies] : copies_by_node(now_)) EXPECT_EQ(copies, 1U);
}

TEST_F(Healing, RebalancingFailsWhenAMoveIsCancelled) {
  const rpc::Control rebalance{Action::rebalance_copies, "", ""};
  CommandProgress progress;
  step(rebalance);
  EXPECT_TRUE(progress.observe(now_, rebalance));
  kill(id('d'));
  EXPECT_EQ(heal(), "shard s drops its copy on d");
  EXPECT_FALSE(progress.observe(now_, rebalance));
}

TEST_F(Healing, AStandInPrefersTheLargerDisk) {
  nodes_[id('e')] = {1, 4 * kDiskBytes, 4 * kDiskBytes};
  kill(id('c'));
  EXPECT_EQ(heal(), "shard s gets a stand-in on e for its copy on c");
}

TEST_F(Healing, AStandInMovesBeforeItsDiskFills) {
  kill(id('c'));
  heal_all();
  nodes_[id('d')].free_bytes = 200;
  EXPECT_TRUE(plan().changes.empty());
  nodes_[id('d')].free_bytes = 199;
  EXPECT_EQ(heal(), "shard s gets a stand-in on f for its copy on c, because d is short of space");
  EXPECT_TRUE(*decode_topology(encode(now_)) == now_);
  EXPECT_TRUE(plan().changes.empty()) << "d stays until f is in sync";
  EXPECT_TRUE(has_all_copies(now_.shards[0]));
  EXPECT_EQ(wanted_copies(now_.shards[0]), 3U);
  catch_up();
  EXPECT_EQ(heal(), "shard s drops its copy on d, which is short of space");
  nodes_[id('d')].free_bytes += 100;
  heal_all();
  EXPECT_EQ(members(0), "abcF");
}

TEST_F(Healing, AStandInStaysIfItsSuccessorDies) {
  kill(id('c'));
  heal_all();
  nodes_[id('d')].free_bytes = 199;
  heal();
  kill(id('f'));
  EXPECT_EQ(heal(), "shard s drops its copy on f");
  EXPECT_EQ(members(0), "abcD");
}

TEST_F(Healing, TwoStandInsForOneCopyNeedFormatNine) {
  kill(id('c'));
  heal_all();
  nodes_[id('d')].free_bytes = 199;
  const TopologyChange move = plan().changes.at(0).change;
  now_.shards[0] = move.shards[0].next;
  EXPECT_TRUE(check(now_));
  now_.format_9 = false;
  EXPECT_FALSE(check(now_));
}

TEST_F(Healing, AStandInGoesWithoutASuccessorOnlyToKeepADiskFromFilling) {
  now_.drained = {id('e'), id('f')};
  kill(id('c'));
  heal_all();
  lead(now_.shards[0].id, id('d'));
  nodes_[id('d')].free_bytes = 50;
  age_ = {};
  EXPECT_EQ(heal(), "covered: its disk is filling up, and no other node can take the stand-in");
  nodes_[id('d')].free_bytes = 49;
  step({Action::pause_healing, "", "", {}, 60'000});
  EXPECT_EQ(heal(id('d')), "covered: ");
  step({Action::pause_healing, "", ""});
  EXPECT_EQ(heal(id('d')), "handover to a");
  EXPECT_EQ(heal(), "shard s drops its copy on d, which is short of space");
  nodes_[id('d')].copy_bytes["s"] = 100;  // its report is from before that
  EXPECT_TRUE(plan().changes.empty());
  EXPECT_EQ(members(1), "abcD");
}

TEST_F(Healing, AStandInStaysBesideItsSuccessorWhileBothAreNeeded) {
  kill(id('c'));
  heal_all();
  nodes_[id('d')].free_bytes = 199;
  heal();
  catch_up();
  lead(now_.shards[0].id, id('f'));
  now_.drained = {id('e')};
  for (const char name : {'a', 'b'}) kill(id(name));
  const HealPlan next = plan(id('f'));
  EXPECT_TRUE(next.changes.empty());
  EXPECT_EQ(std::ranges::count(next.tasks, "it stays while another copy is out of sync", &HealTask::reason),
            1);
}

TEST_F(Healing, AFullStandInThatLeadsHandsOverToAnotherStandIn) {
  now_.shards.pop_back();
  now_.slots.fill(now_.shards[0].id);
  for (const char name : {'c', 'b'}) {
    kill(id(name));
    heal_all();
  }
  lead(now_.shards[0].id, id('d'));
  kill(id('a'));
  heal_all();
  nodes_[id('d')].free_bytes = 49;
  EXPECT_EQ(heal(id('d')), "handover to e");
  EXPECT_EQ(heal(id('e')), "shard s drops its copy on d, which is short of space");
}

TEST_F(Healing, ALastCopyIsHealedDuringAnOutage) {
  step({Action::remove_copy, "s", "b"});
  step({Action::add_copy, "t", "e"});
  step({Action::add_copy, "t", "f"});
  catch_up();
  for (const char name : {'c', 'e', 'f'}) kill(id(name));
  EXPECT_EQ(heal(), "shard s gets a stand-in on d for its copy on c");
  EXPECT_EQ(heal(), "blocked: more than a third of the nodes do not answer");
}

TEST_F(Healing, ReplacingADeadNodeRestoresItsZone) {
  set_zones("xyzxyz");
  kill(id('c'));
  kill(id('f'));
  heal_all();
  start(id('f'));
  const rpc::Control removal{Action::remove_node, "", "c"};
  EXPECT_EQ(step(removal),
            "node c is marked for removal; shard s gets a copy on f; shard t gets a copy on f");
  EXPECT_EQ(step(removal), "shard s is catching up on f; shard t is catching up on f");
  EXPECT_TRUE(plan().changes.empty()) << "the stand-ins stay meanwhile";
  kill(id('d'));
  age_ -= std::chrono::seconds(1);
  EXPECT_TRUE(plan().changes.empty()) << "also one that restarts";
  finish(removal);
  EXPECT_EQ(members(0) + " " + members(1), "abf abf");
}

TEST_F(Healing, ADeadStandInDoesNotBecomePermanent) {
  kill(id('c'));
  heal_all();
  kill(id('d'));
  finish({Action::remove_node, "", "c"});
  EXPECT_EQ(members(0) + " " + members(1), "abf abe");
}

TEST_F(Healing, AReplacedStandInThatLeadsHandsOverAndGoes) {
  set_zones("xyzxyz");
  kill(id('f'));
  lead(now_.shards[0].id, id('c'));
  step({Action::set_homes, "s", "c"});
  lead(now_.shards[0].id, id('a'));
  kill(id('c'));
  heal_all();
  lead(now_.shards[0].id, id('d'));
  start(id('f'));
  finish({Action::remove_node, "", "c"});
  heal_all();
  EXPECT_FALSE(is_member(now_.shards[0], id('d')));
  EXPECT_EQ(members(0).size(), 3U);
}

TEST_F(Healing, MovingAHealedCopyByHandLeavesThreeCopies) {
  kill(id('c'));
  heal_all();
  for (const char* shard : {"s", "t"}) step({Action::add_copy, shard, "f"});
  step({Action::remove_copy, "s", "c"});
  EXPECT_EQ(members(0), "abDf") << "the stand-in covers the copy that is still filling";
  catch_up();
  step({Action::remove_copy, "t", "c"});
  EXPECT_EQ(members(1), "abf");
  step({Action::add_shard, "u", ""});
  EXPECT_EQ(members(2).size(), 3U);
  heal_all();
  EXPECT_EQ(members(0), "abf");
}

TEST_F(Healing, RemovingOnlyTheDeadCopyLeavesThreeCopies) {
  kill(id('c'));
  heal_all();
  step({Action::remove_copy, "s", "c"});
  EXPECT_EQ(members(0), "abd");
}

TEST_F(Healing, CommandsRefuseACopyThatDoesNotFit) {
  for (const char name : {'e', 'f'}) now_.drained.push_back(id(name));
  nodes_[id('d')].free_bytes = 299;  // enough for one of the two
  EXPECT_EQ(step({Action::remove_node, "", "c"}),
            "refused: no other reachable node can take a copy of shard t (d has too little free space, e is "
            "drained, f is drained): add one, or use --fewer-copies");
  EXPECT_TRUE(
      step({Action::rebalance_copies, "", ""}).starts_with("refused: node d has too little free space"));
  for (const char name : {'a', 'b'}) nodes_[id(name)].free_bytes = 150;
  EXPECT_TRUE(step({Action::add_shard, "u", ""}).starts_with("refused: too few nodes"));
}

TEST_F(Healing, SlotsThatAreMigratingCountAsPromised) {
  step({Action::weigh_shard, "s", "", {}, 3});
  const NodeSurvey nodes = survey();
  const Capacity capacity(now_, nodes);
  EXPECT_EQ(capacity.bytes_of(now_.shards[0].id), 150U);
  EXPECT_EQ(capacity.unpromised_bytes(id('a')), kDiskBytes - 50);
}

TEST_F(Healing, RebalancingSeparatesCopiesThatShareAZone) {
  set_zones("xyyxyz");
  const rpc::Control rebalance{Action::rebalance_copies, "", ""};
  CommandProgress progress;
  for (const char* shard : {"s", "t"}) {
    EXPECT_TRUE(step(rebalance).ends_with(" to f")) << shard;
    heal_all();
    EXPECT_TRUE(progress.observe(now_, rebalance));
  }
}

TEST_F(Healing, InvalidPairsAndHomesAreRefused) {
  for (const StandIn pair :
       {StandIn{id('d'), id('c')}, StandIn{id('c'), id('d')}, StandIn{id('c'), id('c')}}) {
    now_.shards[0].stand_ins = {pair};
    EXPECT_FALSE(decode_topology(encode(now_)));
  }
  now_.shards[0].stand_ins.clear();
  now_.shards[0].home = id('d');
  EXPECT_FALSE(decode_topology(encode(now_)));
}

TEST_F(Healing, AnyFaultsCostNoCurrentCopyAndLeaveThePlacementAsItWas) {
  std::mt19937 random(1);
  for (int event = 1; event <= 2000; ++event) {
    const NodeId node = now_.nodes[random() % now_.nodes.size()].id;
    const std::vector<ShardInfo> before = now_.shards;
    const auto kind = random() % 8;
    if (kind == 0 && std::ranges::count(before, node, &ShardInfo::primary) == 0) kill(node);
    if (kind == 1) start(node);
    if (kind == 2) catch_up();
    if (kind == 3 && contains(before[0].in_sync, node)) lead(before[0].id, node);
    if (kind >= 4) heal(before[kind % 2].primary);
    for (std::size_t i = 0; i < before.size(); ++i) {
      const ShardInfo& shard = now_.shards[i];
      ASSERT_EQ(wanted_copies(shard), 3U) << event;
      ASSERT_TRUE(kind < 4 || copies_in_sync(shard) >= std::min<std::size_t>(copies_in_sync(before[i]), 3))
          << event;
    }
    if (event % 100 != 0) continue;
    for (const NodeInfo& one : now_.nodes) start(one.id);
    heal_all();
    ASSERT_TRUE(copies_by_node(now_) == (CopyCounts{{id('a'), 2}, {id('b'), 2}, {id('c'), 2}})) << event;
    ASSERT_EQ(now_.shards[0].primary, id('a')) << event;
  }
}

}  // namespace
}  // namespace dkv
