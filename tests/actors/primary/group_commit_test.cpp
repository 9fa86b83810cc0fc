// When a primary holds its open frame for more writes, and what ends that.
#include "messages/admin/backup.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

/// With one counted replica, and three writes that each have a frame and are not yet synced.
class GroupCommit : public Shard {
 protected:
  GroupCommit() {
    acknowledge(begin({kReplicaNode}));
    for (int i = 0; i < 3; ++i) {
      ask(put("early", "v"));
      in_flight_ = world_.said<AppendFrame>().last;
    }
    world_.forget();
  }

  void acknowledge(Position at) {
    peer::ReplicaAck ack;
    ack.epoch = at.epoch;
    ack.durable = at;
    world_.tell(ack, kReplica);
  }
  void hold_a_write() {
    ask(put("held", "v"));
    ASSERT_FALSE(world_.has_said<AppendFrame>());
  }
  /// The number of events in the one frame that has gone to the log and to the replica.
  std::size_t events_sent() {
    const AppendFrame frame = world_.said<AppendFrame>();
    EXPECT_FALSE(world_.has_said<AppendFrame>());
    EXPECT_EQ(shard_.published(), frame.last);
    return frame.bytes ? decode_frame(*frame.bytes)->events.size() : 0;
  }

  Position in_flight_;
};

TEST_F(GroupCommit, WritesShareAFrameUntilEveryCopyHasSyncedTheEarlierOnes) {
  for (int i = 0; i < 5; ++i) hold_a_write();
  world_.tell(Durable{in_flight_});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  acknowledge(in_flight_);
  ASSERT_EQ(world_.published().size(), 1U);
  EXPECT_EQ(decode_frame(*world_.published()[0])->commit, in_flight_.seq);
  EXPECT_EQ(events_sent(), 5U);
  for (int i = 0; i < 3; ++i) world_.said<ClientReply>();
  EXPECT_FALSE(world_.has_said<ClientReply>());
}

TEST_F(GroupCommit, AWriteIsNotHeldOnceTheOthersAreCommitted) {
  world_.tell(Durable{in_flight_});
  acknowledge(in_flight_);
  for (int i = 0; i < 3; ++i) {
    ask(put("key", "v"));
    EXPECT_EQ(events_sent(), 1U);
  }
}

TEST_F(GroupCommit, LaterWritesDoNotExtendTheHold) {
  hold_a_write();
  world_.pass(CommitQueue::kMaxHoldTime - 1ms);
  hold_a_write();
  world_.pass(1ms);
  EXPECT_EQ(events_sent(), 2U);
  EXPECT_GT(shard_.wake_at(), world_.now() + CommitQueue::kMaxHoldTime);
}

TEST_F(GroupCommit, ALargeFrameIsNotHeld) {
  hold_a_write();
  ask(put("large", std::string(CommitQueue::kMaxHeldBytes, 'v')));
  EXPECT_EQ(events_sent(), 2U);
}

TEST_F(GroupCommit, AWriteWithLocalAcknowledgementEndsTheHold) {
  hold_a_write();
  rpc::Request request = put("key", "v");
  request.ack = AckMode::local;
  ask(std::move(request));
  EXPECT_EQ(events_sent(), 2U);
}

TEST_F(GroupCommit, ALeaseEndsTheHold) {
  hold_a_write();
  rpc::Request request;
  request.operations.push_back(
      {.code = OpCode::lease_grant, .key = "key", .value = {}, .ttl = {Ttl::Kind::limited, 10'000}});
  ask(std::move(request));
  EXPECT_EQ(events_sent(), 2U);
}

TEST_F(GroupCommit, AHandoverEndsTheHold) {
  hold_a_write();
  shard_.set_handing_over(true);
  world_.end_turn();
  EXPECT_EQ(events_sent(), 1U);
}

TEST_F(GroupCommit, ASnapshotChunkEndsAFrame) {
  hold_a_write();
  peer::SnapshotRequest request;
  request.max_bytes = 1000;
  world_.tell(request, kReplica);
  EXPECT_EQ(events_sent(), 1U);
}

TEST_F(GroupCommit, ABackupMarkEndsAFrame) {
  hold_a_write();
  rpc::Request request;
  request.type = rpc::Type::maintenance;
  request.maintenance = std::make_shared<const rpc::Maintenance>(
      rpc::Maintenance{kShard, rpc::Service::backup, backup::encode(backup::Query{1, backup::MarkQuery{}})});
  ask(std::move(request));
  EXPECT_EQ(events_sent(), 1U);
}

TEST_F(GroupCommit, ACheckpointEndsAFrame) {
  hold_a_write();
  shard_.copy().checkpoints().request(in_flight_.seq);
  world_.end_turn();
  EXPECT_EQ(events_sent(), 1U);
}

TEST_F(GroupCommit, HeldWritesFailWhenThePrimaryStepsDown) {
  hold_a_write();
  Effects out;
  shard_.step_down("deposed", out);
  ASSERT_EQ(out.sends.size(), 4U);
  EXPECT_EQ(error_of(std::get<ClientReply>(out.sends.back().second)), Errc::unknown_outcome);
  world_.pass(CommitQueue::kMaxHoldTime);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_GT(shard_.wake_at(), world_.now());
}

}  // namespace
}  // namespace dkv::test
