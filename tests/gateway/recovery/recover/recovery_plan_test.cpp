#include "gateway/recovery/recover/recovery_plan.hpp"

#include <algorithm>
#include <gtest/gtest.h>

#include "gateway/recovery/recover/loss_account.hpp"
#include "gateway/recovery/recover/surviving_history.hpp"
#include "messages/compat.hpp"
#include "topology/lineage.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {
namespace {

/// Nodes are letters. Every copy starts in sync, with 100 events of epoch 5.
class PlanRecovery : public ::testing::Test {
 protected:
  static NodeId id(char name) { return NodeId{static_cast<std::uint32_t>(name - 'a' + 1)}; }

  /// Each of `shards` lists its nodes, the primary first. They are named s1, s2 and so on.
  void cluster(const std::string& nodes, const std::string& keepers, const std::vector<std::string>& shards) {
    topology_.version = 9;
    topology_.change = 1;
    topology_.name = "test";
    topology_.transactions = topology_.resilience = topology_.format_8 = topology_.format_9 = true;
    topology_.layout = 1;
    for (const char name : nodes) join(name);
    for (const char name : keepers) topology_.keepers.push_back({id(name), 1});
    for (const std::string& members : shards) {
      const std::size_t number = topology_.shards.size() + 1;
      ShardInfo shard{ShardId{static_cast<decltype(ShardId::value)>(number)},
                      "s" + std::to_string(number),
                      1,
                      id(members[0]),
                      {},
                      {}};
      for (const char name : members.substr(1)) shard.replicas.push_back(id(name));
      for (const char name : members) set_folder(shard, id(name), 1);
      shard.in_sync = shard.replicas;
      shard.epoch = Epoch{5};
      topology_.shards.push_back(shard);
    }
    for (std::size_t slot = 0; slot < kSlotCount; ++slot)
      topology_.slots[slot] = topology_.shards[slot % shards.size()].id;
  }

  void join(char name) {
    const std::string host = "10.0.0." + std::to_string(id(name).value) + ":";
    topology_.nodes.push_back({id(name), {name}, host + "1", host + "2", host + "3", host + "4", host + "5"});
  }

  void fall_behind(const std::string& nodes) {
    for (const char name : nodes) std::erase(topology_.shards[0].in_sync, id(name));
  }

  void rebuild(const std::string& keepers) {
    topology_.version += kRestartStep + 1;
    topology_.is_rebuilt = true;
    topology_.keepers.clear();
    for (const char name : keepers) topology_.keepers.push_back({id(name), 1});
    for (ShardInfo& shard : topology_.shards) {
      shard.in_sync.clear();
      shard.folders.clear();
      shard.epoch = Epoch{topology_.version};
    }
  }

  /// Makes the view. A shard is served if its primary runs, and the register trusts its folder.
  void look(const std::string& dead) {
    dead_ = dead;
    view_ = {std::make_shared<const Topology>(topology_), {}};
    for (const NodeInfo& node : view_.topology->nodes) {
      view_.answers.push_back({&node, Error{Errc::unavailable, "no answer"}});
      if (runs(node.id)) view_.answers.back().status = status_of(node);
    }
  }

  bool runs(NodeId node) const { return dead_.find(topology_.find_node(node)->name) == std::string::npos; }

  NodeStatus status_of(const NodeInfo& node) const {
    NodeStatus status{node.name, "0.9.0", topology_.version, 1, true, false, {}, {}};
    for (const Keeper& keeper : topology_.keepers)
      status.keepers.push_back({view_.name_of(keeper.node), runs(keeper.node)});
    status.isolated =
        2 * std::ranges::count(status.keepers, true, &KeeperStatus::reached) < std::ssize(status.keepers);
    for (const ShardInfo& shard : topology_.shards) {
      if (!is_member(shard, node.id)) continue;
      MemberStatus& member = status.members.emplace_back();
      member.shard = shard.id;
      member.shard_name = shard.name;
      member.primary = member.ready = shard.primary == node.id && !shard.folders.empty();
      member.epoch = Epoch{5};
      member.durable = Seq{100};
    }
    return status;
  }

  Result<NodeStatus>& answer(char name) { return view_.answers.at(id(name).value - 1).status; }
  /// Of the node's first shard.
  MemberStatus& copy(char name) { return answer(name)->members.at(0); }

