// Commands about shards and their slots, carried out one change after the other.
#include <gtest/gtest.h>

#include "tests/actors/conversation.hpp"
#include "topology/plan/plan.hpp"

namespace dkv {
namespace {

using rpc::ControlAction;

class ShardPlan : public ::testing::Test {
 protected:
  ShardPlan() : now_(*test::one_shard()) {
    now_.name = "c";
    now_.change = 7;
    now_.keepers = {{test::kPrimaryNode, 11, 1}};
  }
  /// What the members of all shards do: they begin, get in sync, and take the slots that are theirs.
  void settle() {
    for (ShardInfo& shard : now_.shards) {
      if (shard.epoch == Epoch{}) shard.epoch = Epoch{now_.version};
      shard.in_sync = shard.replicas;
    }
    if (now_.placement != 0) now_.slots = now_.goal;
  }
  /// How many changes it takes until it waits, or is done; an error ends it.
  Result<int> carry_out(const rpc::Control& command) {
    for (int changes = 0;; ++changes) {
      auto next = next_step(now_, command, {});
      if (!next) return next.error();
      awaits_ = next->awaits;
      if (!next->change) return changes;
      next->change->id = 100 + now_.version;
      told_ = describe(now_, *next->change);
      EXPECT_EQ(fit_of(now_, *next->change), Fit::fits);
      Topology made = successor_of(now_, 200 + now_.version);
      if (auto done = make_change(made, *next->change); !done) return done.error();
      now_ = std::move(made);
    }
  }
  int add(const std::string& name, std::uint64_t weight = 1) {
    const rpc::Control command{ControlAction::add_shard, name, "", {"alpha", "beta"}, weight};
    int changes = *carry_out(command);
    settle();
    changes += *carry_out(command);
    return changes;
  }
  Result<int> ask(ControlAction action, const std::string& shard = "", std::uint64_t amount = 0) {
    return carry_out({action, shard, "", {}, amount});
  }
  std::size_t slots_of(const std::string& shard) const {
    const ShardInfo* found = now_.find_shard(shard);
    if (found == nullptr) return 0;
    return static_cast<std::size_t>(std::count(now_.goal.begin(), now_.goal.end(), found->id));
  }

