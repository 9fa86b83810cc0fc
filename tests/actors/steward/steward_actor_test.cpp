#include "actors/steward/steward_actor.hpp"

#include "messages/compat.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

using rpc::ControlAction;

const Address kStewardAddress{kPrimaryNode, Role::steward, {}};
const Address kRouter{kPrimaryNode, Role::router, {}};
const Address kRegistrar{kPrimaryNode, Role::registrar, {}};

/// The steward of node 1, and the test as register, nodes and operator.
class Steward : public testing::Test {
 protected:
  explicit Steward(std::optional<User> first_admin = {})
      : now_(*one_shard()), steward_(kStewardAddress, 99, {}, std::move(first_admin)), talk_(steward_) {
    now_.name = "c";
    now_.change = 7;
    now_.keepers = {{kPrimaryNode, 11, 1}};
  }
  void learn() {
    announce();
    talk_.forget();
  }
  void announce() { talk_.tell(TopologyChanged{std::make_shared<const Topology>(now_)}, kRegistrar); }
  void want(ControlAction action, const std::string& node, std::vector<std::string> names = {}) {
    talk_.tell(ChangeLayout{5, {action, "city", node, std::move(names), 0, false}}, kRouter);
  }
  void want_pune() { want(ControlAction::add_node, "pune", {"h:1", "h:2", "h:3", "h:4", "h:5"}); }
  void want_monitor() {
    rpc::Control command{.action = ControlAction::add_user, .shard = {}, .node = {}};
    command.user = {"grafana", UserRole::monitor, {}, std::string(32, 'g'), std::string(40, 'g')};
    talk_.tell(ChangeLayout{5, command}, kRouter);
  }
  /// The register and that many of the nodes that were asked answer.
  void answer(std::size_t nodes) {
    if (talk_.has_said<ReadRegister>())
      talk_.tell(RegisterRead{talk_.said<ReadRegister>().token, nullptr}, kRegistrar);
    nodes_answer(nodes);
  }
  void copy_answers(peer::CopyPart part, std::vector<EpochRange> epochs = {}) {
    const auto query = talk_.said<peer::CopyQuery>();
    talk_.tell(peer::CopyState{query.shard, query.process, query.request, part, {}, std::move(epochs)},
               talk_.last_to());
  }
  void nodes_answer(std::size_t nodes) {
    for (std::size_t i = 0; i < nodes; ++i) {
      const auto query = talk_.said<peer::NodeQuery>();
      talk_.tell(peer::NodeState{query.process, query.request, 40 + talk_.last_to().node.value},
                 talk_.last_to());
    }
  }
  void settle(ChangeOutcome outcome) {
    const TopologyChange change = talk_.said<ProposeChange>().change;
    if (outcome == ChangeOutcome::chosen) {
      Topology next = successor_of(now_, 1000 + now_.version);
      ASSERT_TRUE(make_change(next, change));
      now_ = std::move(next);
    }
    talk_.tell(ChangeSettled{change.id, outcome, std::make_shared<const Topology>(now_), {}}, kRegistrar);
  }
  Errc outcome() {
    const auto report = talk_.said<ControlReport>();
    EXPECT_EQ(report.token, 5U);
    EXPECT_EQ(talk_.last_to(), kRouter);
    return report.code;
  }

  Topology now_;
  StewardActor steward_;
  Conversation talk_;
};

TEST_F(Steward, ProposesOnceEveryNodeHasAnswered) {
  learn();
  want_pune();
  answer(1);
  EXPECT_FALSE(talk_.has_said<ProposeChange>());
  answer(1);
  settle(ChangeOutcome::chosen);
  EXPECT_EQ(outcome(), Errc::ok);
  EXPECT_NE(now_.find_node("pune"), nullptr);
}

TEST_F(Steward, PutsANewShardWhereThereIsFreeSpace) {
  now_.shards[0].replicas = now_.shards[0].in_sync = {};
  learn();
  talk_.tell(ChangeLayout{5, {ControlAction::add_shard, "new", ""}}, kRouter);
  answer(0);
  for (const std::uint64_t free : {900U, 50U}) {
    const auto query = talk_.said<peer::NodeQuery>();
    ASSERT_NE(query.request & compat::kAsksForHealth, 0U);
    talk_.tell(peer::NodeState{query.process, query.request, 1, NodeHealth{1000, free}}, talk_.last_to());
  }
  EXPECT_EQ(talk_.said<ProposeChange>().change.placement->added.at(0).primary, kPrimaryNode);
}

