// How a primary answers clients and replicas.
#include "actors/primary/primary_actor.hpp"

#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

/// With a log of earlier epochs.
class OldShard : public Shard {
 protected:
  static constexpr Position kHead{Epoch{4}, Seq{17}};
  OldShard() : Shard({}, {}, kHead) {}
};

TEST_F(OldShard, AnswersNothingBeforeItsEpochHasBegun) {  // R6
  ask(get("k"));
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  const auto first = world_.said<AppendFrame>();
  EXPECT_EQ(first.last, (Position{Epoch{5}, Seq{18}}));
  const auto frame = decode_frame(*first.bytes);
  ASSERT_TRUE(frame.has_value());
  EXPECT_EQ(frame->prev, kHead);
  ASSERT_EQ(frame->events.size(), 1U);
  EXPECT_EQ(frame->events[0].type, EventType::epoch_start);
  ask(get("k"));
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  world_.tell(Durable{first.last});
  ask(get("k"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST(ShardOfAnotherCluster, StopsWhenItsLogKnowsTheEpochThatItWasGiven) {  // R6
  Effects made;
  PrimaryActor shard(kPrimary, inheritance({Epoch{4}, Seq{17}}), {}, Epoch{4}, {}, made);
  Conversation world(shard, std::move(made));
  EXPECT_TRUE(shard.has_failed());
  ASSERT_EQ(world.logged().size(), 1U);
  world.tell(ClientRequest{{0, "caller"}, put("k", "v")});
  EXPECT_EQ(error_of(world.said<ClientReply>()), Errc::unavailable);
  EXPECT_FALSE(world.has_said<AppendFrame>());
}

TEST_F(Shard, AcknowledgesAWriteOnlyWhenItIsOnDisk) {  // R2
  serve();
  ask(put("k", "v"));
  EXPECT_FALSE(world_.has_said<ClientReply>());
  const auto append = world_.said<AppendFrame>();
  ASSERT_FALSE(world_.published().empty()) << "the replicas write it to their disks meanwhile";
  EXPECT_EQ(world_.published()[0], append.bytes);  // the same bytes
  world_.tell(Durable{append.last});
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply).code, Errc::ok);
  EXPECT_EQ(result_of(reply).version, append.last);
}

TEST_F(Shard, AReadOfAnUncommittedRecordWaitsForItsCommit) {
  serve();
  ask(put("k", "v"));
  ask(get("k"));
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "v");
}

