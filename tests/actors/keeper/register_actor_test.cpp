#include "actors/keeper/register_actor.hpp"

#include "tests/actors/keeper/keeper_kit.hpp"
#include "tests/topology/old_formats.hpp"
#include "topology/lineage.hpp"

namespace dkv::test {
namespace {

const Address kListener{NodeId{2}, Role::router, {}};
const Address kMember{NodeId{2}, Role::member, kShard};

/// The registrar of node 2, and the test as everybody else.
class Registrar : public testing::Test {
 protected:
  Registrar()
      : registrar_({NodeId{2}, Role::registrar, {}}, three_keepers(), {99, {}, {kListener}}),
        talk_(registrar_) {
    Effects out;
    registrar_.on_start(talk_.now(), out);
  }

  /// The ballot of its next round; what else it says meanwhile is dropped.
  Ballot begun() {
    for (int i = 0; i < 100 && !talk_.has_said<peer::RegisterPrepare>(); ++i) talk_.pass(20ms);
    const Ballot ballot = talk_.said<peer::RegisterPrepare>().ballot;
    talk_.forget();
    return ballot;
  }
  static Address keeper(std::uint32_t node) { return {NodeId{node}, Role::keeper, {}}; }
  static peer::KeeperIdentity folder(std::uint32_t node) { return {100 + node, 1}; }
  void promise(std::uint32_t node, const Ballot& ballot, const Ballot& accepted = {},
               const TopologyPtr& topology = nullptr) {
    talk_.tell(peer::RegisterPromise{ballot, folder(node), accepted, topology ? encode(*topology) : ""},
               keeper(node));
  }
  void accepted(std::uint32_t node, const Ballot& ballot) {
    talk_.tell(peer::RegisterAccepted{ballot, folder(node)}, keeper(node));
  }
  Topology proposed() {
    const auto decoded = decode_topology(talk_.said<peer::RegisterAccept>().topology);
    EXPECT_TRUE(decoded);
    return decoded ? *decoded : Topology{};
  }
  /// Makes it ready, with version 4 in the register.
  void get_ready() {
    const Ballot ballot = begun();
    promise(1, ballot, test::ballot(1, 1), version(4));
    promise(3, ballot, test::ballot(1, 1), version(4));
    accepted(1, ballot);
    accepted(3, ballot);
    EXPECT_TRUE(registrar_.is_ready());
    talk_.forget();
  }
  void propose(std::uint64_t id, std::uint64_t expected = 0) {
    talk_.tell(ProposeChange{{id, {{expected, three_keepers()->shards[0], true}}}}, kMember);
  }

