#include "gateway/diagnosis/diagnosis.hpp"

#include <gtest/gtest.h>

#include "gateway/diagnosis/heal_findings.hpp"
#include "gateway/diagnosis/node_findings.hpp"
#include "gateway/diagnosis/primary_spread.hpp"
#include "gateway/diagnosis/tolerance.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {
namespace {

/// Five keepers, a to e. Shards s1 and s2 have their primary on a, and replicas on b and c.
class Diagnose : public ::testing::Test {
 protected:
  Diagnose() {
    topology_.transactions = topology_.resilience = topology_.format_8 = true;
    for (const char name : std::string("abcde")) {
      topology_.nodes.push_back(
          {id(name), {name}, "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4", "127.0.0.1:5"});
      topology_.keepers.push_back({id(name), 1});
    }
    const std::vector<NodeId> replicas{id('b'), id('c')};
    topology_.shards = {{ShardId{1}, "s1", 1, id('a'), replicas, replicas},
                        {ShardId{2}, "s2", 1, id('a'), replicas, replicas}};
    for (std::size_t slot = 0; slot < kSlotCount; ++slot)
      topology_.slots[slot] = topology_.shards[slot % 2].id;
  }

  static NodeId id(char name) { return NodeId{static_cast<std::uint32_t>(name - 'a' + 1)}; }

  /// Makes the view. The copies on dead and on lagging nodes are out of sync.
  void look(const std::string& dead, const std::string& lagging = "") {
    for (ShardInfo& shard : topology_.shards) {
      for (const char name : dead + lagging) std::erase(shard.in_sync, id(name));
    }
    view_ = {std::make_shared<const Topology>(topology_), {}};
    for (const NodeInfo& info : view_.topology->nodes) {
      view_.answers.push_back({&info, Error{Errc::unavailable, "no answer"}});
      if (dead.find(info.name) == std::string::npos) view_.answers.back().status = status_of(info, dead);
    }
  }

  NodeStatus status_of(const NodeInfo& info, const std::string& dead) const {
    NodeStatus status{info.name, "0.4.0", topology_.version, 0, true, false, {}, {}};
    status.disk = DiskHealth{};
    status.healing = HealStatus{};
    status.health = NodeHealth{};
    for (const Keeper& keeper : topology_.keepers) {
      const std::string& name = view_.name_of(keeper.node);
      status.keepers.push_back({name, dead.find(name) == std::string::npos});
    }
    for (const ShardInfo& shard : topology_.shards) {
      if (is_member(shard, info.id)) status.members.push_back(copy_of(shard, info.id));
    }
    return status;
  }

  MemberStatus copy_of(const ShardInfo& shard, NodeId holder) const {
    MemberStatus copy;
    copy.shard = shard.id;
    copy.shard_name = shard.name;
    copy.primary = holder == shard.primary;
    copy.ready = has_current_copy(shard, holder);
    if (!copy.primary) return copy;
    if (shard.in_sync.empty()) compat::set_state(copy, compat::State::too_few_copies);
    for (const NodeId replica : shard.replicas)
      copy.replicas.push_back({view_.name_of(replica), contains(shard.in_sync, replica), false, true, {}});
    return copy;
  }

  NodeStatus& node(char name) { return *view_.answers.at(id(name).value - 1).status; }
  void judge(char reporter, char suspect, Ailment ailment) {
    node(reporter).health->verdicts.push_back({id(suspect), ailment, 80});
  }

  static void expect_words(const std::string& text, const std::vector<std::string>& phrases) {
    for (const std::string& phrase : phrases)
      EXPECT_NE(text.find(phrase), std::string::npos) << phrase << "\n" << text;
  }

  void expect_one_problem(const std::vector<std::string>& phrases) const {
    const auto problems = diagnose(view_, 0).problems;
    ASSERT_EQ(problems.size(), 1U) << list(problems);
    expect_words(problems.front(), phrases);
  }

  /// In `status` and in the metrics.
  void expect_tolerance(std::size_t writes, std::size_t data) {
    for (const Tolerance found :
         {tolerance_of(view_, topology_.shards[0]), tolerance_of(topology_, node('a'), node('a').members[0])})
      EXPECT_EQ(std::pair(found.writes, found.data), std::pair(writes, data));
  }

