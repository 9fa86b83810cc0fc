// The stages to which a primary attributes the time of a slow request.
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

using StageTimes = std::map<std::string_view, std::uint64_t>;  // in ms

constexpr NodeId kOtherReplica{3};

StageTimes times_of(const RequestTrace& trace) {
  StageTimes times;
  for (std::size_t i = 0; i < kStages; ++i) {
    const auto stage = static_cast<Stage>(i);
    if (trace[stage] != Duration::zero()) times[name_of(stage)] = in_ms(trace[stage]);
  }
  return times;
}

class SlowStages : public Shard {
 protected:
  SlowStages() {
    const Position first = begin({kReplicaNode, kOtherReplica});
    acknowledge(kReplicaNode, first);
    acknowledge(kOtherReplica, first);
    world_.forget();
  }

  void acknowledge(NodeId node, Position last) {
    world_.tell(peer::ReplicaAck{kShard, last.epoch, last, {}}, {node, Role::member, kShard});
  }
  Position write(rpc::Request request = put("k", "v")) {
    came_ = world_.now();
    ask(std::move(request));
    return appended().last;
  }
  /// Each time follows the one before it.
  void commit(Position last, Duration sync, Duration other_replica, Duration replica) {
    world_.pass(sync);
    world_.tell(Durable{last});
    world_.pass(other_replica);
    acknowledge(kOtherReplica, last);
    world_.pass(replica);
    acknowledge(kReplicaNode, last);
  }
  RequestTrace next_reply() {
    return attribute(world_.said<ClientReply>().call->reply.trace.get(), came_, world_.now(), false);
  }
  std::optional<Duration> slowness_of_replica() {
    return shard_.copy().measures().latencies().at("beta")->slowness(world_.now());
  }

  TimePoint came_;
};

TEST_F(SlowStages, AFastWriteHasNoTrace) {
  commit(write(), 2ms, 1ms, 1ms);
  EXPECT_EQ(world_.said<ClientReply>().call->reply.trace, nullptr);
}

TEST_F(SlowStages, TheLastReplicaToAcknowledgeIsNamed) {
  commit(write(), 3ms, 1ms, 400ms);
  const RequestTrace trace = next_reply();
  EXPECT_EQ(times_of(trace), (StageTimes{{"sync", 3}, {"replica", 401}}));
  EXPECT_EQ(trace.commit.replica, kReplicaNode);

  const Position last = write();
  world_.tell(Durable{last});
  acknowledge(kReplicaNode, last);
  world_.pass(200ms);
  acknowledge(kOtherReplica, last);
  EXPECT_EQ(next_reply().commit.replica, kOtherReplica);
}

TEST_F(SlowStages, AReplicaThatIsDroppedTakesTheBlameForTheWait) {
  const Position last = write();
  world_.tell(Durable{last});
  acknowledge(kOtherReplica, last);
  world_.pass(900ms);
  shard_.count({kOtherReplica});
  world_.end_turn();
  const RequestTrace trace = next_reply();
  EXPECT_EQ(times_of(trace), (StageTimes{{"replica", 900}}));
  EXPECT_EQ(trace.commit.replica, kReplicaNode);
}

TEST_F(SlowStages, ASlowLocalSyncIsNoReplicasFault) {
  const Position last = write();
  acknowledge(kReplicaNode, last);
  acknowledge(kOtherReplica, last);
  world_.pass(300ms);
  world_.tell(Durable{last});
  EXPECT_EQ(times_of(next_reply()), (StageTimes{{"sync", 300}}));
}

TEST_F(SlowStages, AWriteWithLocalAckWaitsOnlyForTheSync) {
  rpc::Request request = put("k", "v");
  request.ack = AckMode::local;
  const Position last = write(std::move(request));
  world_.pass(300ms);
  world_.tell(Durable{last});
  EXPECT_EQ(times_of(next_reply()), (StageTimes{{"sync", 300}}));
}