  Topology now_;
  std::string awaits_;  // after the last command
  std::string told_;    // of the last change
};

TEST_F(ShardPlan, AShardGetsItsShareOnceItsCopiesAreInSync) {
  const rpc::Control pune{ControlAction::add_shard, "pune", "", {"alpha", "beta"}, 3};
  EXPECT_EQ(*carry_out(pune), 1);
  EXPECT_EQ(awaits_, "waiting for the replicas of shard pune to catch up");
  EXPECT_EQ(slots_of("pune"), 0U);
  settle();
  EXPECT_EQ(*carry_out(pune), 1);
  EXPECT_EQ(told_, "shard pune has weight 3; 12288 slots from city to pune");
  EXPECT_EQ(awaits_, "12288 slots from city to pune");
  EXPECT_EQ(slots_of("pune"), 12288U);
  settle();
  EXPECT_EQ(*carry_out(pune), 0);
  EXPECT_EQ(awaits_, "");
}

TEST_F(ShardPlan, AShardGoesOnceOthersHaveItsSlots) {
  add("pune");
  settle();
  EXPECT_EQ(*ask(ControlAction::remove_shard, "pune"), 1);
  EXPECT_EQ(awaits_, "8192 slots from pune to city");
  settle();
  EXPECT_EQ(*ask(ControlAction::remove_shard, "pune"), 1);
  EXPECT_EQ(now_.find_shard("pune"), nullptr);
  EXPECT_EQ(*ask(ControlAction::remove_shard, "pune"), 0);
  add("pune");
  EXPECT_EQ(now_.find_shard("pune")->id, ShardId{3}) << "an id is used once";
}

TEST_F(ShardPlan, TheLastShardOfItsKindStays) {
  EXPECT_FALSE(ask(ControlAction::remove_shard, "city"));
  const rpc::Control cache{ControlAction::add_shard, "cache", "memory", {"alpha"}, 1};
  ASSERT_TRUE(carry_out(cache));
  settle();
  ASSERT_TRUE(carry_out(cache));
  EXPECT_EQ(slots_of("cache"), 0U) << "records go to no other kind of store";
  EXPECT_FALSE(ask(ControlAction::remove_shard, "city"));
}

TEST_F(ShardPlan, TheOnlyVolatileShardCanBeRemovedIfItHasNoSlots) {
  const rpc::Control cache{ControlAction::add_shard, "cache", "memory", {"alpha"}, 1};
  ASSERT_TRUE(carry_out(cache));
  settle();
  ASSERT_TRUE(carry_out(cache));
  ASSERT_TRUE(ask(ControlAction::remove_shard, "cache"));
  EXPECT_EQ(now_.find_shard("cache"), nullptr);
}

TEST_F(ShardPlan, ADurableShardDoesNotPassForAVolatileOne) {
  EXPECT_FALSE(carry_out({ControlAction::add_shard, "city", "memory", {"alpha"}, 1}));
}

TEST_F(ShardPlan, ACommandWhoseMovesWereStoppedIsNotDone) {
  add("pune");
  const rpc::Control rebalance{ControlAction::rebalance, "", ""};
  CommandProgress progress;
  EXPECT_TRUE(progress.observe(now_, rebalance));
  ASSERT_TRUE(ask(ControlAction::stop_moves));
  EXPECT_FALSE(progress.observe(now_, rebalance));
  EXPECT_FALSE(ask(ControlAction::add_shard, "pune", 1));
  EXPECT_FALSE(ask(ControlAction::weigh_shard, "pune", 1));
}

TEST_F(ShardPlan, WeightsSayWhoHasHowMuch) {
  add("pune");
  settle();
  EXPECT_EQ(*ask(ControlAction::weigh_shard, "pune", 3), 1);
  EXPECT_EQ(slots_of("pune"), 12288U);
  EXPECT_EQ(*ask(ControlAction::weigh_shard, "pune", 3), 0);
  EXPECT_FALSE(ask(ControlAction::weigh_shard, "pune", 0));
  EXPECT_FALSE(ask(ControlAction::weigh_shard, "pune", 1001));
  EXPECT_FALSE(ask(ControlAction::weigh_shard, "nobody", 1));
}

TEST_F(ShardPlan, AddingAShardAgainGivesItNoOtherWeight) {
  add("pune", 2);
  settle();
  const rpc::Control again{ControlAction::add_shard, "pune", "", {"alpha"}, 0};
  EXPECT_EQ(*carry_out(again), 0);
  const auto heavier = ask(ControlAction::add_shard, "pune", 3);
  ASSERT_FALSE(heavier);
  EXPECT_NE(heavier.error().message.find("already exists with weight 2"), std::string::npos);
  EXPECT_FALSE(ask(ControlAction::add_shard, "other", 1001));
}

TEST_F(ShardPlan, MovesArePausedAndStopped) {
  add("pune");
  EXPECT_EQ(*ask(ControlAction::limit_moves), 1);
  EXPECT_EQ(*ask(ControlAction::await_moves), 0);
  EXPECT_EQ(awaits_, "moves are paused: 8192 slots from city to pune");
  EXPECT_EQ(*ask(ControlAction::limit_moves, "", 1000), 1);
  EXPECT_EQ(*ask(ControlAction::stop_moves), 1);
  EXPECT_EQ(awaits_, "");
  EXPECT_EQ(slots_of("pune"), 0U);
  EXPECT_EQ(*ask(ControlAction::rebalance), 1);
  EXPECT_EQ(slots_of("pune"), 8192U);
}

TEST_F(ShardPlan, AStoppedRemovalSaysHowToGoOn) {
  add("pune");
  settle();
  ASSERT_TRUE(ask(ControlAction::remove_shard, "pune"));
  ASSERT_TRUE(ask(ControlAction::stop_moves));
  const auto stopped = ask(ControlAction::remove_shard, "pune");
  ASSERT_FALSE(stopped);
  EXPECT_NE(stopped.error().message.find("rebalance first"), std::string::npos);
  ASSERT_TRUE(ask(ControlAction::rebalance));
  settle();
  EXPECT_TRUE(ask(ControlAction::remove_shard, "pune"));
  EXPECT_EQ(now_.find_shard("pune"), nullptr);
}

TEST_F(ShardPlan, APreviewSaysWhatWouldMove) {
  const rpc::Control pune{ControlAction::add_shard, "pune", "", {"alpha", "beta"}, 1};
  EXPECT_EQ(describe(now_, *next_step(now_, pune, {})->change),
            "shard pune is added with weight 1 and receives 8192 slots from city to pune; its nodes are "
            "alpha, beta");
  EXPECT_EQ(describe(now_, *next_step(now_, pune, {})->change, 3),
            "shard pune is added with weight 3 and receives 12288 slots from city to pune; its nodes are "
            "alpha, beta");
}

}  // namespace
}  // namespace dkv