TEST_F(Steward, RefusesANewShardThatFitsNowhere) {
  learn();
  talk_.tell(ChangeLayout{5, {ControlAction::add_shard, "new", ""}}, kRouter);
  answer(0);
  for (int node = 0; node < 2; ++node) {
    const auto query = talk_.said<peer::NodeQuery>();
    ASSERT_NE(query.request & compat::kAsksForSizes, 0U);
    const peer::NodeState state{query.process, query.request, 1, NodeHealth{1000, 300}, {{"city", 600}}};
    talk_.tell(state, talk_.last_to());
  }
  EXPECT_NE(talk_.said<ControlReport>().text.find("alpha has too little free space"), std::string::npos);
}

TEST_F(Steward, RemovesAStandInOnlyAfterTheOtherCopiesHaveConfirmed) {
  now_.transactions = now_.resilience = now_.format_8 = true;
  now_.healing.after_ms = 4000;
  now_.shards[0].stand_ins = {{kReplicaNode, kPrimaryNode}};
  now_.shards[0].folders = {{kPrimaryNode, 1}};
  talk_.tell(RegisterReach{false}, kRegistrar);
  learn();
  MemberStatus serving;
  serving.shard = kShard;
  serving.primary = serving.leased = true;
  for (int second = 0; second < 10; ++second) {
    talk_.forget();
    talk_.tell(StatusReport{0, serving});
    talk_.pass(1s);
    ASSERT_FALSE(talk_.has_said<ProposeChange>());
  }
  copy_answers(peer::CopyPart::leads);
  EXPECT_TRUE(talk_.said<ProposeChange>().change.shards.at(0).next.replicas.empty());
}

TEST_F(Steward, NoChangeNeedsAnAnswerFromEveryNode) {
  learn();
  want(ControlAction::set_zone, "beta", {"west"});
  answer(0);
  talk_.pass(1s);
  settle(ChangeOutcome::chosen);
  EXPECT_EQ(outcome(), Errc::ok);
}

TEST_F(Steward, TriesAgainOnANewerTopologyWhenOthersWereFaster) {
  now_.layout = 6;
  learn();
  want_pune();
  answer(2);
  now_.layout = 8;
  now_.version = 20;
  settle(ChangeOutcome::overtaken);
  settle(ChangeOutcome::chosen);
  EXPECT_EQ(outcome(), Errc::ok);
}

TEST_F(Steward, AnswersAtOnceWhenAllIsAsItIsWanted) {
  learn();
  want(ControlAction::add_copy, "beta");
  answer(2);
  EXPECT_EQ(outcome(), Errc::ok);
}

TEST_F(Steward, GoesOnWithoutThoseWhoAreAway) {
  now_.layout = 6;
  learn();
  want(ControlAction::add_copy, "beta");
  answer(1);
  talk_.pass(1s);
  EXPECT_EQ(outcome(), Errc::ok);
}

TEST_F(Steward, SaysWhatACommandWaitsFor) {
  now_.layout = 6;
  now_.nodes.push_back({NodeId{3}, "gamma", "g:1", "g:2", "g:3", "g:4", "g:5"});
  now_.shards[0].replicas.push_back(NodeId{3});
  now_.shards[0].in_sync = {kReplicaNode};
  learn();
  talk_.tell(ChangeLayout{5, {ControlAction::remove_copy, "city", "beta", {}, 2, false}}, kRouter);
  answer(3);
  talk_.pass(4s);
  const auto report = talk_.said<ControlReport>();
  EXPECT_EQ(report.code, Errc::unavailable);
  EXPECT_NE(report.text.find("under way: shard city would have 1 copies"), std::string::npos) << report.text;
}

TEST_F(Steward, OnlyTellsWhereItIsAskedTo) {
  now_.layout = 6;
  learn();
  talk_.tell(ChangeLayout{5, {ControlAction::remove_copy, "city", "beta", {}, 1, true}}, kRouter);
  answer(2);
  const auto report = talk_.said<ControlReport>();
  EXPECT_EQ(report.code, Errc::ok);
  EXPECT_EQ(report.text, "nothing was changed; first step: shard city drops its copy on beta");
  EXPECT_FALSE(talk_.has_said<ProposeChange>());
}

TEST_F(Steward, RefusesWhatCanNeverBeDone) {
  now_.layout = 6;
  learn();
  want(ControlAction::add_copy, "nobody");
  answer(2);
  EXPECT_EQ(outcome(), Errc::bad_request);
}