TEST_F(Shard, AMissWaitsForTheRemovalItSaw) {
  serve();
  ask(put("k", "v"));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  ask(remove("k"));
  ask(get("k"));
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST_F(Shard, AMissOfAKeyThatNobodyTouchedDoesNotWaitForOthersWrites) {
  serve();
  ask(put("k", "v"));
  ask(get("other"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
  ask(remove("another"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST_F(Shard, AReadOfACommittedRecordDoesNotWaitForOthersWrites) {
  serve();
  ask(put("old", "v"));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  ask(put("new", "w"));
  ask(get("old"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "v");
}

TEST_F(Shard, OneTurnIsOneFrame) {
  serve();
  world_.deliver(ClientRequest{{0, "a"}, put("a", "1")});
  world_.deliver(ClientRequest{{0, "b"}, put("b", "2")});
  world_.end_turn();
  const auto append = world_.said<AppendFrame>();
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_EQ(decode_frame(*append.bytes)->events.size(), 2U);
  world_.tell(Durable{append.last});
  EXPECT_EQ(world_.said<ClientReply>().call->origin.connection, "a");
  EXPECT_EQ(world_.said<ClientReply>().call->origin.connection, "b");
}

TEST_F(Shard, ATurnOfLargeValuesIsCutIntoSeveralFrames) {
  serve();
  for (int i = 0; i < 4; ++i) {
    world_.deliver(ClientRequest{{0, "a"}, put("key-" + std::to_string(i), std::string(150 << 10, 'x'))});
  }
  world_.end_turn();
  const auto first = world_.said<AppendFrame>();
  const auto second = world_.said<AppendFrame>();
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_EQ(decode_frame(*first.bytes)->last(), decode_frame(*second.bytes)->prev);
  world_.tell(Durable{first.last});
  world_.said<ClientReply>();
  world_.said<ClientReply>();
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{second.last});
  world_.said<ClientReply>();
  world_.said<ClientReply>();
}

TEST_F(Shard, ACommittedWriteWaitsForEveryCountedReplica) {  // R1
  const Position start = begin({kReplicaNode});
  ask(get("k"));
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, start, {}}, kReplica);
  ask(put("k", "v"));
  const auto append = world_.said<AppendFrame>();
  world_.tell(Durable{append.last});
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(peer::ReplicaAck{kShard, Epoch{0}, append.last, {}}, kReplica);  // of another epoch
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, append.last, {}}, kReplica);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(Shard, AnAcknowledgementIsOfOneProcessOfAReplica) {  // R24
  constexpr std::uint64_t kFirst = peer::kProcessBit | 1;
  constexpr std::uint64_t kNext = peer::kProcessBit | 2;
  const Position start = begin({kReplicaNode});
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, start, kFirst}, kReplica);
  ask(put("k", "v"));
  const Position last = world_.said<AppendFrame>().last;
  world_.tell(Durable{last});
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, last, kFirst}, kReplica);
  EXPECT_FALSE(shard_.went_back(kReplicaNode));
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, start, kNext},
              kReplica);  // from an older copy of its folder
  EXPECT_EQ(shard_.durable_on(kReplicaNode), start.seq);
  EXPECT_TRUE(shard_.went_back(kReplicaNode));
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, last, kFirst}, kReplica);  // of the one that has ended, late
  EXPECT_EQ(shard_.durable_on(kReplicaNode), start.seq);
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, last, kNext}, kReplica);
  EXPECT_FALSE(shard_.went_back(kReplicaNode));
}

TEST_F(Shard, AckLocalWaitsForThisDiskAlone) {
  const Position start = begin({kReplicaNode});
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, start, {}}, kReplica);
  rpc::Request request = put("k", "v");
  request.ack = AckMode::local;
  ask(std::move(request));
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
  ask(get("k"));  // a read never shows what may yet be lost
  EXPECT_FALSE(world_.has_said<ClientReply>());
}

TEST_F(Shard, WhatWasPendingWhenTheDiskFailedIsOfUnknownOutcome) {
  serve();
  ask(put("k", "v"));
  ask(get("k"));
  world_.tell(LogFailed{{Errc::io_error, "the disk is on fire"}});
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unknown_outcome);
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  ask(put("k", "w"));
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  ASSERT_FALSE(world_.logged().empty());
  EXPECT_NE(world_.logged()[0].find("the disk is on fire"), std::string::npos);
}

