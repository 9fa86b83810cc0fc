#include "actors/clock/clock_actor.hpp"

#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

constexpr std::uint64_t kClockProcess = 7;
constexpr Address kOwnClock{kReplicaNode, Role::clock, kShard};
constexpr Address kOtherClock{kPrimaryNode, Role::clock, kShard};

/// Beside the member on node 2, whose machine was booted since the shard's time was kept.
class SharedClock : public testing::Test {
 protected:
  SharedClock() {
    Effects out;
    actor_.on_start(world_.now(), out);
  }
  /// Answered at once, or so much later.
  void answer(peer::TimeRequest request, Duration time, Duration later = {}) {
    world_.pass(later);
    world_.tell(peer::TimeReply{kShard, request.process, request.sent_ms, in_ms(time)}, kOtherClock);
  }
  peer::TimeRequest asked_after(Duration time) {
    world_.pass(time);
    return world_.said<peer::TimeRequest>();
  }
  Duration time() const { return clock_->at(world_.now()); }

  std::shared_ptr<ShardClock> clock_ =
      std::make_shared<ShardClock>(std::nullopt, MachineTime{"", TimePoint{}, 2h});
  std::shared_ptr<ShardMeasures> measures_ = std::make_shared<ShardMeasures>();
  ClockActor actor_{kOwnClock, clock_, one_shard()->shards[0], kClockProcess, measures_};
  Conversation world_{actor_};
};

TEST_F(SharedClock, AsksWhoMayKnowAndGoesByThat) {
  const auto request = asked_after(0s);
  EXPECT_EQ(world_.last_to(), kOtherClock);
  answer(request, 5h);
  EXPECT_EQ(time(), 5h);
  EXPECT_TRUE(clock_->is_known());
}

TEST_F(SharedClock, AsksAgainSoonUntilItKnowsAndThenEverySecond) {
  asked_after(0s);
  answer(asked_after(100ms), 5h);
  world_.pass(99ms);
  EXPECT_FALSE(world_.has_said<peer::TimeRequest>());
  answer(asked_after(1ms), 5h);
  world_.pass(999ms);
  EXPECT_FALSE(world_.has_said<peer::TimeRequest>());
  asked_after(1ms);
}

TEST_F(SharedClock, TakesNoAnswerThatIsLateOrForAnotherProcess) {
  const auto request = asked_after(0s);
  answer({kShard, kClockProcess + 1, request.sent_ms}, 5h);
  EXPECT_FALSE(clock_->is_known());
  answer(request, 5h, 1001ms);
  EXPECT_FALSE(clock_->is_known());
}

TEST_F(SharedClock, ASlowAnswerSetsItBackOnlyByThePossibleDrift) {
  answer(asked_after(0s), 5h);
  world_.forget();
  answer(asked_after(1s), 5h + 1s, 500ms);
  EXPECT_EQ(time(), 5h + 1500ms - 30ms);
  world_.forget();
  answer(asked_after(1s), 4h);
  EXPECT_EQ(time(), 4h) << "a quick answer is believed";
}

TEST_F(SharedClock, OnceItKnowsOnlyThePrimaryIsAskedAndBelieved) {
  answer(asked_after(0s), 5h);
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].primary = kReplicaNode;
  topology->shards[0].replicas = {kPrimaryNode};
  world_.tell(TopologyChanged{topology});
  world_.pass(1s);
  EXPECT_FALSE(world_.has_said<peer::TimeRequest>());
  answer({kShard, kClockProcess, in_ms(world_.now().time_since_epoch())}, 9h);
  EXPECT_EQ(time(), 5h + 1s);
}

TEST_F(SharedClock, TellsTheTimeIfItKnows) {
  const peer::TimeRequest request{kShard, 99, 123};
  world_.tell(request, kOtherClock);
  EXPECT_FALSE(world_.has_said<peer::TimeReply>());
  clock_->lead();
  world_.tell(request, kOtherClock);
  EXPECT_EQ(world_.said<peer::TimeReply>(), (peer::TimeReply{kShard, 99, 123, in_ms(time())}));
  EXPECT_EQ(world_.last_to(), kOtherClock);
}

TEST_F(SharedClock, KeepsTheLatestBackupTimeAndReportsIt) {
  for (const std::uint64_t time_ms : {500U, 300U, 0U})
    world_.tell(peer::TimeReply{.shard = kShard, .backed_up_ms = time_ms}, kOtherClock);
  EXPECT_EQ(measures_->backed_up_ms.value(), 500U);
  EXPECT_FALSE(clock_->is_known());
  clock_->lead();
  world_.tell(peer::TimeRequest{kShard, 99, 123}, kOtherClock);
  EXPECT_EQ(world_.said<peer::TimeReply>().backed_up_ms, 500U);
}

}  // namespace
}  // namespace dkv::test
