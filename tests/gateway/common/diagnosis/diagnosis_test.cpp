#include "gateway/common/diagnosis/diagnosis.hpp"

#include <gtest/gtest.h>
#include <map>
#include <tuple>

#include "gateway/common/diagnosis/advice/folding.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/findings/node_findings.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "gateway/common/diagnosis/findings/slow_findings.hpp"
#include "gateway/common/diagnosis/measures/primary_spread.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {
namespace {

std::vector<std::string> problems_of(const ClusterView& view) {
  return diagnose(view, 0).lines(Severity::problem);
}

/// Five keepers, a to e. Shards s1 and s2 have their primary on a, and replicas on b and c.
class Diagnose : public ::testing::Test {
 protected:
  Diagnose() {
    topology_.transactions = topology_.resilience = topology_.format_8 = topology_.format_9 = true;
    topology_.change = 1;  // the cluster has formed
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
    NodeStatus status{info.name, "0.9.0", topology_.version, 0, true, false, {}, {}};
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

  /// As a primary reports it. `own` is about the primary itself.
  static void report_slow_c(MemberStatus& primary, const std::string& own = "") {
    const std::string slow = "node c has been slow or silent";
    primary.problem = own.empty() ? slow : own + "; " + slow;
    primary.problem_parts = CopyProblem{.own = own, .replicas = {{"c", slow, true}}};
  }

  static void expect_words(const std::string& text, const std::vector<std::string>& phrases) {
    for (const std::string& phrase : phrases)
      EXPECT_NE(text.find(phrase), std::string::npos) << phrase << "\n" << text;
  }

  void expect_one_problem(const std::vector<std::string>& phrases) const {
    const auto problems = problems_of(view_);
    ASSERT_EQ(problems.size(), 1U) << list(problems);
    expect_words(problems.front(), phrases);
  }

  bool advises(const std::string& command) const {
    return std::ranges::any_of(diagnose(view_, 0).findings, [&](const Finding& finding) {
      return std::ranges::find(finding.actions, AdvisedCommand(command), &Remedy::command) !=
             finding.actions.end();
    });
  }

  /// The text of the only finding that a person sees.
  std::string only_folded() const {
    const auto folded = fold_findings(view_, diagnose(view_, 0));
    EXPECT_EQ(folded.size(), 1U) << one_line(folded.back().finding);
    return one_line(folded.at(0).finding);
  }

  /// Makes the view of a cluster whose keepers are a, b and c, after a and b have died.
  void lose_most_keepers() {
    topology_.keepers.resize(3);
    look("ab");
    for (const char name : std::string("cde")) node(name).isolated = true;
    for (MemberStatus& copy : node('c').members) copy.durable = Seq{7};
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

TEST_F(Diagnose, TooFewCopiesAreCriticalOnlyInAShardWithSlots) {
  topology_.shards[1].in_sync.clear();
  const auto critical_findings = [&] {
    look("");
    return std::ranges::count(diagnose(view_, 0).findings, Severity::critical, &Finding::severity);
  };
  EXPECT_EQ(critical_findings(), 1);
  std::ranges::fill(topology_.slots, topology_.shards[0].id);
  EXPECT_EQ(critical_findings(), 0);
}

TEST_F(Diagnose, ADeadNodeAndItsFillingStandInAreOneProblem) {
  topology_.shards[0].replicas.push_back(id('d'));
  topology_.shards[0].stand_ins = {{id('d'), id('c')}};
  look("c");
  node('a').healing->tasks = {{HealSubject::copy, HealState::working, "s1", "c", "d"},
                              {HealSubject::copy, HealState::blocked, "s2", "c", "", 0, "no room"}};
  node('a').members[0].usage.keys = 90;
  node('d').members[0].state = "copying";
  node('d').members[0].copied_records = 30;
  node('d').members[0].fill_per_minute = 120;
  judge('a', 'c', Ailment::bad_link);
  expect_one_problem({"c is unreachable", "(replica of shards s1 and s2)",
                      "Node c is a keeper: 4 of 5 remain",
                      "stand-in on d is filling for shard s1 (30 of about 90 records, about 30 s left)",
                      "Shard s2 cannot heal: no room"});
}

TEST_F(Diagnose, WhatPrimariesSayOfASickReplicaIsPartOfItsProblem) {
  look("", "c");
  for (MemberStatus& primary : node('a').members) report_slow_c(primary);
  judge('a', 'c', Ailment::slow);
  judge('c', 'c', Ailment::slow_disk);
  expect_one_problem({"node c has a slow disk", "do not wait for c", "replica of shards s1 and s2"});
  Diagnosis diagnosis = diagnose(view_, 0);
  add_ailment(diagnosis, "c", Ailment::slow_disk, {.code = FindingCode::disk_slow, .what = "measured."});
  ASSERT_EQ(diagnosis.findings.size(), 1U);
  EXPECT_EQ(diagnosis.findings[0].what, "measured.");
  expect_words(diagnosis.findings[0].details.at(0), {"replica of shards s1 and s2"});
  report_slow_c(node('a').members[0], "cannot commit");
  expect_words(list(problems_of(view_)), {"a, primary of shard s1: cannot commit"});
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
  expect_words(list(problems_of(view_)), {"node a has a bad link", "Writes resume"});
  EXPECT_EQ(list(problems_of(view_)).find("min-in-sync"), std::string::npos);
  look("bc");
  expect_words(list(problems_of(view_)), {"distrikv min-in-sync 1"});
}

TEST_F(Diagnose, NoChangeOfTheMinimumIsAdvisedWithoutMostKeepers) {
  look("bcd");
  EXPECT_EQ(list(problems_of(view_)).find("min-in-sync"), std::string::npos);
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

TEST_F(Diagnose, ToleranceSaysWhatTheNextFailureDoes) {
  using Lines = std::vector<std::string>;
  look("");
  EXPECT_EQ(
      describe_tolerance(view_),
      Lines{"Writes to every shard survive the loss of 1 more node, and the data survives the loss of 2."});
  look("c");
  EXPECT_EQ(
      describe_tolerance(view_),
      Lines{"One more failure can stop writes to every shard. The data survives the loss of 1 more node."});
  look("bc");
  EXPECT_EQ(describe_tolerance(view_),
            Lines{"Writes to every shard are refused. The latest data is on one node only."});
}

TEST_F(Diagnose, TheWorstSymptomNamesANodesFinding) {
  look("");
  judge('a', 'a', Ailment::slow_disk);
  compat::set_state(node('a').members[0], compat::State::read_only);
  node('a').members[0].problem = "the disk is full";
  const Findings findings = diagnose(view_, 0).findings;
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_EQ(findings[0].code, FindingCode::disk_full);
  EXPECT_EQ(findings[0].subject.node, "a");
  expect_words(list(findings[0].details), {"has a slow disk"});
  EXPECT_EQ(findings[0].impact.at(0), "Shard s1 refuses writes.");
}

TEST_F(Diagnose, WhicheverNodesAreDownTheSafestActionComesFirstAndNoOutageLooksHealthy) {
  const std::string names = "abcde";
  for (unsigned mask = 1; mask < 31; ++mask) {
    std::string dead;
    for (unsigned i = 0; i < names.size(); ++i) dead += (mask >> i & 1U) != 0 ? names.substr(i, 1) : "";
    for (ShardInfo& shard : topology_.shards) shard.in_sync = shard.replicas;
    look(dead);
    const Diagnosis diagnosis = diagnose(view_, 0);
    const Findings findings = by_severity(diagnosis.findings);
    ASSERT_TRUE(diagnosis.has_problems()) << dead;
    EXPECT_TRUE(diagnosis.is_writable || findings.front().severity() == Severity::critical) << dead;
    for (const Finding& finding : findings) {
      EXPECT_FALSE(finding.what.empty() || finding.impact.empty()) << one_line(finding);
      EXPECT_TRUE(std::ranges::is_sorted(finding.actions, {}, &Remedy::risk)) << one_line(finding);
      EXPECT_TRUE(finding.actions.empty() || finding.actions.front().risk == Risk::none) << one_line(finding);
    }
  }
}

TEST_F(Diagnose, AnEmptyCopyIsNotSaidToHaveEveryWrite) {
  look("a");
  const auto promises = [&] {
    return list(problems_of(view_)).find("has every committed write") != std::string::npos;
  };
  EXPECT_FALSE(promises());
  node('b').members[0].durable = Seq{7};
  EXPECT_TRUE(promises());
}

TEST_F(Diagnose, OnlyAKeeperMajorityConfirmsThatACopyHasEveryWrite) {
  for (ShardInfo& shard : topology_.shards) {
    shard.epoch = Epoch{2};
    for (const char name : std::string("abc")) set_folder(shard, id(name), 1);
  }
  const auto expect_risk = [&](const std::string& dead, const std::string& lagging, WriteRisk risk) {
    look(dead, lagging);
    for (MemberStatus& copy : node('c').members) copy.durable = Seq{7};
    EXPECT_EQ(write_risk(view_), risk) << dead;
    const std::string all =
        list(problems_of(view_)) + one_line(fold_findings(view_, diagnose(view_, 0))[0].finding);
    EXPECT_EQ(all.find("every committed write") != std::string::npos, risk == WriteRisk::no) << all;
    EXPECT_EQ(all.find("It is unknown whether") != std::string::npos, risk == WriteRisk::unknown) << all;
  };
  expect_risk("ab", "", WriteRisk::no);
  node('c').isolated = true;
  node('c').topology_version = node('d').topology_version + 1;  // the others have started empty
  EXPECT_EQ(write_risk(view_), WriteRisk::unknown);
  expect_risk("abd", "", WriteRisk::unknown);
  expect_risk("ab", "c", WriteRisk::yes);
  for (ShardInfo& shard : topology_.shards) shard.folders.clear();  // as after a rebuild
  expect_risk("ab", "", WriteRisk::unknown);
}

TEST_F(Diagnose, AnIsolatedNodesNetworkIsNotBlamedForDeadKeepers) {
  for (const std::string dead : {"", "cde"}) {
    look(dead);
    node('a').isolated = true;
    EXPECT_EQ(list(problems_of(view_)).find("network to the keepers") != std::string::npos, dead.empty());
  }
}

TEST_F(Diagnose, OnlyADangerousCommandOfACopyIsMarked) {
  look("");
  const auto risk_of = [&](const std::string& problem, bool lacks_room) {
    node('b').members[0].problem = problem;
    node('b').members[0].problem_parts = CopyProblem{.own = problem, .lacks_room_for_repair = lacks_room};
    return diagnose(view_, 0).findings.at(0).actions.at(0).risk;
  };
  EXPECT_EQ(risk_of("leases fill its memory. To see them, run: distrikv lease list", false), Risk::none);
  EXPECT_EQ(
      risk_of("the disk has no room for a second copy. Or run: distrikv verify s1 --repair b --overwrite",
              true),
      Risk::data_loss);
}

TEST_F(Diagnose, AnEmptyStartIsOfferedOnlyIfOtherNodesHaveEverything) {
  const auto is_offered = [&] {
    MemberStatus& copy = node('c').members[0];
    copy.problem = "cannot set aside writes that the primary may lack: no room. Free disk space";
    copy.problem_parts = CopyProblem{.own = copy.problem, .cannot_set_aside = true};
    const std::string problems = list(problems_of(view_));
    expect_words(problems, {"Free disk space"});
    return problems.find("if no other machine was rolled back") != std::string::npos;
  };
  look("", "c");
  EXPECT_TRUE(is_offered());
  node('a').members[0].replicas[1].heard = false;
  EXPECT_EQ(list(problems_of(view_)).find("peer ports"), std::string::npos);
  node('a').members[1].damage = node('b').members[1].damage = "a bad page";
  EXPECT_FALSE(is_offered()) << "c has the last sound copy of s2";
  look("de", "c");
  EXPECT_FALSE(is_offered()) << "the majority needs c";
  look("a", "c");
  EXPECT_FALSE(is_offered()) << "no shard serves";
  topology_.shards[1] = {ShardId{2}, "s2", 1, id('c'), {}, {}};
  look("", "c");
  EXPECT_FALSE(is_offered()) << "c has the only copy of s2";
}

TEST_F(Diagnose, TheFieldsOfACopyDecideWhateverItsWords) {
  look("", "c");
  MemberStatus& copy = node('c').members[0];
  copy.problem = "any words";
  copy.problem_parts = CopyProblem{.own = copy.problem, .cannot_set_aside = true};
  expect_words(list(problems_of(view_)), {"any words", "if no other machine was rolled back"});
}

TEST_F(Diagnose, TheCodeOfAConditionDecidesWhateverItsWords) {
  look("");
  node('a').problems = {"old files are kept in /d"};
  for (const auto& [sent, code] : {std::pair{"writes_set_aside", FindingCode::writes_set_aside},
                                   {"of_a_later_release", FindingCode::node_problem}}) {
    node('a').conditions = std::vector<NodeCondition>{{.code = sent, .text = node('a').problems[0]}};
    EXPECT_EQ(by_severity(diagnose(view_, 0).findings).at(0).code, code);
  }
}

TEST_F(Diagnose, ADiskThatIsAlmostFullIsAWarning) {
  look("");
  node('a').health = NodeHealth{100 << 20, 8 << 20};
  node('b').health = NodeHealth{100 << 20, 10 << 20};
  const std::vector<std::string> warnings = diagnose(view_, 0).lines(Severity::warning);
  ASSERT_EQ(warnings.size(), 1U);
  expect_words(warnings[0], {"disk of a is almost full", "distrikv usage"});
  EXPECT_TRUE(problems_of(view_).empty());
}

TEST_F(Diagnose, MixedReleasesAreANotice) {
  look("");
  for (const char name : std::string("abcde")) node(name).version = name == 'c' ? "0.9.0" : "0.10.0";
  const std::string notices = list(diagnose(view_, 0).lines(Severity::notice));
  expect_words(notices, {"0.9.0 on c; 0.10.0 on a, b, d and e"});
  EXPECT_TRUE(problems_of(view_).empty());
}

TEST_F(Diagnose, AnUnsupportedReleaseIsAProblem) {
  look("");
  node('c').version = "0.8.0";
  expect_one_problem({"node c runs an unsupported release: 0.8.0."});
}

TEST_F(Diagnose, WhicheverNodesAreDownTheyAreOneShortFinding) {
  for (std::uint32_t number = 3; number <= 60; ++number) {
    const auto holder = [&](std::uint32_t offset) {
      return id(static_cast<char>('a' + (number + offset) % 5));
    };
    topology_.shards.push_back(
        {ShardId{number}, "s" + std::to_string(number), 1, holder(0), {holder(1), holder(2)}, {}});
  }
  for (std::size_t slot = 0; slot < kSlotCount; ++slot)
    topology_.slots[slot] = topology_.shards[slot % 60].id;
  const std::string names = "abcde";
  for (unsigned mask = 1; mask < 31; ++mask) {
    std::string dead;
    for (unsigned i = 0; i < names.size(); ++i) dead += (mask >> i & 1U) != 0 ? names.substr(i, 1) : "";
    for (ShardInfo& shard : topology_.shards) shard.in_sync = shard.replicas;
    look(dead);
    const Diagnosis diagnosis = diagnose(view_, 0);
    const auto folded = fold_findings(view_, diagnosis);
    ASSERT_EQ(folded.size(), 1U) << dead << ": " << one_line(folded.back().finding);
    EXPECT_EQ(folded[0].parts, by_severity(diagnosis.findings)) << dead;
    EXPECT_EQ(folded[0].finding.severity(), Severity::critical) << dead;
    EXPECT_LT(one_line(folded[0].finding).size(), 1300U) << one_line(folded[0].finding);
    EXPECT_TRUE(std::ranges::is_sorted(folded[0].finding.actions, {}, &Remedy::risk)) << dead;
  }
}

TEST_F(Diagnose, FoldingHidesNoProblemThatOutlastsTheOutage) {
  lose_most_keepers();
  MemberStatus& copy = node('c').members[0];
  copy.ready = false;
  copy.state = "no_lease";
  copy.problem = "no lease from an in-sync replica";
  expect_words(
      only_folded(),
      {"a and b are unreachable", "Requests fail for all keys", "1 of 3 keepers remains",
       "unknown whether running nodes have the latest writes", "Start a and b with their data folders"});
  copy.state = "catching_up";
  copy.problem = "the disk is full";
  judge('d', 'd', Ailment::hung_disk);
  const auto folded = fold_findings(view_, diagnose(view_, 0));
  ASSERT_EQ(folded.size(), 3U);
  expect_words(one_line(folded[1].finding), {"the disk is full"});
  EXPECT_EQ(folded[2].finding.code, FindingCode::disk_hung);
}

TEST_F(Diagnose, ShardsThatRefuseWritesFoldUnderTheSickNode) {
  look("", "bc");
  judge('a', 'a', Ailment::bad_link);
  expect_words(only_folded(), {"node a has a bad link", "Shards s1 and s2 refuse writes", "Writes resume"});
  EXPECT_EQ(fold_findings(view_, diagnose(view_, 0)).at(0).finding.severity(), Severity::critical);
}

TEST_F(Diagnose, NoFindingAdvisesTheOldFolderOfANodeThatWasGivenUp) {
  topology_.keepers = {{id('c'), 1}, {id('d'), 1}, {id('e'), 1}};
  topology_.is_rebuilt = true;
  look("ab", "c");
  const std::string all = list(problems_of(view_)) + only_folded();
  expect_words(all, {"never start it with its old data folder"});
  for (const char* advice : {"with its data folder", "with their data folders"})
    EXPECT_EQ(all.find(advice), std::string::npos) << all;
}

TEST_F(Diagnose, AnUnfinishedRecoveryIsTheFirstAdvice) {
  topology_.keepers = {{id('c'), 1}, {id('d'), 1}, {id('e'), 1}};
  topology_.is_rebuilt = true;
  for (ShardInfo& shard : topology_.shards) shard.epoch = Epoch{2};
  look("ab", "c");
  for (MemberStatus& copy : node('c').members) copy.durable = Seq{7};
  const Finding summary = fold_findings(view_, diagnose(view_, 0)).front().finding;
  expect_words(one_line(summary), {"A recovery is unfinished"});
  EXPECT_EQ(summary.actions.front().command.text(), "distrikv recover --lost a,b");
}

TEST_F(Diagnose, AShardThatNeverHadAPrimaryIsNoUnfinishedRecovery) {
  topology_.keepers = {{id('c'), 1}, {id('d'), 1}, {id('e'), 1}};
  topology_.is_rebuilt = true;
  for (ShardInfo& shard : topology_.shards) shard.epoch = {};
  look("ab", "c");
  for (MemberStatus& copy : node('c').members) copy.durable = Seq{7};
  const std::string summary = one_line(fold_findings(view_, diagnose(view_, 0)).front().finding);
  EXPECT_EQ(summary.find("A recovery is unfinished"), std::string::npos) << summary;
}

TEST_F(Diagnose, ANodeThatHoldsConnectionsMayBeFrozen) {
  lose_most_keepers();
  view_.answers[1].holds_connections = true;
  expect_words(only_folded(), {"Resume or restart b: it still accepts",
                               "Start a and b with their data folders, where they are down."});
}

TEST_F(Diagnose, ALostKeeperIsNotReplacedInTheZoneOfAnother) {
  topology_.keepers.resize(3);
  for (NodeInfo& info : topology_.nodes)
    info.zone = info.name == "c" ? "east" : info.name == "b" ? "west" : "north";
  look("c");
  expect_words(list(problems_of(view_)), {"join a new node in zone east, then run: distrikv node remove c"});
  topology_.nodes.back().zone = "south";
  look("c");
  EXPECT_EQ(list(problems_of(view_)).find("in zone"), std::string::npos);
}

TEST_F(Diagnose, NodesWithTooLittleMemoryAreOneWarning) {
  look("");
  for (const char name : std::string("abc"))
    node(name).conditions = {NodeCondition{.code = "memory_too_small", .text = "--memory is too small"}};
  EXPECT_EQ(diagnose(view_, 0).lines(Severity::warning).size(), 3U);
  const auto folded = fold_findings(view_, diagnose(view_, 0));
  EXPECT_EQ(folded.front().parts.size(), 3U);
  expect_words(one_line(folded.front().finding), {"node a: --memory is too small", "Node c"});
}

TEST_F(Diagnose, OfCopiesThatAreNotOpenTheOneInSyncIsAdvised) {
  look("ade", "b");
  for (const char name : std::string("bc")) {
    node(name).isolated = true;
    for (MemberStatus& copy : node(name).members) compat::set_state(copy, compat::State::starting);
  }
  expect_words(only_folded(), {"distrikv recover --lost a,d,e", "the best remaining copies are on c)"});
  view_.answers[3].status = Error{Errc::unauthenticated, "refused"};
  EXPECT_TRUE(advises("distrikv promote s1 --to c --give-up-missing --force")) << "recover cannot check d";
}

TEST_F(Diagnose, LostNodesAreReplacedByOneCommand) {
  const auto commands = [&] {
    std::vector<std::string> texts;
    const auto folded = fold_findings(view_, diagnose(view_, 0));
    for (const Remedy& action : folded.at(0).finding.actions) {
      if (action.risk != Risk::none) texts.push_back(action.command.text());
    }
    return list(texts);
  };
  look("e");
  EXPECT_EQ(commands(), "distrikv node remove e");
  look("de");
  EXPECT_EQ(commands(), "distrikv recover --lost d,e");
  look("a", "bc");
  EXPECT_EQ(commands(), "distrikv promote s1 --to b --force") << "recover never chooses an empty copy";
  for (MemberStatus& copy : node('c').members) copy.durable = Seq{7};
  EXPECT_EQ(commands(), "distrikv recover --lost a");
  lose_most_keepers();
  EXPECT_EQ(commands(), "distrikv recover --lost a,b");
}

TEST_F(Diagnose, AnAdvisedCopyGoesWhereItFits) {
  constexpr std::uint64_t kMiB = 1 << 20;
  for (NodeInfo& info : topology_.nodes) info.zone = info.name < "d" ? "north" : "zone-" + info.name;
  topology_.shards[1] = {ShardId{2}, "s2", 1, id('a'), {}, {}};
  look("");
  for (MemberStatus& copy : node('a').members) copy.usage.live_bytes = 20 * kMiB;
  node('b').health = node('c').health = node('d').health = NodeHealth{64 * kMiB, 17 * kMiB};
  node('e').health = NodeHealth{64 * kMiB, 60 * kMiB};
  EXPECT_TRUE(advises("distrikv shard add-copy s1 e && distrikv shard remove-copy s1 c --copies 3"));
  EXPECT_TRUE(advises("distrikv shard add-copy s2 e"));
  node('e').health = node('d').health;
  const std::string warnings = list(diagnose(view_, 0).lines(Severity::warning));
  expect_words(warnings, {"s2 has only one copy", "are in zone north", "e has too little free space"});
  EXPECT_EQ(warnings.find("add-copy"), std::string::npos);
}

TEST_F(Diagnose, AdvisedKeepersAreInDifferentZonesAndHealthy) {
  for (NodeInfo& info : topology_.nodes)
    info.zone = info.name < "c" ? "north" : info.name < "e" ? "south" : "west";
  topology_.keepers = {{id('a'), 1}};
  topology_.is_rebuilt = true;
  look("");
  for (Answer& answer : view_.answers) answer.status->health = NodeHealth{1 << 30, 1 << 29};
  EXPECT_TRUE(advises("distrikv node keepers a c e"));
  node('c').health->free_bytes = 0;
  EXPECT_TRUE(advises("distrikv node keepers a d e"));
}

TEST_F(Diagnose, AMigrationSaysThatItWaitsForAReplicaOfItsSource) {
  topology_.shards[1] = {ShardId{2}, "s2", 1, id('d'), {id('e')}, {id('e')}};
  topology_.placement = 1;
  topology_.goal = topology_.slots;
  topology_.goal[0] = ShardId{2};
  look("", "bc");
  expect_words(list(diagnose(view_, 0).lines(Severity::notice)),
               {"1 slot from s1 to s2: waiting until enough replicas of shard s1 are in sync"});
}

TEST_F(Diagnose, ASlowDiskDelaysOnlyTheShardsThatWaitForIt) {
  std::erase(topology_.shards[1].in_sync, id('c'));
  look("e");
  report_slow_c(node('a').members[1]);
  SlowReport of_c;
  of_c.copies = {{"s1", "", 400}, {"s2", "", 400}};
  SlowReport of_a;
  of_a.copies = {{"s1", "e", 900}};
  Diagnosis diagnosis = diagnose(view_, 0);
  add_slow_findings(view_, {{"a", of_a}, {"c", of_c}}, diagnosis);
  const std::string text = one_line(diagnosis.findings.at(*diagnosis.nodes.at("c").index));
  expect_words(text, {"which delays writes to shard s1.", "Writes to shard s2 do not wait for c"});
  EXPECT_EQ(text.find("slow or silent"), std::string::npos) << text;
  EXPECT_TRUE(diagnosis.nodes.at("e").ailments.empty()) << "a dead node is not slow";
}

TEST_F(Diagnose, APrimaryThatWaitsForAllItsReplicasIsTheSlowNode) {
  look("");
  const auto findings = [&](const ClusterSlowness& nodes) {
    Diagnosis diagnosis = diagnose(view_, 0);
    add_slow_findings(view_, nodes, diagnosis);
    return list(diagnosis.lines(Severity::problem));
  };
  const SlowReport both{.copies = {{"s1", "b", 500}, {"s1", "c", 510}}};
  const std::string text = findings({{"a", both}});
  expect_words(text, {"node a is a slow primary: it waits about 510 ms for every replica of shard s1."});
  EXPECT_EQ(text.find("slow replica"), std::string::npos) << text;

  expect_words(findings({{"a", SlowReport{.copies = {{"s1", "b", 500}}}}}), {"node b is a slow replica"});
  expect_words(findings({{"a", both}, {"c", SlowReport{.copies = {{"s1", "", 500}}}}}),
               {"node b is a slow replica", "node c has a slow disk"});
}

TEST_F(Diagnose, WhatStopsTheHealingOfCopiesAndSeatIsSaidOnce) {
  look("c");
  node('a').healing->tasks = {{HealSubject::copy, HealState::stopped, "s1", "c", "", 0, "healing is off"},
                              {HealSubject::keeper, HealState::stopped, "", "c", "", 0, "healing is off"}};
  expect_one_problem({"Shard s1 cannot heal: healing is off. The keeper on c cannot move either. Start c "});
}

/// Both shards wait for an operator. Node c has the higher epoch only in the second one.
class DiagnoseRollback : public Diagnose {
 protected:
  void look_at_conflicts(std::size_t shards) {
    for (std::size_t i = 0; i < shards; ++i) {
      topology_.shards[i].in_sync.clear();
      topology_.shards[i].epoch = topology_.shards[i].cut = Epoch{2500};
    }
    look("");
    for (Answer& answer : view_.answers) {
      const bool is_survivor = answer.node->name == "c";
      for (std::size_t i = 0; i < std::min(shards, answer.status->members.size()); ++i) {
        MemberStatus& copy = answer.status->members[i];
        copy.primary = copy.ready = copy.leased = false;
        compat::set_state(copy, compat::State::contradicted);
        copy.epoch = Epoch{!is_survivor ? 946U : i == 0 ? 3U : 2327U};
        copy.durable = Seq{!is_survivor ? 20U : i == 0 ? 50U : 19U};
      }
    }
  }
};

TEST_F(DiagnoseRollback, AdvisesTheSideWithMoreEventsForEveryShard) {
  look_at_conflicts(2);
  EXPECT_TRUE(advises("distrikv promote s1 --to c --force"));
  EXPECT_TRUE(advises("distrikv promote s2 --to c --force"));
}

TEST_F(DiagnoseRollback, AdvisesAWholeCopyIfThePrimaryHasAPartialSnapshot) {
  look("", "bc");
  MemberStatus& primary = view_.answers[0].status->members[0];
  primary.primary = primary.ready = primary.leased = false;
  compat::set_state(primary, compat::State::copying);
  EXPECT_TRUE(advises("distrikv promote s1 --to b --force"));
}

TEST_F(DiagnoseRollback, AdvisesTheSideThatAnotherShardHasTaken) {
  topology_.shards[1].epoch = topology_.shards[1].cut = Epoch{3000};
  topology_.shards[1].folders = {{id('a'), 1}};
  look_at_conflicts(1);
  EXPECT_TRUE(advises("distrikv promote s1 --to a --force"));
}

}  // namespace
}  // namespace dkv