  Result<RecoveryPlan> try_plan(const std::string& lost, bool has_waited = true,
                                const RecoveryPlan* confirmed = nullptr) const {
    RecoveryRequest request{{}, allows_fewer_copies_};
    for (const char name : lost) request.lost.emplace_back(1, name);
    return plan_recovery(view_, request, has_waited, confirmed);
  }

  RecoveryPlan plan(const RecoveryPlan* confirmed = nullptr) const {
    const auto made = try_plan(dead_, true, confirmed);
    if (!made) throw std::runtime_error(made.error().message);
    return *made;
  }

  static std::string letters(const std::vector<NodeId>& nodes) {
    std::string text;
    for (const NodeId node : nodes) text += static_cast<char>('a' + node.value - 1);
    std::ranges::sort(text);
    return text;
  }

  static void expect_forced(const RecoveryPlan& plan, char node, bool is_complete) {
    EXPECT_EQ(plan.primaries[0].action, ShardAction::force);
    EXPECT_EQ(letters({plan.primaries[0].primary}), std::string(1, node));
    EXPECT_EQ(plan.primaries[0].is_complete, is_complete);
  }

  static void expect_blocked(const RecoveryPlan& plan, ShardObstacle obstacle) {
    EXPECT_EQ(plan.primaries[0].action, ShardAction::blocked);
    EXPECT_EQ(plan.primaries[0].obstacle, obstacle);
    EXPECT_FALSE(plan.next_steps.empty());
  }

  void expect_refusal(const std::string& lost, Errc code, const std::string& phrase) const {
    const auto made = try_plan(lost);
    ASSERT_FALSE(made);
    EXPECT_EQ(made.error().code, code);
    EXPECT_NE(made.error().message.find(phrase), std::string::npos) << made.error().message;
  }