TEST_F(SlowStages, AReadOfAnUncommittedWriteCountsFromItsOwnArrival) {
  const Position last = write();
  world_.pass(100ms);
  world_.tell(Durable{last});
  world_.pass(100ms);
  came_ = world_.now();
  ask(get("k"));
  acknowledge(kOtherReplica, last);
  world_.pass(150ms);
  acknowledge(kReplicaNode, last);
  world_.said<ClientReply>();
  EXPECT_EQ(times_of(next_reply()), (StageTimes{{"replica", 150}}));
}

TEST_F(SlowStages, TheTimeBeforeARequestRunsIsItsQueue) {
  const Position last = write();
  came_ -= 120ms;
  commit(last, 30ms, 0ms, 0ms);
  EXPECT_EQ(times_of(next_reply()), (StageTimes{{"queue", 120}, {"sync", 30}}));
}

TEST_F(SlowStages, ACommittedReplyWaitsForTheLease) {
  const Position last = write();
  shard_.set_lease({});
  commit(last, 50ms, 0ms, 0ms);
  world_.pass(100ms);
  world_.end_turn();
  world_.pass(100ms);
  shard_.set_lease(kNever);
  world_.end_turn();
  EXPECT_EQ(times_of(next_reply()), (StageTimes{{"sync", 50}, {"lease", 200}}));
}

TEST_F(SlowStages, AReplicaIsSlowWhileWritesKeepWaitingForIt) {
  for (int i = 0; i < 15; ++i) commit(write(), 1ms, 0ms, 400ms);
  EXPECT_EQ(slowness_of_replica(), 400ms);
  for (int i = 0; i < 2; ++i) commit(write(), 1ms, 0ms, 1ms);
  EXPECT_EQ(slowness_of_replica(), std::nullopt);
  EXPECT_EQ(shard_.copy().measures().writes.value(), 17U);
}

TEST_F(SlowStages, OneStallOfAReplicaIsOneSampleHoweverManyWritesItDelays) {
  std::vector<Position> frames;
  for (int i = 0; i < 30; ++i) {
    ask(put("k", "v"));
    world_.pass(CommitQueue::kMaxHoldTime);
    frames.push_back(appended().last);
    world_.tell(Durable{frames.back()});
    acknowledge(kOtherReplica, frames.back());
    world_.pass(300ms);
  }
  for (const Position last : frames) {
    acknowledge(kReplicaNode, last);
    EXPECT_EQ(slowness_of_replica(), std::nullopt);
  }
}

TEST(SlowStage, APacedReplyIsThrottled) {
  const TimePoint came = TimePoint{} + 1000s;
  ReplyQueue replies(kPrimaryNode, 25ms);
  Effects out;
  replies.push({std::make_unique<Call>(), {.not_before = came + 150ms}});
  replies.send(came, true, out);
  replies.send(came + 150ms, true, out);
  const TracePtr trace = std::get<ClientReply>(out.sends.at(0).second).call->reply.trace;
  EXPECT_EQ(times_of(attribute(trace.get(), came, came + 150ms, false)), (StageTimes{{"throttle", 150}}));
}

TEST(SlowStage, ATransactionTakesTheTimeBeforeItsLastCommit) {
  const TimePoint came = TimePoint{} + 1000s;
  TracePtr trace = transaction_trace();
  amend(trace).commit = {came + 200ms, came + 230ms, came + 230ms, kReplicaNode};
  EXPECT_EQ(times_of(attribute(trace.get(), came, came + 230ms, false)),
            (StageTimes{{"transaction", 200}, {"sync", 30}}));
}

TEST(SlowStage, ARequestThatAskedToWaitIsSlowOnlyForItsCommit) {
  const TimePoint came = TimePoint{} + 1000s;
  EXPECT_EQ(times_of(attribute(nullptr, came, came + 2s, true)), StageTimes{});
  RequestTrace trace{.commit = {came + 2s, came + 2300ms, came + 2300ms, kReplicaNode}};
  trace[Stage::lock] = 500ms;
  EXPECT_EQ(times_of(attribute(&trace, came, came + 2300ms, true)), (StageTimes{{"sync", 300}}));
}

}  // namespace
}  // namespace dkv::test