TEST_F(Steward, GivesUpWhenTheRegisterDoesNotAnswer) {
  now_.layout = 6;
  learn();
  want_pune();
  answer(2);
  talk_.pass(4s);
  EXPECT_EQ(outcome(), Errc::unknown_outcome);
}

TEST_F(Steward, DoesNotSayDoneWithoutReadingTheRegister) {
  learn();
  want(ControlAction::add_copy, "beta");
  nodes_answer(2);
  talk_.pass(4s);
  EXPECT_EQ(outcome(), Errc::unavailable);
}

TEST_F(Steward, RemovesACopyOnlyAfterTheOthersAreConfirmed) {
  now_.nodes.push_back({NodeId{3}, "gamma", "g:1", "g:2", "g:3", "g:4", "g:5"});
  ShardInfo& shard = now_.shards[0];
  shard.replicas = shard.in_sync = {kReplicaNode, NodeId{3}};
  shard.folders = {{kPrimaryNode, 3}};
  shard.epoch = Epoch{1};
  learn();
  want(ControlAction::remove_copy, "beta");
  answer(3);
  copy_answers(peer::CopyPart::follows);  // both were wiped
  copy_answers(peer::CopyPart::follows);
  talk_.pass(200ms);
  copy_answers(peer::CopyPart::follows);
  copy_answers(peer::CopyPart::leads);
  talk_.pass(200ms);
  EXPECT_FALSE(talk_.has_said<ProposeChange>());
  copy_answers(peer::CopyPart::follows, {{Epoch{1}, Seq{1}, Seq{9}}});
  settle(ChangeOutcome::chosen);
  EXPECT_EQ(outcome(), Errc::ok);
}

TEST_F(Steward, ReportsProgressWhileTheOnlyRemainingCopyIsScrubbed) {
  now_.shards[0].folders = {{kPrimaryNode, 3}};
  learn();
  want(ControlAction::remove_copy, "beta");
  answer(2);
  while (!talk_.has_said<ControlReport>() && talk_.has_said<peer::CopyQuery>()) {
    copy_answers(peer::CopyPart::opening);
    talk_.pass(200ms);
  }
  const auto report = talk_.said<ControlReport>();
  EXPECT_EQ(compat::step_in_progress({report.code, report.text}),
            "checking the remaining copy of shard city on alpha");
  EXPECT_FALSE(talk_.has_said<ProposeChange>());
}

TEST_F(Steward, FailsACommandThatWasReversedBetweenTwoRequests) {
  now_.layout = 6;
  now_.leaving = {kPrimaryNode};
  learn();
  want(ControlAction::remove_node, "alpha");
  answer(2);
  talk_.pass(4s);
  EXPECT_EQ(outcome(), Errc::unavailable);
  now_.leaving.clear();
  ++now_.version;
  learn();
  want(ControlAction::remove_node, "alpha");
  answer(2);
  EXPECT_NE(talk_.said<ControlReport>().text.find("another command"), std::string::npos);
}

TEST_F(Steward, WaitsLongerForANodeThatHasAnsweredLateUntilItStaysSilent) {
  now_.layout = 6;
  learn();
  want(ControlAction::add_copy, "alpha");
  answer(1);
  talk_.pass(1s);
  EXPECT_EQ(outcome(), Errc::ok);
  nodes_answer(1);
  for (const Duration wait : {4s, 1s}) {
    talk_.forget();
    want(ControlAction::add_copy, "alpha");
    answer(1);
    talk_.pass(wait - 500ms);
    EXPECT_FALSE(talk_.has_said<ControlReport>());
    talk_.pass(500ms);
    EXPECT_EQ(outcome(), Errc::ok);
  }
}

TEST_F(Steward, WaitsForItsFirstTopology) {
  want_pune();
  EXPECT_EQ(outcome(), Errc::unavailable);
}

TEST_F(Steward, RefusesUserCommandsOnAnOpenNode) {
  learn();
  want_monitor();
  EXPECT_EQ(outcome(), Errc::bad_request);
}

const User kFirstAdmin{"admin", UserRole::admin, {}, std::string(32, 'a'), std::string(40, 'a')};

struct SecureSteward : Steward {
  SecureSteward() : Steward(kFirstAdmin) {}
};

TEST_F(SecureSteward, ChangesUsersWithoutWaitingForNodes) {
  learn();
  want_monitor();
  answer(0);
  settle(ChangeOutcome::chosen);
  EXPECT_EQ(outcome(), Errc::ok);
  EXPECT_EQ(now_.users.size(), 2U);
}

}  // namespace
}  // namespace dkv::test