  Topology topology_;
  ClusterView view_;
  std::string dead_;
  bool allows_fewer_copies_ = false;
};

TEST_F(PlanRecovery, RefusesWhileANamedNodeAnswers) {
  cluster("abcd", "abc", {"abc"});
  look("c");
  expect_refusal("bc", Errc::bad_request, "b is not lost");
  for (const Errc refusal : {Errc::unauthenticated, Errc::forbidden}) {
    answer('c') = Error{refusal, "no"};
    expect_refusal("c", Errc::bad_request, "refuses these credentials");
  }
}

TEST_F(PlanRecovery, RefusesWhileOtherNodesHearFromANamedNode) {
  cluster("abcd", "abc", {"adb"});
  look("c");
  answer('b')->keepers[2].reached = true;
  expect_refusal("c", Errc::unavailable, "still hear");
  look("d");
  copy('a').replicas = {{"d", true, true, true, {}, 0, 50}};
  expect_refusal("d", Errc::unavailable, "still hear");
  look("a");
  copy('d').ready = true;
  expect_refusal("a", Errc::unavailable, "still hear");
}

TEST_F(PlanRecovery, RefusesWhileAnUnnamedNodeIsSilent) {
  cluster("abcd", "abc", {"abc"});
  look("cd");
  expect_refusal("c", Errc::unavailable, "d does not answer");
}

TEST_F(PlanRecovery, RebuildsNothingWhileSurvivorsDoNotReachEachOther) {
  cluster("abcd", "abc", {"abd"});
  look("bc");
  answer('d')->keepers[0].reached = false;
  expect_refusal("bc", Errc::unavailable, "d does not reach a");
}

TEST_F(PlanRecovery, AnUnknownNameIsAMistakeUnlessANodeWasRemoved) {
  cluster("abc", "abc", {"abc"});
  look("");
  expect_refusal("x", Errc::bad_request, "there is no node \"x\"");
  topology_.removed_nodes = {id('x')};
  look("");
  EXPECT_FALSE(try_plan("x")->changes_anything());
}

TEST_F(PlanRecovery, ForcesNothingThatAFailoverCanDo) {
  cluster("abcd", "abc", {"cab", "abc"});
  look("c");
  const auto early = try_plan("c", false);
  EXPECT_FALSE(early->rebuilds_keepers);
  EXPECT_EQ(early->primaries[0].action, ShardAction::elect);
  EXPECT_EQ(early->primaries[1].action, ShardAction::keep);
  EXPECT_EQ(letters(early->replacements.keepers), "abd");
  EXPECT_EQ(letters(early->replacements.removals), "c");
  EXPECT_EQ(letters(early->replacements.copies.at(ShardId{1})), "abd");
  EXPECT_TRUE(early->next_steps.empty());
  expect_forced(plan(), 'a', true);  // the failover has not come
}

TEST_F(PlanRecovery, ARebuildForcesOnlyTheShardsOfLostNodes) {
  cluster("abcde", "abc", {"bcd", "ade"});
  look("bc");
  const RecoveryPlan made = plan();
  EXPECT_TRUE(made.rebuilds_keepers);
  expect_forced(made, 'd', true);
  EXPECT_EQ(made.primaries[1].action, ShardAction::elect);
  EXPECT_EQ(letters(made.replacements.keepers), "ade");
  EXPECT_EQ(letters(made.replacements.copies.at(ShardId{1})), "ade");
  EXPECT_TRUE(made.replacements.swaps.empty());
}

TEST_F(PlanRecovery, KeepersAndCopiesGoToOtherZones) {
  cluster("abcdefg", "abc", {"ab"});
  for (const char name : std::string("ade")) topology_.nodes[id(name).value - 1].zone = "one";
  topology_.nodes[5].zone = "two";
  topology_.nodes[6].zone = "three";
  look("bc");
  const RecoveryPlan confirmed = plan();
  EXPECT_EQ(letters(confirmed.replacements.keepers), "afg");
  EXPECT_EQ(letters(confirmed.replacements.copies.at(ShardId{1})), "af");
  rebuild("ade");
  look("bc");
  EXPECT_EQ(letters(plan(&confirmed).replacements.keepers), "afg");
}

TEST_F(PlanRecovery, PrefersTheCopyInSyncToALongerStaleOne) {
  cluster("abcd", "abc", {"cab"});
  fall_behind("a");
  look("cd");
  copy('a').durable = Seq{150};
  expect_forced(plan(), 'b', true);
}

TEST_F(PlanRecovery, RemembersWhoWasInSyncAcrossTheRebuild) {
  cluster("abcd", "bcd", {"cab"});
  fall_behind("a");
  look("cd");
  for (const char name : {'a', 'b'}) compat::set_state(copy(name), compat::State::starting);
  const RecoveryPlan confirmed = plan();
  expect_forced(confirmed, 'b', true);
  rebuild("b");
  look("cd");
  copy('a').epoch = Epoch{2};
  copy('a').durable = Seq{150};
  expect_forced(plan(&confirmed), 'b', true);
  expect_blocked(plan(), ShardObstacle::histories);
}

TEST_F(PlanRecovery, TakesTheLongestLogOfOneEpoch) {
  cluster("abcd", "acd", {"cab"});
  rebuild("a");
  look("cd");
  copy('b').durable = Seq{101};
  expect_forced(plan(), 'b', false);
  EXPECT_EQ(plan().primaries[0].last_event, Seq{101});
}

TEST_F(PlanRecovery, NeverChoosesAnEmptyCopy) {
  cluster("abcd", "abc", {"dab"});
  fall_behind("b");
  look("d");
  copy('a').durable = {};
  expect_forced(plan(), 'b', false);
  copy('b').durable = {};
  expect_blocked(plan(), ShardObstacle::empty);
}

TEST_F(PlanRecovery, NeverChoosesAPartialCopy) {
  cluster("abcd", "abc", {"da"});
  fall_behind("a");
  look("d");
  compat::set_state(copy('a'), compat::State::copying);
  expect_blocked(plan(), ShardObstacle::incomplete);
  copy('a').state = "primary_silent";
  copy('a').copied_bytes = 1;
  expect_blocked(plan(), ShardObstacle::incomplete);
  topology_.shards[0].new_copies = {id('a')};
  look("d");
  expect_blocked(plan(), ShardObstacle::incomplete);
}

TEST_F(PlanRecovery, NeverChoosesADamagedCopyOrGivesUpItsWrites) {
  cluster("abcd", "abc", {"dab"});
  look("d");
  copy('a').damage = "a bad page";
  expect_forced(plan(), 'b', true);
  fall_behind("b");
  look("d");
  copy('a').damage = "a bad page";
  copy('b').durable = Seq{90};
  expect_blocked(plan(), ShardObstacle::incomplete);
  compat::set_state(copy('a'), compat::State::damaged);
  copy('a').durable = {};
  expect_blocked(plan(), ShardObstacle::incomplete);
}

TEST_F(PlanRecovery, NeverChoosesBetweenHistories) {
  cluster("abcd", "abc", {"dab"});
  topology_.shards[0].in_sync.clear();
  topology_.shards[0].folders.clear();
  topology_.shards[0].epoch = Epoch{8};
  look("d");
  copy('b').epoch = Epoch{7};
  expect_blocked(plan(), ShardObstacle::histories);
  EXPECT_NE(plan().next_steps[0].text.find("b ends at event 100 of epoch 7"), std::string::npos);
  look("d");
  for (const char name : {'a', 'b'}) compat::set_state(copy(name), compat::State::contradicted);
  expect_blocked(plan(), ShardObstacle::histories);
}

TEST_F(PlanRecovery, WaitsForACopyThatIsOpening) {
  cluster("abcd", "abc", {"dab"});
  fall_behind("b");
  look("d");
  compat::set_state(copy('a'), compat::State::recovering);
  expect_blocked(plan(), ShardObstacle::opening);
}

TEST_F(PlanRecovery, DoesTheRestIfAShardHasNoCopy) {
  cluster("abcde", "abc", {"de", "ad"});
  look("de");
  const RecoveryPlan made = plan();
  expect_blocked(made, ShardObstacle::no_copy);
  EXPECT_EQ(made.next_steps[0].commands,
            (std::vector<std::string>{"shard add-copy s1 b", "promote s1 --to b --force"}));
  EXPECT_EQ(made.replacements.swaps, (std::vector<CopySwap>{{ShardId{2}, id('d'), id('b')}}));
  EXPECT_TRUE(made.replacements.removals.empty());
}

TEST_F(PlanRecovery, DoesTheRestIfNodesAreTooFew) {
  cluster("abcd", "abc", {"abc", "dab"});
  look("bc");
  const RecoveryPlan made = plan();
  EXPECT_EQ(letters(made.replacements.keepers), "a");
  EXPECT_EQ(made.replacements.swaps, (std::vector<CopySwap>{{ShardId{1}, id('b'), id('d')}}));
  EXPECT_TRUE(made.replacements.removals.empty());
  EXPECT_EQ(made.replacements.missing_nodes, 1U);
  ASSERT_EQ(made.next_steps.size(), 1U);
  EXPECT_EQ(made.replacements.shortage, "shard s1 needs 3 copies");

  allows_fewer_copies_ = true;
  EXPECT_EQ(letters(plan().replacements.removals), "bc");
  EXPECT_TRUE(plan().next_steps.empty());
}

TEST_F(PlanRecovery, ALaterRunRestoresThreeKeepers) {
  cluster("ab", "a", {"ab"});
  topology_.is_rebuilt = true;
  topology_.removed_nodes = {id('x'), id('y')};
  look("");
  EXPECT_EQ(try_plan("xy")->replacements.missing_nodes, 1U);
  join('c');
  look("");
  EXPECT_EQ(letters(try_plan("xy")->replacements.keepers), "abc");
  EXPECT_TRUE(try_plan("xy")->next_steps.empty());
}

TEST_F(PlanRecovery, ALostKeeperWithoutASuccessorKeepsItsSeat) {
  cluster("abc", "abc", {"ac"});
  look("c");
  const RecoveryPlan made = plan();
  EXPECT_FALSE(made.changes_seats());
  EXPECT_EQ(made.replacements.swaps, (std::vector<CopySwap>{{ShardId{1}, id('c'), id('b')}}));
  EXPECT_TRUE(made.replacements.removals.empty());
  EXPECT_EQ(made.replacements.missing_nodes, 1U);
}

TEST_F(PlanRecovery, OnlyAKeeperMajorityRulesOutALoss) {
  cluster("abcde", "abc", {"bcd", "ade"});
  look("b");
  EXPECT_EQ(std::ranges::count(plan().primaries, WriteRisk::no, &PrimaryChoice::risk), 2);
  look("bc");
  EXPECT_EQ(std::ranges::count(plan().primaries, WriteRisk::unknown, &PrimaryChoice::risk), 2);
  fall_behind("d");
  look("bc");
  EXPECT_EQ(plan().primaries[0].risk, WriteRisk::yes);
}

TEST_F(PlanRecovery, ReplacementsOfLostNodesGetTheSeatsBack) {
  cluster("abc", "a", {"abc"});
  topology_.is_rebuilt = true;
  look("");
  EXPECT_EQ(letters(try_plan("bc")->replaced), "bc");
  EXPECT_EQ(letters(try_plan("bc")->replacements.keepers), "abc");
  EXPECT_TRUE(try_plan("bc")->replacements.removals.empty());
  expect_refusal("a", Errc::bad_request, "a is not lost");
  answer('b')->topology_version = 3;  // it has its old folder, and has not heard of the rebuild
  expect_refusal("bc", Errc::unavailable, "has not rejoined");
}

TEST_F(PlanRecovery, ARemovedNodeCountsTowardThreeKeepersAlthoughItIsNotNamed) {
  cluster("ab", "a", {"ab"});
  topology_.is_rebuilt = true;
  topology_.removed_nodes = {NodeId{3}};
  look("");
  EXPECT_EQ(try_plan("b")->replacements.missing_nodes, 1U);
}

TEST_F(PlanRecovery, AReplacedKeeperIsKnownByItsSeat) {
  cluster("abcd", "abc", {"acd"});
  topology_.keepers[2].since = 8;
  look("");
  EXPECT_FALSE(try_plan("cd")->changes_anything());
  topology_.keepers[1].since = 8;  // both got their seats when the cluster grew
  look("");
  expect_refusal("c", Errc::bad_request, "c is not lost");
}

TEST_F(PlanRecovery, ALostNodeThatAnswersDuringTheRunStopsIt) {
  cluster("abcd", "abc", {"bcd"});
  look("bc");
  const RecoveryPlan confirmed = plan();
  rebuild("a");
  look("c");
  EXPECT_FALSE(try_plan("bc", true, &confirmed));
}

TEST_F(PlanRecovery, DropsNoCopyWhileANodeIsMissingAnyway) {
  cluster("abc", "abc", {"abc"});
  allows_fewer_copies_ = true;
  look("c");
  EXPECT_FALSE(plan().changes_anything());
  EXPECT_EQ(plan().replacements.missing_nodes, 1U);
}

TEST_F(PlanRecovery, NamesTheWayBackToAllCopiesAndKeepers) {
  cluster("abcd", "abc", {"abc", "dab"});
  allows_fewer_copies_ = true;
  look("bc");
  EXPECT_EQ(plan().later_steps.at(0).commands,
            (std::vector<std::string>{"shard add-copy s1 NAME1 --wait", "shard add-copy s2 NAME1 --wait",
                                      "node keepers a d NAME1"}));
}

TEST_F(PlanRecovery, NamesTheWayBackToFiveKeepers) {
  cluster("abcdefg", "abcde", {"afg"});
  look("bcd");
  EXPECT_TRUE(plan().next_steps.empty());
  EXPECT_EQ(plan().later_steps.at(0).commands, std::vector<std::string>{"node keepers a e f g NAME1"});
}

TEST_F(PlanRecovery, SaysThatWritesStayRefused) {
  cluster("abc", "abc", {"abc"});
  look("bc");
  EXPECT_EQ(plan().next_steps.size(), 1U);
  topology_.min_in_sync = 2;
  look("bc");
  EXPECT_NE(plan().next_steps.at(1).text.find("writes to shard s1 stay refused"), std::string::npos);
}

TEST_F(PlanRecovery, FinishesARemovalThatWasUnderWay) {
  cluster("abcde", "abc", {"abcd"});
  topology_.leaving = {id('b')};
  look("d");
  const RecoveryPlan made = plan();
  EXPECT_EQ(letters(made.replacements.keepers), "ace");
  EXPECT_EQ(letters(made.replacements.copies.at(ShardId{1})), "ace");
  EXPECT_EQ(letters(made.replacements.removals), "bd");
  EXPECT_TRUE(made.next_steps.empty() && made.later_steps.empty());
}

TEST_F(PlanRecovery, ANodeThatIsBeingRemovedCountsForNothing) {
  cluster("abcd", "abc", {"abcd", "ac"});
  topology_.leaving = {id('b')};
  look("d");
  EXPECT_EQ(plan().replacements.shortage, "shard s1 needs 3 copies");
  allows_fewer_copies_ = true;
  EXPECT_EQ(plan().replacements.missing_nodes, 1U) << "for the seat of b";
  EXPECT_FALSE(plan().changes_anything());
}

TEST_F(PlanRecovery, AMoveReplacesItsLostSource) {
  cluster("abcdef", "abc", {"abde", "ad"});
  topology_.shards[0].stand_ins = {{id('e'), id('d'), true}};
  topology_.shards[1].primary = id('d');  // it has no other copy, so d cannot be removed
  topology_.shards[1].replicas = topology_.shards[1].in_sync = {};
  topology_.nodes[0].zone = topology_.nodes[4].zone = "one";  // f would be a better place
  look("d");
  EXPECT_EQ(letters(plan().replacements.copies.at(ShardId{1})), "abe");
}

TEST_F(PlanRecovery, AMoveEndsIfItsShardNeedsBothNodes) {
  cluster("abcd", "abd", {"abcd"});
  topology_.shards[0].stand_ins = {{id('d'), id('a'), true}};
  look("c");
  for (const bool allows_fewer_copies : {false, true}) {
    allows_fewer_copies_ = allows_fewer_copies;
    EXPECT_EQ(plan().replacements.swaps, (std::vector<CopySwap>{{ShardId{1}, id('c'), id('a')}}));
    EXPECT_TRUE(plan().next_steps.empty());
  }
}

TEST_F(PlanRecovery, IsNotSettledWhileACopyCatchesUp) {
  cluster("abc", "abc", {"abc"});
  topology_.removed_nodes = {id('x')};
  look("");
  EXPECT_TRUE(try_plan("x")->is_settled());
  fall_behind("c");
  look("");
  EXPECT_FALSE(try_plan("x")->is_settled());
}

TEST_F(PlanRecovery, AFullDiskGetsNoCopy) {
  cluster("abcd", "abc", {"abd"});
  look("d");
  answer('c')->health = NodeHealth{1U << 30, 1U << 20};
  const RecoveryPlan made = plan();
  EXPECT_FALSE(made.changes_anything());
  EXPECT_NE(made.next_steps.at(0).text.find("c has too little free space"), std::string::npos);
}

TEST_F(PlanRecovery, StopsIfTheCopyInSyncTurnsOutToBeEmptyOrShorter) {
  cluster("abcd", "acd", {"cab"});
  fall_behind("b");
  look("cd");
  const RecoveryPlan confirmed = plan();
  rebuild("a");
  look("cd");
  copy('b').durable = Seq{40};
  EXPECT_TRUE(check_no_greater_loss(plan(&confirmed), confirmed));
  for (const Seq end : {Seq{}, Seq{60}}) {
    copy('a').durable = end;
    EXPECT_FALSE(check_no_greater_loss(plan(&confirmed), confirmed));
  }
}

TEST_F(PlanRecovery, StopsIfAStaleCopyIsShorterThanShown) {
  cluster("abcd", "abc", {"dab"});
  fall_behind("ab");
  look("d");
  copy('b').durable = Seq{90};
  const RecoveryPlan confirmed = plan();
  EXPECT_TRUE(check_no_greater_loss(plan(&confirmed), confirmed));
  copy('a').durable = {};
  EXPECT_FALSE(check_no_greater_loss(plan(&confirmed), confirmed));
}

TEST_F(PlanRecovery, StopsIfTheKeepersNeedARebuildThatWasNotShown) {
  cluster("abcd", "abc", {"abc"});
  look("c");
  const RecoveryPlan confirmed = plan();
  for (const char name : {'a', 'b', 'd'}) {  // b has restarted with an empty folder
    answer(name)->keepers[1].reached = false;
    answer(name)->isolated = true;
  }
  EXPECT_FALSE(try_plan("c", false, &confirmed));
  EXPECT_EQ(plan().voteless_keepers, std::vector<std::string>{"b"});
  EXPECT_FALSE(check_no_greater_loss(plan(&confirmed), confirmed));
}

TEST_F(PlanRecovery, ALaterRunNeverSaysThatNothingIsLost) {
  cluster("abcd", "abc", {"ad", "bc"});
  ShardInfo& forced = topology_.shards[0];
  forced.cut = forced.epoch;
  forced.in_sync.clear();
  forced.folders.resize(1);
  const auto expect_unknown = [&](const std::string& lost) {
    const RecoveryPlan later = try_plan(lost).value();
    const LossAccount account = account_of_recovery(later, later);
    EXPECT_EQ(account.shards[0].risk, WriteRisk::unknown);
    EXPECT_EQ(account.shards[1].risk, WriteRisk::no);
    EXPECT_EQ(account.settings, WriteRisk::no) << "the keepers were not rebuilt";
  };
  look("d");
  expect_unknown("d");
  forced.replicas.clear();  // the earlier run has removed the copy, and then the node
  look("d");
  expect_unknown("d");
  topology_.nodes.pop_back();
  topology_.removed_nodes = {id('d')};
  look("");
  expect_unknown("d");
}

TEST_F(PlanRecovery, ARecoveryFromBeforeTheLossDoesNotCount) {
  cluster("abcd", "abc", {"abc", "ab"});
  topology_.is_rebuilt = true;
  for (ShardInfo& shard : topology_.shards) shard.cut = Epoch{4};
  look("c");
  const LossAccount account = account_of_recovery(plan(), plan());
  EXPECT_EQ(account.writes, WriteRisk::no);
  EXPECT_EQ(account.settings, WriteRisk::no);
}

TEST_F(PlanRecovery, TheCutOfAShardWithoutTheLostNodeIsOnlyMentioned) {
  cluster("abcde", "abc", {"ab", "cd"});
  topology_.shards[0].cut = Epoch{4};
  look("d");
  const LossAccount account = account_of_recovery(plan(), plan());
  EXPECT_EQ(account.writes, WriteRisk::no);
  const std::string text = steps_for_losses(account).at(0).text;
  EXPECT_NE(text.find("has forced shard s1"), std::string::npos) << text;
}

TEST_F(PlanRecovery, TheAccountNamesWhereAStaleCopyEnded) {
  cluster("abcd", "abc", {"da"});
  fall_behind("a");
  look("d");
  const std::string text = steps_for_losses(account_of_recovery(plan(), plan())).at(0).text;
  EXPECT_NE(text.find("shard s1 (after event 100) was in sync"), std::string::npos) << text;
}

TEST_F(PlanRecovery, OnlyWritesBeyondTheSurvivingCopyAreLost) {
  cluster("a", "a", {"a"});
  ShardInfo& shard = topology_.shards[0];
  shard.gained = Epoch{5};
  shard.cut = shard.epoch = Epoch{500};
  EpochList epochs;
  epochs.add({Epoch{2}, 1, {}});
  epochs.add({Epoch{5}, 2, {Epoch{2}, Seq{10}}});
  epochs.add({Epoch{500}, 3, {Epoch{5}, Seq{100}}, true});
  const auto history_with = [&](const EpochList& list) {
    return SurvivingHistory(std::make_shared<const Topology>(topology_), {{shard.id, list}});
  };
  const SurvivingHistory history = history_with(epochs);
  EXPECT_TRUE(history.unsure_shards().empty());
  EXPECT_FALSE(history.lacks("key", {Epoch{2}, Seq{900}})) << "it has migrated here";
  EXPECT_FALSE(history.lacks("key", {Epoch{5}, Seq{100}}));
  EXPECT_TRUE(history.lacks("key", {Epoch{5}, Seq{101}}));
  EXPECT_TRUE(history.lacks("key", {Epoch{7}, Seq{120}}));
  EXPECT_FALSE(history.lacks("key", {Epoch{500}, Seq{102}}));
  EXPECT_FALSE(history.is_newer("key", {Epoch{5}, Seq{90}}, {Epoch{5}, Seq{101}}));
  EXPECT_TRUE(history.is_newer("key", {Epoch{500}, Seq{102}}, {Epoch{900}, Seq{101}}));

  const auto expect_unsure = [](const SurvivingHistory& unsure) {
    EXPECT_EQ(unsure.unsure_shards(), std::vector<std::string>{"s1"});
    EXPECT_TRUE(unsure.lacks("key", {Epoch{5}, Seq{100}}));
  };
  expect_unsure(history_with({}));
  for (const Epoch gained : {Epoch{7}, Epoch{501}}) {  // in the lost part, and after the recovery
    shard.gained = gained;
    expect_unsure(history_with(epochs));
  }
}

}  // namespace
}  // namespace dkv
