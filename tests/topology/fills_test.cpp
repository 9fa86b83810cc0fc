#include "topology/fills.hpp"

#include <gtest/gtest.h>

#include "topology/codec.hpp"
#include "topology/plan/cancel_fills.hpp"
#include "topology/toml.hpp"

namespace dkv {
namespace {

/// One shard is in sync on a, b and c. Node d is empty.
class Fills : public ::testing::Test {
 protected:
  static constexpr NodeId kB{2};
  static constexpr NodeId kC{3};
  static constexpr NodeId kD{4};

  Fills() {
    std::string text = "[cluster]\nname = 'c'\nkeepers = ['a']\n";
    for (const char name : std::string("abcd"))
      text += std::string("[[node]]\nname = '") + name + "'\nhost = 'host-" + name + "'\n";
    now_ = *parse_topology(text + "[[shard]]\nname = 's'\nprimary = 'a'\nreplicas = ['b', 'c']\n", "file");
    now_.change = 7;
    now_.keepers[0].incarnation = 1;
    now_.transactions = now_.resilience = now_.format_8 = now_.format_9 = true;
    admit(kB);
    admit(kC);
  }

  const ShardInfo& shard() const { return now_.shards[0]; }
  void apply(TopologyChange change) {
    change.id = 100 + now_.version;
    now_ = successor_of(now_, change.id);
    const auto made = make_change(now_, change);
    ASSERT_TRUE(made) << made.error().message;
  }
  void edit(const auto& change) {
    ShardInfo next = shard();
    change(next);
    apply({0, {{next.change, next}}});
  }
  void admit(NodeId node) {
    edit([&](ShardInfo& next) {
      next.in_sync.push_back(node);
      set_folder(next, node, 1);
    });
  }
  void drop(NodeId node) {
    edit([&](ShardInfo& next) { std::erase(next.in_sync, node); });
  }
  void add_d(const std::vector<StandIn>& pairs = {}) {
    edit([&](ShardInfo& next) {
      next.replicas.push_back(kD);
      next.stand_ins = pairs;
    });
  }
  /// Takes the steps of the command, and returns how many there were.
  int run(rpc::ControlAction action) {
    for (int steps = 0; steps < 5; ++steps) {
      const auto step = next_step(now_, {action, "", ""}, {});
      if (!step || !step->change) return step && step->awaits.empty() ? steps : -1;
      apply(*step->change);
    }
    return -1;
  }
  std::optional<std::uint64_t> rate_of(NodeId node) const { return fill_rate(now_, shard(), node); }

  Topology now_;
};

TEST_F(Fills, ACopyIsNewUntilItIsFirstInSync) {
  add_d();
  drop(kC);
  EXPECT_EQ(decode_topology(encode(now_))->shards[0].new_copies, std::vector{kD});
  admit(kD);
  drop(kD);
  EXPECT_FALSE(is_new_copy(shard(), kD));
}

TEST_F(Fills, AForcedPromotionMakesNoCopyNew) {
  edit([](ShardInfo& next) {
    next.in_sync.clear();
    next.folders.clear();
  });
  EXPECT_TRUE(shard().new_copies.empty());
}

TEST_F(Fills, OneLimitAppliesToEveryNewCopy) {
  add_d();
  drop(kC);
  now_.move_rate = 1024;
  for (const auto& pairs : {std::vector<StandIn>{}, {{kD, kC, false}}, {{kD, kC, true}}}) {
    now_.shards[0].stand_ins = pairs;
    EXPECT_EQ(rate_of(kD), 1024U);
  }
  EXPECT_EQ(rate_of(kC), std::nullopt);
}

TEST_F(Fills, EachPauseHoldsOnlyItsOwnCopies) {
  add_d({{kD, kC, true}});
  now_.move_rate = 0;
  EXPECT_EQ(rate_of(kD), 0U);
  now_.shards[0].stand_ins[0].is_move = false;
  EXPECT_EQ(rate_of(kD), kAnyMoveRate);
  now_.move_rate = kAnyMoveRate;
  now_.healing.pause_ms = 1000;
  EXPECT_EQ(rate_of(kD), 0U);
  now_.shards[0].stand_ins[0].is_move = true;
  EXPECT_EQ(rate_of(kD), kAnyMoveRate);
}

TEST_F(Fills, AnUrgentFillIsNotPaced) {
  add_d({{kD, kC, true}});
  drop(kB);
  drop(kC);
  for (const std::uint64_t rate : {0U, 1024U}) {
    now_.move_rate = rate;
    EXPECT_EQ(rate_of(kD), std::nullopt);
  }
}

TEST_F(Fills, TheMoveOfASingleCopyIsNotUrgent) {
  for (const NodeId node : {kB, kC}) apply({0, {without_copy(shard(), node)}});
  add_d({{kD, shard().primary, true}});
  now_.move_rate = 0;
  EXPECT_TRUE(is_fill_paused(now_, shard(), kD));
}

TEST_F(Fills, OnlyRebalanceStopCancelsAMove) {
  add_d({{kD, kC, true}});
  EXPECT_EQ(run(rpc::ControlAction::set_healing), 1);
  EXPECT_TRUE(is_member(shard(), kD));
  EXPECT_EQ(run(rpc::ControlAction::stop_moves), 1);
  EXPECT_EQ(shard().replicas, (std::vector{kB, kC}));
  EXPECT_EQ(run(rpc::ControlAction::stop_moves), 0);
}

TEST_F(Fills, AMoveGoesOnOnceTheShardDependsOnIt) {
  add_d({{kD, kC, true}});
  admit(kD);
  drop(kC);
  EXPECT_EQ(run(rpc::ControlAction::stop_moves), 0);
}

TEST_F(Fills, OnlyHealOffCancelsAStandInThatIsFilling) {
  drop(kC);
  add_d({{kD, kC, false}});
  EXPECT_EQ(run(rpc::ControlAction::stop_moves), 0);
  EXPECT_EQ(run(rpc::ControlAction::set_healing), 2);
  EXPECT_EQ(shard().replicas, (std::vector{kB, kC}));
}

TEST_F(Fills, HealOffKeepsAStandInThatHasBeenInSync) {
  drop(kC);
  add_d({{kD, kC, false}});
  admit(kD);
  drop(kD);
  EXPECT_EQ(run(rpc::ControlAction::set_healing), 1);
  EXPECT_TRUE(is_member(shard(), kD));
}

}  // namespace
}  // namespace dkv