TEST_F(Shard, BadKeysChangeNothing) {
  serve();
  ask(request_of(
      {{OpCode::put, {"", "v"}}, {OpCode::put, {std::string(481, 'k'), "v"}}, {OpCode::get, {"", ""}}}));
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply, 0).code, Errc::bad_request);
  EXPECT_EQ(result_of(reply, 1).code, Errc::too_large);
  EXPECT_EQ(result_of(reply, 2).code, Errc::bad_request);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Shard, AnEmptyValueIsNotAMissingKey) {
  serve();
  ask(put("k", ""));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  ask(get("k"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(Shard, DeletingAMissingKeyWritesNothing) {
  serve();
  ask(remove("k"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Shard, HeartbeatsCarryTheHeadAndCommit) {
  serve();
  ask(put("k", "v"));
  const auto append = world_.said<AppendFrame>();
  world_.tell(Durable{append.last});
  world_.published().clear();
  world_.pass(100ms);
  ASSERT_EQ(world_.published().size(), 1U);
  const auto heartbeat = decode_frame(*world_.published()[0]);
  EXPECT_TRUE(heartbeat->events.empty());
  EXPECT_EQ(heartbeat->last(), append.last);
  EXPECT_EQ(heartbeat->commit, append.last.seq);
}

TEST_F(OldShard, TrimsItsLogToWhatTheStoreAndEveryCountedReplicaHave) {
  begin({kReplicaNode});
  world_.forget();
  const auto trims_to = [&] {
    world_.tell(CheckpointWritten{{Epoch{4}, Seq{16}}});
    return world_.said<TrimLog>().upto;
  };
  EXPECT_EQ(trims_to(), Seq{0});  // it has said nothing yet
  world_.tell(peer::ReplicaAck{kShard, Epoch{5}, {Epoch{4}, Seq{7}}, {}}, kReplica);
  EXPECT_EQ(trims_to(), Seq{7});
  world_.tell(peer::ReplicaAck{kShard, Epoch{5}, kHead, {}}, kReplica);
  EXPECT_EQ(trims_to(), Seq{16});
}

TEST_F(Shard, TellsItsLeaseAndWhoIsInSync) {
  const Position start = begin({kReplicaNode});
  world_.tell(TopologyChanged{one_shard({kReplicaNode})});
  const auto status = [&] {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status;
  };
  EXPECT_TRUE(status().replicas[0].in_sync);
  EXPECT_TRUE(status().replicas[0].counted);
  EXPECT_TRUE(status().leased);
  EXPECT_EQ(status().lease_ms, 0U) << "nobody grants it";

  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, start, {}}, kReplica);
  shard_.set_lease(world_.now() + 500ms);
  EXPECT_TRUE(status().ready);
  EXPECT_EQ(status().lease_ms, 500U);
  shard_.set_handing_over(true);
  EXPECT_FALSE(status().ready) << "it takes no requests";
  EXPECT_EQ(status().state, "handing_over");
  shard_.set_handing_over(false);
  world_.pass(600ms);
  EXPECT_FALSE(status().leased);
  EXPECT_FALSE(status().ready) << "it answers nobody";
  EXPECT_EQ(status().state, "no_lease");
}

TEST_F(OldShard, ServesPullsFromItsLog) {
  serve();
  const Position head{Epoch{5}, Seq{18}};
  world_.tell(peer::PullRequest{kShard, 11, 22, {}, 1000}, kReplica);
  world_.tell(LogRead{world_.said<ReadLog>().token, LogReach::found, head, "frames"});
  const auto answer = world_.said<peer::PullReply>();
  EXPECT_EQ(world_.last_to(), kReplica);
  EXPECT_EQ(answer.outcome, peer::PullOutcome::ok);
  EXPECT_EQ(answer.process, 11U);
  EXPECT_EQ(answer.request, 22U);
  EXPECT_EQ(answer.epoch, Epoch{5});
  EXPECT_EQ(answer.frames, "frames");
  world_.tell(peer::PullRequest{kShard, 11, 23, {Epoch{3}, Seq{19}}, 1000}, kReplica);
  const std::vector<EpochRange> epochs{{Epoch{4}, Seq{0}, Seq{17}}, {Epoch{5}, Seq{18}, Seq{18}}};
  world_.tell(LogRead{world_.said<ReadLog>().token, LogReach::unknown, head, "", epochs});
  const auto diverged = world_.said<peer::PullReply>();
  EXPECT_EQ(diverged.outcome, peer::PullOutcome::diverged);
  EXPECT_EQ(diverged.epochs, epochs);  // so that the replica finds where the histories part
  world_.tell(peer::PullRequest{kShard, 11, 24, {Epoch{1}, Seq{2}}, 1000}, kReplica);
  world_.tell(LogRead{world_.said<ReadLog>().token, LogReach::too_old, head, ""});
  EXPECT_EQ(world_.said<peer::PullReply>().outcome, peer::PullOutcome::too_old);
}

TEST_F(Shard, ServesPullsOfWhatItsLogDoesNotHaveYet) {
  serve();
  ask(put("k", "1"));
  const auto first = world_.said<AppendFrame>();
  ask(put("k", "2"));
  const auto second = world_.said<AppendFrame>();
  const auto pulled_after = [&](Position from) {
    world_.tell(peer::PullRequest{kShard, 1, 1, from, 1000}, kReplica);
    EXPECT_FALSE(world_.has_said<ReadLog>());
    return world_.said<peer::PullReply>();
  };
  const auto answer = pulled_after(first.last);
  EXPECT_EQ(answer.outcome, peer::PullOutcome::ok);
  EXPECT_EQ(answer.frames, *second.bytes);
  EXPECT_EQ(answer.head, second.last);
  EXPECT_EQ(pulled_after(second.last).frames, "");
  // Another history, though as long.
  world_.tell(peer::PullRequest{kShard, 1, 2, {Epoch{first.last.epoch.value - 1}, first.last.seq}, 1000},
              kReplica);
  EXPECT_TRUE(world_.has_said<ReadLog>());
}

TEST_F(Shard, RefusesAPullOfWhoHasSeenANewerEpoch) {  // R4
  serve();
  world_.tell(peer::PullRequest{kShard, 1, 1, {Epoch{9}, Seq{500}}, 1000}, kReplica);
  EXPECT_EQ(world_.said<peer::PullReply>().outcome, peer::PullOutcome::refused);
  EXPECT_FALSE(world_.has_said<ReadLog>());
}

TEST_F(Shard, AQuestionThatIsRepeatedIsReadOnce) {
  serve();
  const peer::PullRequest request{kShard, 1, 7, {}, 1000};
  world_.tell(request, kReplica);
  world_.tell(request, kReplica);
  world_.said<ReadLog>();
  EXPECT_FALSE(world_.has_said<ReadLog>());
}

TEST_F(Shard, AReadErrorForAReplicaStopsNobodyElse) {
  serve();
  world_.tell(peer::PullRequest{kShard, 1, 7, {}, 1000}, kReplica);
  world_.tell(LogReadFailed{world_.said<ReadLog>().token, {Errc::corrupt, "log-1 at offset 9"}});
  EXPECT_EQ(world_.said<peer::PullReply>().outcome, peer::PullOutcome::refused);
  world_.tell(StatusQuery{1});
  EXPECT_EQ(world_.said<StatusReport>().status.problem, "log-1 at offset 9");
  ask(get("k"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST_F(Shard, AnAckOfWhatWasNeverPublishedDoesNotCount) {
  begin({kReplicaNode});
  world_.tell(peer::ReplicaAck{kShard, Epoch{1}, {Epoch{1}, Seq{900}}, {}}, kReplica);
  ask(get("k"));
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
}

TEST_F(Shard, DelaysRequestsRatherThanOweRepliesWithoutBound) {
  serve();
  ask(put("k", std::string(1 << 20, 'x')));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.forget();
  for (int i = 0; i < 100; ++i) world_.deliver(ClientRequest{{0, "greedy"}, get("k")});
  world_.end_turn();
  for (const int expected : {64, 36}) {
    int served = 0;
    for (; world_.has_said<ClientReply>(); ++served)
      EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
    EXPECT_EQ(served, expected);
    world_.end_turn();
  }
}

TEST_F(Shard, RefusesARequestWhenEarlierRepliesDoNotLeave) {
  serve();
  ask(put("k", std::string(1 << 20, 'x')));  // it does not become durable
  for (int i = 0; i < 65; ++i) ask(get("k"));
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.pass(1s);
  world_.end_turn();
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::overloaded);
  EXPECT_FALSE(world_.has_said<ClientReply>());
}

}  // namespace
}  // namespace dkv::test