  RegisterActor registrar_;
  Conversation talk_;
};

TEST_F(Registrar, BeginsARegisterOnlyWithEveryKeeper) {
  const Ballot ballot = begun();
  promise(1, ballot);
  promise(3, ballot);
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
  promise(2, ballot);
  const Topology first = proposed();
  EXPECT_EQ(first.version, 1U);
  EXPECT_NE(first.change, 0U);
  EXPECT_EQ(first.id, kCluster);
  EXPECT_EQ(first.keepers, version(1)->keepers);
  accepted(1, ballot);
  EXPECT_FALSE(registrar_.is_ready());
  accepted(2, ballot);
  EXPECT_TRUE(registrar_.is_ready());
  EXPECT_EQ(*talk_.said<TopologyChanged>().topology, first);
}

TEST_F(Registrar, SaysNothingBeforeAFullRoundOfItsOwn) {
  begun();
  talk_.tell(peer::RegisterChosen{ballot(9, 1), encode(*version(9))}, {NodeId{1}, Role::registrar, {}});
  EXPECT_FALSE(talk_.has_said<TopologyChanged>());
  EXPECT_FALSE(registrar_.is_ready());
  EXPECT_EQ(registrar_.known().topology->version, 9U);
}

TEST_F(Registrar, IsNotReadyIfALaterHistoryAppearsDuringItsFirstRound) {  // N4
  const Ballot own = begun();
  promise(1, own, ballot(1, 1), version(4));
  promise(3, own, ballot(1, 1), version(4));
  ASSERT_EQ(proposed().version, 4U);
  Topology rebuilt = *version(4 + kRestartStep);
  rebuilt.is_rebuilt = true;
  rebuilt.history = rebuilt.version;
  talk_.tell(peer::RegisterState{99, 0, folder(2), ballot(9, 1), encode(rebuilt)}, keeper(2));
  accepted(1, own);
  accepted(3, own);
  EXPECT_FALSE(registrar_.is_ready());
  EXPECT_FALSE(talk_.has_said<TopologyChanged>());
}

TEST_F(Registrar, ProposesAgainWhatTheNewestPromiseHolds) {
  const Ballot ballot = begun();
  promise(1, ballot, test::ballot(1, 1), version(4));
  promise(3, ballot, test::ballot(2, 1), version(5));
  EXPECT_EQ(proposed(), *version(5));
}

TEST_F(Registrar, RaisesAnOldFormatBeforeListenersGetATopology) {  // U1
  auto old = std::make_shared<Topology>(*version(4));
  strip_to_format(*old, 8);
  const Ballot own = begun();
  talk_.tell(peer::RegisterChosen{ballot(1, 1), encode(*old)}, {NodeId{1}, Role::registrar, {}});
  talk_.tell(Listen{}, kMember);
  for (const std::uint32_t node : {1U, 3U}) promise(node, own, ballot(1, 1), old);
  const Topology raised = proposed();
  EXPECT_EQ(raised.version, 5U);
  EXPECT_TRUE(raised.format_9);
  EXPECT_EQ(raised.layout, old->layout);
  accepted(1, own);
  EXPECT_FALSE(registrar_.is_ready());
  EXPECT_FALSE(talk_.has_said<TopologyChanged>());
  accepted(3, own);
  EXPECT_TRUE(registrar_.is_ready());
  EXPECT_EQ(*talk_.said<TopologyChanged>().topology, raised);
}

TEST_F(Registrar, CountsOnlyTheFoldersThatTheTopologyNames) {
  const Ballot ballot = begun();
  promise(1, ballot, test::ballot(2, 1), version(5, 4711));  // it names another folder of node 1
  promise(3, ballot, test::ballot(1, 1), version(4));
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
  promise(2, ballot);
  const Topology next = proposed();
  EXPECT_EQ(next.version, 6U);
  EXPECT_EQ(next.keepers[0], (Keeper{NodeId{1}, 101, 6}));  // and admits the one that is there
  // In the second phase it does not count either: those of the topology that this was made from decide.
  accepted(1, ballot);
  accepted(3, ballot);
  EXPECT_FALSE(registrar_.is_ready());
  accepted(2, ballot);
  EXPECT_TRUE(registrar_.is_ready());
}

TEST_F(Registrar, AKeeperThatWasAdmittedButDoesNotKnowItDoesNotCount) {
  const Ballot ballot = begun();
  const TopologyPtr admitting = version(8, {{NodeId{1}, 101, 8}, {NodeId{2}, 102, 1}, {NodeId{3}, 103, 1}});
  promise(3, ballot, test::ballot(1, 1), admitting);
  promise(1, ballot);  // since 1, as it believes
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
}

// All who knew that it was chosen have lost their folders, and so have the keepers that chose it.
TEST_F(Registrar, RebuildsAStuckRegisterOnlyWithConsent) {
  const TopologyPtr admitting = version(9, {{NodeId{1}, 101, 8}, {NodeId{2}, 102, 7}, {NodeId{3}, 103, 1}});
  const auto run_round = [&] {
    const Ballot ballot = begun();
    promise(1, ballot);
    promise(2, ballot);
    promise(3, ballot, test::ballot(1, 1), admitting);
  };
  for (int round = 0; round < 30; ++round) {
    run_round();
    ASSERT_FALSE(talk_.has_said<peer::RegisterAccept>());
  }
  talk_.tell(ChangeLayout{5, {rpc::ControlAction::rebuild_keepers, "", ""}}, kListener);
  EXPECT_EQ(talk_.said<ControlReport>().code, Errc::ok);
  run_round();
  const Topology anew = proposed();
  EXPECT_GT(anew.version, 1000U);
  EXPECT_EQ(anew.keepers, (std::vector<Keeper>{{NodeId{1}, 101, 1}, {NodeId{2}, 102, 1}, {NodeId{3}, 103, 1}}));
}

TEST_F(Registrar, GivesANewKeeperTimeToLearnOfItsSeatAfterRoundsThatFailedForOtherReasons) {
  const TopologyPtr moved = version(8, {{NodeId{1}, 101, 8}});
  talk_.tell(peer::RegisterChosen{ballot(1, 1), encode(*moved)}, {NodeId{3}, Role::registrar, {}});
  for (int step = 0; step < 300; ++step) talk_.pass(100ms);  // nobody answers
  ASSERT_GT(registrar_.rounds_begun(), 10U);
  talk_.forget();
  for (std::uint32_t node = 2; node <= moved->nodes.size(); ++node)
    talk_.tell(peer::RegisterState{99, 0, folder(node), ballot(1, 1), ""}, keeper(node));
  promise(1, begun());
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
}

TEST_F(Registrar, GivesTheNewKeepersOfEachTopologyTimeToLearnOfTheirSeats) {
  for (std::uint64_t since = 8; since < 28; ++since) {
    const Ballot own = begun();
    promise(3, own, ballot(1, 1),
            version(since, {{NodeId{1}, 101, since}, {NodeId{2}, 102, since - 1}, {NodeId{3}, 103, 1}}));
    promise(1, own);
    promise(2, own);
    ASSERT_FALSE(talk_.has_said<peer::RegisterAccept>());
  }
}

/// Nodes 1 and 3 have come back empty, and an operator has agreed to a rebuild.
class ConsentingRegistrar : public Registrar {
 protected:
  ConsentingRegistrar() {
    learn(version(4, lost_keepers()));
    all_promise();
    EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
    talk_.tell(ChangeLayout{5, {rpc::ControlAction::rebuild_keepers, "", ""}}, kListener);
    EXPECT_EQ(talk_.said<ControlReport>().code, Errc::ok);
  }