  Topology topology_;
  ClusterView view_;
};

TEST_F(Diagnose, ADeadNodeAndItsFillingStandInAreOneProblem) {
  topology_.shards[0].replicas.push_back(id('d'));
  topology_.shards[0].stand_ins = {{id('d'), id('c')}};
  look("c");
  node('a').healing->tasks = {{HealSubject::copy, HealState::working, "s1", "c", "d"},
                              {HealSubject::copy, HealState::blocked, "s2", "c", "", 0, "no room"}};
  node('a').members[0].usage.keys = 90;
  node('d').members[0].copied_records = 30;
  judge('a', 'c', Ailment::bad_link);
  expect_one_problem({"c is unreachable", "(replica of shards s1 and s2)", "It is a keeper: 4 of 5 remain",
                      "stand-in on d is filling for shard s1 (30 of about 90 records)",
                      "Shard s2 cannot heal: no room"});
}

TEST_F(Diagnose, WhatPrimariesSayOfASickReplicaIsPartOfItsProblem) {
  look("", "c");
  for (MemberStatus& primary : node('a').members) primary.problem = "node c has been slow or silent";
  judge('a', 'c', Ailment::slow);
  judge('c', 'c', Ailment::slow_disk);
  expect_one_problem({"node c has a slow disk", "has been slow or silent", "replica of shards s1 and s2"});
  Diagnosis diagnosis = diagnose(view_, 0);
  add_ailment(diagnosis, "c", Ailment::slow_disk, "measured.");
  ASSERT_EQ(diagnosis.problems.size(), 1U);
  EXPECT_TRUE(diagnosis.problems[0].starts_with("measured. Node c has been")) << diagnosis.problems[0];
  node('a').members[0].problem = "cannot commit; node c has been slow or silent";
  expect_words(list(diagnose(view_, 0).problems), {"a, primary of shard s1: cannot commit"});
}

TEST_F(Diagnose, BadLinksAreBlamedOnTheirCommonEnd) {
  look("");
  judge('a', 'b', Ailment::bad_link);
  judge('b', 'a', Ailment::bad_link);
  expect_one_problem({"node b has a bad link to a"});
  judge('c', 'a', Ailment::bad_link);
  judge('a', 'c', Ailment::slow);
  expect_one_problem({"node a has a bad link to b and c"});
}

TEST_F(Diagnose, ALowerMinimumIsNotAdvisedWhileTheReplicasRun) {
  look("", "bc");
  judge('a', 'a', Ailment::bad_link);
  const Diagnosis diagnosis = diagnose(view_, 0);
  EXPECT_EQ(diagnosis.nodes.size(), 1U);
  expect_words(list(diagnosis.problems), {"node a has a bad link", "Writes resume"});
  EXPECT_EQ(list(diagnosis.problems).find("min-in-sync"), std::string::npos);
  look("bc");
  expect_words(list(diagnose(view_, 0).problems), {"distrikv min-in-sync 1"});
}

TEST_F(Diagnose, ANodeThatIsStillInSyncCanBeSick) {
  look("");
  judge('a', 'a', Ailment::hung_disk);
  judge('b', 'a', Ailment::closed_rpc);
  expect_one_problem({"node a has a disk that does not answer", "b cannot connect to its rpc port"});
}

TEST_F(Diagnose, NoPrimaryIsSpreadToASickOrDrainedNode) {
  topology_.drained = {id('b')};
  look("");
  EXPECT_EQ(describe(view_, primary_moves(view_)), "s1 from a to c");
  judge('a', 'c', Ailment::slow);
  EXPECT_TRUE(primary_moves(view_).empty());
}

TEST_F(Diagnose, ToleranceCountsCopiesAndKeepers) {
  look("");
  expect_tolerance(1, 2);
  look("de");
  expect_tolerance(0, 2);
  expect_words(healing_summary(view_).back(), {"there is no spare node"});
  topology_.keepers = {{id('e'), 1}};
  look("");
  expect_tolerance(1, 2);
  look("c");
  expect_tolerance(0, 1);
}

}  // namespace
}  // namespace dkv
