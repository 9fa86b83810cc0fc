#include "actors/runtime/zmq/peer/peer_admission.hpp"

#include <gtest/gtest.h>

#include "messages/limits.hpp"

namespace dkv::runtime {
namespace {

constexpr NodeId kCaller{1};
constexpr NodeId kCalled{2};

Topology with_keeper(std::uint64_t incarnation, std::uint64_t since) {
  Topology topology;
  topology.id = 7;
  topology.version = since;
  topology.keepers = {{kCaller, incarnation, since}};
  return topology;
}

PeerAdmission blank_node(std::uint64_t process) { return {{{}, {7}}, process}; }

PeerAdmission founded_by(std::uint64_t incarnation, std::uint64_t process) {
  PeerAdmission node = blank_node(process);
  node.learn(with_keeper(incarnation, 1));
  return node;
}

/// Node 1 sends its identity to the address of node 2, and the reverse.
PeerAdmission::Verdict calls(const PeerAdmission& one, PeerAdmission& two) {
  return two.take(kCaller, one.process(), one.identity_for(kCalled));
}
PeerAdmission::Verdict answers(const PeerAdmission& two, PeerAdmission& one) {
  return one.take(kCalled, two.process(), two.identity_for(kCaller));
}

TEST(PeerAdmission, AdmitsOnlyProcessesOfItsOwnCluster) {
  PeerAdmission own = founded_by(11, 100);
  EXPECT_FALSE(own.admits(kCaller, 101)) << "it has not identified itself";
  EXPECT_FALSE(calls(founded_by(11, 101), own).is_stranger);
  EXPECT_TRUE(calls(founded_by(22, 102), own).is_stranger);
  EXPECT_TRUE(own.admits(kCaller, 101));
  EXPECT_FALSE(own.admits(kCaller, 102));
  EXPECT_EQ(own.identity().founders, Founders{11});
  EXPECT_EQ(own.identity_of(kCaller, 102).value_or(ClusterIdentity{}).founders, Founders{22});
}

PeerAdmission at_site(std::uint64_t site, std::uint64_t incarnation, std::uint64_t process) {
  ClusterIdentity identity = founded_by(incarnation, process).identity();
  identity.lineage.site = site;
  return {identity, process};
}

TEST(PeerAdmission, ACopyAndItsOriginalIgnoreEachOther) {
  PeerAdmission original = founded_by(11, 100);
  PeerAdmission copy = at_site(5, 11, 101);
  copy.learn(with_keeper(11, 2));
  EXPECT_TRUE(calls(copy, original).is_other_site);
  EXPECT_TRUE(answers(original, copy).is_other_site);
  EXPECT_FALSE(original.admits(kCaller, 101));
  EXPECT_FALSE(copy.admits(kCalled, 100));
  EXPECT_FALSE(calls(at_site(5, 11, 102), copy).is_stranger);
  const PeerAdmission::Verdict other_cluster = calls(at_site(6, 22, 103), copy);
  EXPECT_TRUE(other_cluster.is_stranger);
  EXPECT_FALSE(other_cluster.is_other_site);
}

TEST(PeerAdmission, ABlankNodeAdoptsTheSite) {
  PeerAdmission member = at_site(5, 11, 100);
  PeerAdmission blank = blank_node(101);
  EXPECT_TRUE(calls(blank, member).needs_answer);
  EXPECT_FALSE(answers(member, blank).is_stranger);
  EXPECT_EQ(blank.identity().lineage.site, 5U);
  EXPECT_FALSE(calls(blank, member).is_stranger);
}

TEST(PeerAdmission, TheIdentityOutlastsTheKeepers) {
  PeerAdmission away = founded_by(11, 100);
  PeerAdmission member = founded_by(11, 101);
  PeerAdmission stranger = founded_by(22, 102);
  member.learn(with_keeper(33, 50));
  stranger.learn(with_keeper(44, 50));
  EXPECT_FALSE(calls(member, away).is_stranger);
  EXPECT_TRUE(calls(stranger, away).is_stranger);
  EXPECT_EQ(member.identity().founders, Founders{11});
}

TEST(PeerAdmission, NodesThatWereUpgradedAtDifferentTimesMergeTheirFounders) {
  PeerAdmission early = founded_by(11, 100);
  early.learn(with_keeper(33, 50));
  PeerAdmission late({{}, lineage_of(with_keeper(33, 50))}, 101);
  late.learn(with_keeper(33, 50));
  calls(early, late);
  answers(late, early);
  EXPECT_EQ(early.identity().founders, (Founders{11, 33}));
  EXPECT_EQ(late.identity().founders, (Founders{33, 11}));
}

TEST(PeerAdmission, AFolderOfAnOlderReleaseIsJudgedByItsKeepers) {
  PeerAdmission upgraded({{}, lineage_of(with_keeper(11, 1))}, 100);
  EXPECT_TRUE(calls(founded_by(22, 101), upgraded).is_stranger);
  EXPECT_TRUE(upgraded.identity().founders.empty());
  EXPECT_FALSE(calls(founded_by(11, 102), upgraded).is_stranger);
  EXPECT_EQ(upgraded.identity().founders, Founders{11});
}

TEST(PeerAdmission, ABlankNodeAdoptsOnlyTheClusterThatItHasCalled) {
  PeerAdmission blank = blank_node(100);
  calls(founded_by(22, 102), blank);
  EXPECT_TRUE(blank.identity().is_blank());
  EXPECT_FALSE(blank.admits(kCaller, 102));

  PeerAdmission member = founded_by(11, 101);
  EXPECT_TRUE(answers(blank, member).needs_answer);
  EXPECT_FALSE(member.admits(kCalled, 100)) << "it may be at another address";
  EXPECT_TRUE(calls(member, blank).needs_answer);
  EXPECT_EQ(blank.identity().founders, Founders{11});
  EXPECT_TRUE(answers(blank, member).needs_answer);
  EXPECT_TRUE(member.admits(kCalled, 100));
  EXPECT_FALSE(calls(member, blank).needs_answer) << "the exchange ends";
}

TEST(PeerAdmission, ANodeThatWasRefusedByABlankOneIdentifiesItselfAgain) {
  PeerAdmission member = founded_by(11, 101);
  PeerAdmission wiped = blank_node(100);
  calls(member, wiped);
  peer::Identity of_third_node = founded_by(11, 103).identity_for(kCalled);
  of_third_node.echo = wiped.process();
  wiped.take(NodeId{3}, 103, of_third_node);
  EXPECT_FALSE(wiped.admits(kCaller, 101));
  ASSERT_TRUE(answers(wiped, member).needs_answer);
  calls(member, wiped);
  EXPECT_TRUE(wiped.admits(kCaller, 101));
}

TEST(PeerAdmission, ReportsABlankNodeThatNeverGetsItsAnswers) {
  PeerAdmission member = founded_by(11, 101);
  EXPECT_FALSE(answers(blank_node(100), member).is_stranger);
  for (int i = 0; i < 20; ++i) answers(blank_node(100), member);
  EXPECT_TRUE(answers(blank_node(100), member).is_stranger);
}

TEST(PeerAdmission, BlankNodesBootstrapTogether) {
  PeerAdmission one = blank_node(100);
  PeerAdmission two = blank_node(101);
  calls(one, two);
  answers(two, one);
  EXPECT_TRUE(two.admits(kCaller, 100));
  one.learn(with_keeper(11, 1));
  EXPECT_TRUE(one.admits(kCalled, 101));
  calls(one, two);
  EXPECT_EQ(two.identity().founders, Founders{11});
}

TEST(PeerAdmission, ALateMessageOfAnEarlierProcessDoesNotLockOutTheCurrentOne) {
  PeerAdmission own = founded_by(11, 100);
  calls(founded_by(11, 102), own);
  calls(founded_by(11, 101), own);
  EXPECT_TRUE(own.admits(kCaller, 102));
}

TEST(PeerAdmission, TheFoundersAreBounded) {
  ClusterIdentity identity;
  for (std::uint64_t founder = 1; founder < 2 * kMaxFounders; ++founder) identity.add_founders({founder, 1});
  EXPECT_EQ(identity.founders.size(), kMaxFounders);
  EXPECT_EQ(identity.founders.front(), 1U);
}

}  // namespace
}  // namespace dkv::runtime
