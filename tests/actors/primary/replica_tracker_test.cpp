#include "actors/primary/replica_tracker.hpp"

#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

class ReplicaTrackerTest : public testing::Test {
 protected:
  void ack(NodeId node, std::uint64_t seq) {
    peer::ReplicaAck message;
    message.epoch = state_.epoch;
    message.durable = {state_.epoch, Seq{seq}};
    tracker_.on_ack(node, message, {state_.epoch, Seq{100}}, now_);
  }

  TopologyPtr topology_ = one_shard();
  PrimaryState state_{.self = kPrimary,
                      .copy = inheritance().copy,
                      .topology = topology_,
                      .shard = topology_->find_shard(kShard),
                      .epoch = Epoch{2}};
  ReplicaTracker tracker_{state_, {}, {}};
  TimePoint now_ = TimePoint{} + 1000s;
};

TEST_F(ReplicaTrackerTest, OnlyCountedReplicasHoldBackACommit) {
  const NodeId slow{3};
  ack(kReplicaNode, 9);
  ack(slow, 4);
  EXPECT_EQ(tracker_.replicated(), Seq{UINT64_MAX});
  tracker_.set_counted({kReplicaNode});
  EXPECT_EQ(tracker_.replicated(), Seq{9});
  tracker_.set_counted({kReplicaNode, slow});
  EXPECT_EQ(tracker_.replicated(), Seq{4});
  tracker_.on_snapshot_request(kReplicaNode, now_);
  EXPECT_EQ(tracker_.replicated(), Seq{});
}

TEST_F(ReplicaTrackerTest, ARoomReportLapsesWhenTheReplicaIsHeardWithoutOne) {
  tracker_.on_room_report(kReplicaNode, 1000, now_);
  EXPECT_EQ(tracker_.replica_without_room(999), NodeId{});
  EXPECT_EQ(tracker_.replica_without_room(1000), kReplicaNode);
  now_ += 3s;
  ack(kReplicaNode, 1);
  EXPECT_EQ(tracker_.replica_without_room(1000), NodeId{});
}

}  // namespace
}  // namespace dkv::test
