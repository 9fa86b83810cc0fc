// A primary with two replicas decides which node is at fault (G2, G3, G10).
#include <algorithm>
#include <map>
#include <optional>

#include "tests/actors/member/member_fixture.hpp"

namespace dkv::test {
namespace {

class ThreeCopies : public Member {
 protected:
  static constexpr NodeId kBeta = kReplicaNode;
  static constexpr NodeId kGamma{3};

  struct Replica {
    bool grants = true;
    bool acknowledges = true;
    bool receives = true;  // events
    peer::CopyCondition condition{};
    Position durable{};
  };

  void SetUp() override {
    Topology topology = *topology_;
    topology.nodes.push_back({kGamma, "gamma", "h:1", "h:2", "h:3", "h:4", "h:5"});
    topology_ = std::make_shared<const Topology>(std::move(topology));
    become_first_primary();
    ShardInfo next = shard();
    next.replicas.push_back(kGamma);
    chosen(next, 100);
    learn();
    run_for(2s);
    ASSERT_EQ(shard().in_sync.size(), 2U);
  }

  /// The replicas behave as the test has set, and the register accepts every change.
  void run_for(Duration time) {
    for (const TimePoint end = world_.now() + time; world_.now() < end;) {
      world_.pass(20ms);
      serve_log();
      while (world_.has_said<peer::Heartbeat>()) {
        const auto beat = world_.said<peer::Heartbeat>();
        answer(world_.last_to().node, beat);
      }
      for (auto& [node, replica] : replicas_) {
        if (replica.receives) replica.durable = head();
        if (replica.acknowledges)
          world_.tell(peer::ReplicaAck{kShard, member_.epoch(), replica.durable, {}, kOtherFolder}, at(node));
      }
      if (world_.has_said<ProposeChange>()) choose();
    }
  }
  void answer(NodeId node, const peer::Heartbeat& beat) {
    const Replica& replica = replicas_.at(node);
    if (replica.condition != peer::CopyCondition{}) world_.tell(replica.condition, at(node));
    if (replica.grants)
      world_.tell(peer::LeaseGrant{kShard, beat.epoch, beat.process, beat.sent_ns, kOtherFolder}, at(node));
  }
  static Address at(NodeId node) { return {node, Role::member, kShard}; }

  void kill(NodeId node) {
    Replica& replica = replicas_.at(node);
    replica.grants = replica.acknowledges = replica.receives = false;
  }
  /// Gamma is out of sync. It has just started again, and is opening its log.
  void restart_gamma() {
    kill(kGamma);
    run_for(1500ms);
    ASSERT_EQ(shard().in_sync, std::vector{kBeta});
    replicas_.at(kGamma).condition.is_busy = true;
  }
  void write_what_nobody_receives() {
    for (auto& [node, replica] : replicas_) replica.receives = false;
    put_now("k");
  }
  bool has_given_way() {
    return !shard().in_sync.empty() && std::ranges::any_of(world_.logged(), [](const std::string& line) {
      return line.ends_with("pausing heartbeats");
    });
  }

  std::map<NodeId, Replica> replicas_{{kBeta, {}}, {kGamma, {}}};
};

TEST_F(ThreeCopies, APrimaryWithAThinLinkGivesWayWhileAReplicaRestarts) {
  restart_gamma();
  write_what_nobody_receives();
  run_for(2500ms);
  EXPECT_TRUE(has_given_way());
}

TEST_F(ThreeCopies, ItAlsoGivesWayIfItsHeartbeatsAreStuck) {
  restart_gamma();
  write_what_nobody_receives();
  replicas_.at(kBeta).grants = false;
  run_for(1500ms);
  EXPECT_TRUE(has_given_way());
}

TEST_F(ThreeCopies, ItAlsoGivesWayIfEachWriteIsSlowAndNoReplicaCatchesUp) {
  restart_gamma();
  replicas_.at(kGamma) = {.receives = false};
  const auto write_slowly = [&](int writes) {
    for (int write = 0; write < writes && !has_given_way(); ++write) {
      write_what_nobody_receives();
      run_for(1400ms);
      replicas_.at(kBeta).receives = true;
      run_for(40ms);
    }
  };
  write_slowly(5);
  EXPECT_FALSE(has_given_way());
  write_slowly(5);
  EXPECT_TRUE(has_given_way());
}

TEST_F(ThreeCopies, ADeadLastReplicaIsDroppedSoThatReadsGoOn) {
  restart_gamma();
  write_what_nobody_receives();
  kill(kBeta);
  run_for(1500ms);
  EXPECT_TRUE(shard().in_sync.empty());
}

TEST_F(ThreeCopies, AHiccupOfTheReplicasDoesNotHideLostPackets) {
  for (auto& [node, replica] : replicas_) replica.condition.is_busy = true;
  write_what_nobody_receives();
  run_for(1900ms);
  for (auto& [node, replica] : replicas_) replica.condition = {};
  run_for(2s);
  EXPECT_TRUE(has_given_way());
}

TEST_F(ThreeCopies, ReplicasWhoseDisksHangAreDropped) {
  for (auto& [node, replica] : replicas_) replica.condition.is_busy = true;
  write_what_nobody_receives();
  run_for(2s);
  for (auto& [node, replica] : replicas_) replica.grants = false;
  run_for(1s);
  EXPECT_TRUE(shard().in_sync.empty());
}

// Gamma may be taking a snapshot, which waits for the blocked frame.
TEST_F(ThreeCopies, APrimaryWithABlockedLogGivesWayWhileAReplicaIsOutOfSync) {
  restart_gamma();
  world_.tell(ClientRequest{{0, "writer"}, put("k", "value")});
  world_.said<AppendFrame>();
  world_.tell(LogBlocked{Error{Errc::disk_full, "the disk is full"}});
  run_for(2s);
  EXPECT_EQ(world_.logged().back(), "shard city: this node's log has no space left: pausing heartbeats");
}

TEST_F(ThreeCopies, AFullReplicaReturnsOnlyIfTheOtherOneIsLost) {
  restart_gamma();
  replicas_.at(kGamma) = {.condition = {.is_low = true, .is_full = true}};
  run_for(500ms);
  replicas_.at(kBeta).receives = false;
  put_now("k");
  run_for(700ms);
  replicas_.at(kBeta).receives = true;
  run_for(1s);
  EXPECT_EQ(shard().in_sync, std::vector{kBeta});
  kill(kBeta);
  run_for(2s);
  EXPECT_EQ(shard().in_sync, std::vector{kGamma});
}

}  // namespace
}  // namespace dkv::test