  static std::vector<Keeper> lost_keepers() { return {{NodeId{1}, 11, 1}, {NodeId{2}, 102, 1}, {NodeId{3}, 13, 1}}; }
  void learn(const TopologyPtr& topology) {
    talk_.tell(peer::RegisterChosen{ballot(topology->version, 1), encode(*topology)}, {NodeId{1}, Role::registrar, {}});
  }
  void all_promise() {
    talk_.forget();
    talk_.pass(1s);  // the previous round ends
    const Ballot ballot = begun();
    for (const std::uint32_t node : {1U, 2U, 3U}) promise(node, ballot);
  }
};

TEST_F(ConsentingRegistrar, KeepsTheConsentWhileItLearnsWhatPrecededTheLoss) {
  learn(version(5, lost_keepers()));
  all_promise();
  EXPECT_GE(proposed().version, 6 + kRestartStep);
}

// Found by distrikv-sim --everything --seed 82001071.
TEST_F(ConsentingRegistrar, RebuildsFromOneTopologyGetDifferentVersions) {
  learn(version(5, lost_keepers()));
  all_promise();
  const std::uint64_t first = proposed().version;
  EXPECT_GE(first, 6 + kRestartStep);
  all_promise();
  EXPECT_NE(proposed().version, first);
}

TEST_F(ConsentingRegistrar, NeedsNewConsentForALaterLoss) {
  learn(version(5));
  learn(version(6, lost_keepers()));
  all_promise();
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
}

/// A node 4, too.
TopologyPtr with_a_fourth(std::uint64_t number, std::vector<Keeper> keepers) {
  auto topology = std::make_shared<Topology>(*version(number, std::move(keepers)));
  topology->nodes.push_back({NodeId{4}, "delta", "h:1", "h:2", "h:3", "h:4", "h:5"});
  return topology;
}

// Who gave two more nodes a seat has gone before it told them.
TEST_F(Registrar, FinishesWhatTheKeepersBeforeItHaveAccepted) {
  Topology one = *version(4);
  one.keepers.resize(1);
  Topology three = *version(5);
  for (std::size_t i = 1; i < 3; ++i) three.keepers[i].since = 5;
  talk_.tell(peer::RegisterChosen{test::ballot(1, 1), encode(one)}, {NodeId{1}, Role::registrar, {}});
  const Ballot ballot = begun();
  promise(1, ballot, test::ballot(2, 1), std::make_shared<const Topology>(three));
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());  // the other two may have chosen something newer
  promise(2, ballot);
  EXPECT_EQ(proposed(), three);
  accepted(1, ballot);
  EXPECT_EQ(talk_.said<peer::RegisterChosen>().ballot, ballot);
  EXPECT_FALSE(registrar_.is_ready());  // that takes a round with the new keepers
}

TEST_F(Registrar, FinishesWhatASoleKeeperHasAcceptedAlthoughAllHaveRestarted) {
  const TopologyPtr three = version(5, {{NodeId{1}, 101, 1}, {NodeId{2}, 102, 5}, {NodeId{3}, 103, 5}});
  const Ballot ballot = begun();
  promise(1, ballot, test::ballot(2, 1), three);
  promise(2, ballot);
  EXPECT_EQ(proposed(), *three);
  accepted(1, ballot);
  EXPECT_EQ(talk_.said<peer::RegisterChosen>().topology, encode(*three));
}

TEST_F(Registrar, SkipsNoVersionInAChangeOfKeepers) {
  get_ready();
  const TopologyPtr four = with_a_fourth(4, version(4)->keepers);
  talk_.tell(ProposeChange{{7, {}, 0, LayoutEdit{0, four->nodes, {{NodeId{1}, NodeId{4}, 104}}}}}, kMember);
  talk_.tell(ProposeChange{{8, {{0, three_keepers()->shards[0], true}}, 700}}, kMember);
  const Ballot ballot = begun();
  promise(1, ballot);
  promise(2, ballot);
  EXPECT_EQ(proposed().version, 5U);
}

TEST_F(Registrar, AsksAReplacedKeeperToVoteOnlyWhenThatDecides) {
  get_ready();
  const TopologyPtr four = with_a_fourth(4, version(4)->keepers);
  talk_.tell(ProposeChange{{7, {}, 0, LayoutEdit{0, four->nodes, {{NodeId{1}, NodeId{4}, 104}}}}}, kMember);
  const Ballot ballot = begun();
  promise(1, ballot);
  promise(2, ballot);
  EXPECT_FALSE(talk_.has_said<peer::RegisterCastingVote>());
  accepted(2, ballot);
  EXPECT_EQ(talk_.said<peer::RegisterCastingVote>().keeper, folder(1));
  accepted(1, ballot);
  EXPECT_EQ(talk_.said<ChangeSettled>().outcome, ChangeOutcome::chosen);
}

TEST_F(Registrar, WithdrawsAChangeThatHasExpired) {
  get_ready();
  talk_.tell(ProposeChange{{7, {{0, three_keepers()->shards[0], true}}}, talk_.now() + 1s}, kMember);
  talk_.pass(1s);
  EXPECT_EQ(talk_.said<ChangeSettled>().outcome, ChangeOutcome::lost);
}

TEST_F(Registrar, AsksTheOtherNodesWhileItIsIsolated) {
  get_ready();
  talk_.tell(peer::RegisterChosen{ballot(70, 3), encode(*with_a_fourth(9, version(4)->keepers))}, keeper(3));
  for (int i = 0; i < 6; ++i) talk_.pass(1s);
  talk_.said<peer::RegisterRecall>();
  EXPECT_EQ(talk_.last_to(), keeper(4));
}

TEST_F(Registrar, AsksTheKeepersThatAPromiseNamesToo) {
  const Ballot ballot = begun();
  const TopologyPtr moved = with_a_fourth(8, {{NodeId{4}, 104, 8}, {NodeId{2}, 102, 1}, {NodeId{3}, 103, 1}});
  promise(2, ballot, test::ballot(1, 1), moved);
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
  talk_.pass(100ms);
  std::set<NodeId> asked;
  while (talk_.has_said<peer::RegisterPrepare>()) {
    talk_.said<peer::RegisterPrepare>();
    asked.insert(talk_.last_to().node);
  }
  EXPECT_TRUE(asked.contains(NodeId{4}));
}

TEST_F(Registrar, TakesForChosenWhatAKeeperHasThatDoesNotNameIt) {
  get_ready();
  talk_.pass(1100ms);
  const auto poll = talk_.said<peer::RegisterPoll>();
  const TopologyPtr without =
      with_a_fourth(9, {{NodeId{4}, 104, 9}, {NodeId{2}, 102, 1}, {NodeId{3}, 103, 1}});
  const TopologyPtr with = version(10);
  talk_.tell(peer::RegisterState{poll.process, poll.request, folder(3), ballot(80, 3), encode(*with)},
             keeper(3));
  EXPECT_EQ(registrar_.known().topology->version, 4U);  // its vote alone
  talk_.tell(peer::RegisterState{poll.process, poll.request, folder(1), ballot(70, 3), encode(*without)},
             keeper(1));
  EXPECT_EQ(registrar_.known().topology->version, 9U);
}

TEST_F(Registrar, TellsAKeeperAgainThatItHasGotItsSeat) {
  get_ready();
  const TopologyPtr admitting = version(9, {{NodeId{1}, 101, 9}, {NodeId{2}, 102, 1}, {NodeId{3}, 103, 1}});
  talk_.tell(peer::RegisterChosen{ballot(70, 3), encode(*admitting)}, {NodeId{3}, Role::registrar, {}});
  talk_.forget();
  talk_.pass(1100ms);
  const auto poll = talk_.said<peer::RegisterPoll>();
  talk_.tell(peer::RegisterState{poll.process, poll.request, folder(1), ballot(1, 1), encode(*version(4))},
             keeper(1));
  EXPECT_EQ(talk_.said<peer::RegisterChosen>().topology, encode(*admitting));
  EXPECT_EQ(talk_.last_to(), (Address{NodeId{1}, Role::registrar, {}}));
}

TEST_F(Registrar, TellsWhoBeginsToListenWhatItKnows) {
  get_ready();
  talk_.tell(Listen{}, kMember);
  EXPECT_EQ(talk_.said<TopologyChanged>().topology->version, 4U);
  EXPECT_EQ(talk_.last_to(), kMember);
}

TEST_F(Registrar, TellsWhoseChangeWasChosen) {
  get_ready();
  propose(55);
  const Ballot ballot = begun();
  promise(1, ballot, test::ballot(1, 1), version(4));
  promise(2, ballot, test::ballot(1, 1), version(4));
  const Topology next = proposed();
  EXPECT_EQ(next.version, 5U);
  EXPECT_EQ(next.shards[0].change, 55U);
  EXPECT_EQ(next.shards[0].epoch, Epoch{5});
  accepted(2, ballot);
  EXPECT_FALSE(talk_.has_said<ChangeSettled>());
  accepted(3, ballot);
  const auto settled = talk_.said<ChangeSettled>();
  EXPECT_EQ(talk_.last_to(), kMember);
  EXPECT_EQ(settled.change, 55U);
  EXPECT_EQ(settled.outcome, ChangeOutcome::chosen);
  EXPECT_EQ(*settled.topology, next);
  EXPECT_EQ(talk_.said<peer::RegisterChosen>().topology, encode(next));
  EXPECT_EQ(*talk_.said<TopologyChosen>().topology, next);
  EXPECT_EQ(talk_.said<TopologyChanged>().topology->version, 5U);
}

TEST_F(Registrar, DoesNotTellALostChangeBeforeARoundThatNoEarlierOneCanUndo) {
  get_ready();
  propose(55);
  const Ballot first = begun();
  promise(1, first, ballot(1, 1), version(4));
  promise(2, first, ballot(1, 1), version(4));
  proposed();  // somebody may have accepted it
  auto theirs = std::make_shared<Topology>(*version(5));
  theirs->shards[0].change = 66;
  talk_.tell(peer::RegisterChosen{ballot(50, 3), encode(*theirs)}, {NodeId{3}, Role::registrar, {}});
  EXPECT_FALSE(talk_.has_said<ChangeSettled>());
  talk_.forget();
  talk_.pass(1s);
  const Ballot second = begun();
  EXPECT_GT(second, ballot(50, 3));
  promise(1, second, ballot(50, 3), theirs);
  promise(3, second, ballot(50, 3), theirs);
  EXPECT_FALSE(talk_.has_said<ChangeSettled>());
  accepted(1, second);
  accepted(3, second);
  EXPECT_EQ(talk_.said<ChangeSettled>().outcome, ChangeOutcome::overtaken);
}

TEST_F(Registrar, BacksOffWithAHigherBallotWhenAMajorityRefuses) {
  const Ballot first = begun();
  talk_.tell(peer::RegisterNack{first, ballot(70, 3)}, keeper(1));
  talk_.forget();
  const Ballot second = begun();
  EXPECT_GT(second, ballot(70, 3));
  EXPECT_EQ(second.node, NodeId{2});
  EXPECT_EQ(second.process, 99U);
}

TEST_F(Registrar, SkipsTheBallotsThatADeafRivalMayHaveUsedSinceItsRefusal) {
  talk_.tell(peer::RegisterNack{begun(), ballot(70, 3)}, keeper(1));
  talk_.forget();
  talk_.pass(6s);  // ten rounds that nobody answers
  EXPECT_GT(begun(), ballot(80, 3));
}

TEST_F(Registrar, AReadIsAFullRoundThatBeganLater) {
  get_ready();
  talk_.tell(ReadRegister{5}, kMember);
  const Ballot first = begun();
  talk_.tell(ReadRegister{6}, kMember);  // this round began before
  promise(1, first, ballot(1, 1), version(4));
  promise(3, first, ballot(1, 1), version(4));
  accepted(1, first);
  accepted(3, first);
  EXPECT_EQ(talk_.said<RegisterRead>().token, 5U);
  EXPECT_FALSE(talk_.has_said<RegisterRead>());
  const Ballot second = begun();
  EXPECT_GT(second, first);
}

TEST_F(Registrar, LearnsFromThePollWhatAMajorityHasAccepted) {
  get_ready();
  talk_.pass(2s);
  const auto poll = talk_.said<peer::RegisterPoll>();
  const peer::RegisterState state{poll.process, poll.request, {}, ballot(90, 3), encode(*version(7))};
  auto from = [&](std::uint32_t node) {
    peer::RegisterState one = state;
    one.keeper = folder(node);
    talk_.tell(one, keeper(node));
  };
  from(1);
  from(1);
  EXPECT_EQ(registrar_.known().topology->version, 4U);
  from(3);
  EXPECT_EQ(registrar_.known().topology->version, 7U);
  EXPECT_EQ(talk_.said<TopologyChanged>().topology->version, 7U);
}

TEST_F(Registrar, CountsLateAnswersToAPoll) {
  get_ready();
  talk_.pass(1100ms);
  const auto poll = talk_.said<peer::RegisterPoll>();
  for (int i = 0; i < 3; ++i) talk_.pass(1s);
  for (const std::uint32_t node : {1U, 3U}) {
    talk_.tell(peer::RegisterState{poll.process, poll.request, folder(node), ballot(90, 3), encode(*version(7))},
               keeper(node));
  }
  EXPECT_EQ(registrar_.known().topology->version, 7U);
}

TEST_F(Registrar, GivesMoreTimeToSlowKeepersButNotToSilentOnes) {
  Ballot ballot = begun();
  for (int round = 0; round < 5; ++round) {
    talk_.pass(600ms);
    const Ballot before = std::exchange(ballot, begun());
    EXPECT_GT(ballot, before);
  }
  talk_.pass(600ms);
  promise(1, ballot);
  ballot = begun();
  talk_.pass(1s);
  promise(1, ballot, test::ballot(1, 1), version(4));
  promise(3, ballot, test::ballot(1, 1), version(4));
  EXPECT_EQ(proposed(), *version(4));
}

TEST_F(Registrar, TellsTheAddressesOfItsFileWhateverTheRegisterBeganWith) {
  get_ready();
  auto moved = std::make_shared<Topology>(*version(5));
  const std::string before = moved->nodes[1].rpc;
  moved->nodes[1].rpc = "10.0.0.9:7001";
  talk_.tell(peer::RegisterChosen{ballot(50, 3), encode(*moved)}, {NodeId{3}, Role::registrar, {}});
  EXPECT_EQ(registrar_.known().topology->nodes[1].rpc, "10.0.0.9:7001") << "a change is made from what it is";
  const auto told = talk_.said<TopologyChanged>().topology;
  EXPECT_EQ(told->version, 5U);
  EXPECT_EQ(told->nodes[1].rpc, before);
}

TEST_F(Registrar, SaysWhenItIsIsolatedAndWhenNotAnyMore) {
  get_ready();
  EXPECT_FALSE(registrar_.is_isolated());
  for (int i = 0; i < 5; ++i) talk_.pass(1s);
  EXPECT_TRUE(talk_.said<RegisterReach>().isolated);
  EXPECT_EQ(talk_.last_to(), kListener);
  talk_.forget();
  for (int i = 0; i < 2; ++i) {
    talk_.pass(1s);
    const auto poll = talk_.said<peer::RegisterPoll>();
    for (std::uint32_t node : {1U, 3U})
      talk_.tell(peer::RegisterState{poll.process, poll.request, folder(node), {}, ""}, keeper(node));
  }
  EXPECT_FALSE(talk_.said<RegisterReach>().isolated);
}

TEST_F(Registrar, TellsWhichKeepersAnswerAndForHowLongOthersHaveNot) {
  talk_.tell(StatusQuery{7}, kListener);
  const auto before = talk_.said<RegisterReport>();
  EXPECT_EQ(talk_.last_to(), kListener);
  EXPECT_EQ(before.token, 7U);
  EXPECT_TRUE(before.isolated);
  ASSERT_EQ(before.keepers.size(), 3U);
  for (const KeeperStatus& keeper : before.keepers) EXPECT_FALSE(keeper.reached) << keeper.node;

  get_ready();  // by keepers 1 and 3
  talk_.pass(900ms);
  talk_.tell(StatusQuery{8}, kListener);
  const auto after = talk_.said<RegisterReport>();
  EXPECT_FALSE(after.isolated);
  for (const std::size_t place : {0U, 2U}) {
    EXPECT_TRUE(after.keepers[place].reached);
    EXPECT_EQ(after.keepers[place].silent_ms, 900U);
  }
  EXPECT_FALSE(after.keepers[1].reached);
  EXPECT_GT(after.keepers[1].silent_ms, 900U);
}

TEST_F(Registrar, AKeeperWhoseFolderIsNewIsNotReachedUntilItIsAdmitted) {
  const Ballot ballot = begun();
  talk_.tell(peer::RegisterPromise{ballot, {999, 1}, {}, ""}, keeper(2));
  promise(1, ballot, test::ballot(1, 1), version(4));
  promise(3, ballot, test::ballot(1, 1), version(4));
  accepted(1, ballot);
  accepted(3, ballot);
  talk_.forget();
  talk_.tell(StatusQuery{7}, kListener);
  const auto report = talk_.said<RegisterReport>();
  EXPECT_TRUE(report.keepers[0].reached);
  EXPECT_FALSE(report.keepers[1].reached) << "it had answered before this node knew that";
}

TEST_F(Registrar, IgnoresAnswersToOtherRoundsAndOtherClusters) {
  const Ballot ballot = begun();
  promise(1, {ballot.counter, ballot.node, ballot.process + 1});
  auto foreign = std::make_shared<Topology>(*version(4));
  foreign->id = kCluster + 1;
  promise(1, ballot, test::ballot(1, 1), foreign);
  promise(2, ballot, test::ballot(1, 1), foreign);
  talk_.tell(peer::RegisterPromise{ballot, folder(3), test::ballot(1, 1), "garbage"}, keeper(3));
  EXPECT_FALSE(talk_.has_said<peer::RegisterAccept>());
}

}  // namespace
}  // namespace dkv::test
