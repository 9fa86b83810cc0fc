#include "actors/member/node_verdicts.hpp"

#include <gtest/gtest.h>

#include "actors/member/link_probe.hpp"

namespace dkv::test {
namespace {

class Verdicts : public ::testing::Test {
 protected:
  using Wait = NodeVerdicts::Wait;
  using Found = std::map<std::uint32_t, Ailment>;

  void wait_for(std::uint32_t node, Wait kind, int count, Duration wait, Duration pause = {}) {
    for (int i = 0; i < count; ++i) verdicts_.note_wait(NodeId{node}, kind, wait, now_ += pause + wait);
  }
  /// Every tenth answer of node 2 is late.
  void probe_unevenly(bool was_resent) {
    LinkProbe probe(verdicts_, NodeId{2});
    for (int i = 1; i <= 300; ++i) {
      probe.begin(now_ = std::max(now_, probe.due_at()));
      probe.on_answer(was_resent, now_ += i % 10 == 0 ? 201ms : 1ms);
    }
  }
  /// As node 1 reports them.
  Found found() const {
    const NodeHealth health = verdicts_.report(NodeId{1}, now_);
    Found all;
    for (const NodeVerdict& verdict : health.verdicts) all[verdict.node.value] = verdict.ailment;
    return all;
  }

  NodeVerdicts verdicts_;
  TimePoint now_ = TimePoint{} + 1h;
};

TEST_F(Verdicts, OneStallInManyShardsIsNone) {
  for (int shard = 0; shard < 12; ++shard) verdicts_.note_wait(NodeId{2}, Wait::copy, 1min, now_ += 1ms);
  EXPECT_EQ(found(), Found{});
}

TEST_F(Verdicts, AShareThatKeepsAVerdictDoesNotStartOne) {
  wait_for(2, Wait::disk, 100, 150ms, 850ms);
  EXPECT_EQ(found(), Found{});
  wait_for(2, Wait::disk, 10, 200ms, 100ms);
  wait_for(2, Wait::disk, 100, 150ms, 850ms);
  EXPECT_EQ(found(), (Found{{2, Ailment::slow_disk}}));
  now_ += 3s;
  EXPECT_EQ(found(), Found{});
}

TEST_F(Verdicts, AStarvedNodeNeedsALargerShare) {
  for (int i = 0; i < 100; ++i) {
    verdicts_.note_usual(400ms);
    wait_for(2, Wait::copy, 1, 200ms, 300ms);
    ASSERT_EQ(found(), Found{});
  }
}

TEST_F(Verdicts, ALateTimerIsRememberedAsLongAsTheWaitsThatItExplains) {
  verdicts_.note_late_timer(100ms, now_);
  for (int second = 1; second < 15; ++second) {
    wait_for(2, Wait::copy, 1, 300ms, 700ms);
    ASSERT_EQ(found(), Found{}) << second;
  }
  wait_for(2, Wait::copy, 2, 300ms, 700ms);
  EXPECT_EQ(found(), (Found{{2, Ailment::slow}}));
}

TEST_F(Verdicts, LateProbesCountOnlyIfPacketsAreLost) {
  probe_unevenly(false);
  EXPECT_EQ(found(), Found{});
  probe_unevenly(true);
  EXPECT_EQ(found(), (Found{{2, Ailment::bad_link}}));
}

TEST_F(Verdicts, ANodeThatLosesLargePacketsIsABadPrimaryAndAGoodReplica) {
  const NodeHealth nothing_wrong;
  EXPECT_EQ(verdicts_.fitness(NodeId{2}, nullptr, now_), Fitness::doubtful);
  EXPECT_EQ(verdicts_.fitness(NodeId{2}, &nothing_wrong, now_), Fitness::sound);
  wait_for(2, Wait::large_packet, 3, 2s);
  EXPECT_EQ(verdicts_.fitness(NodeId{2}, &nothing_wrong, now_), Fitness::sick);
  EXPECT_FALSE(verdicts_.is_sick(NodeId{2}, now_));
}

TEST_F(Verdicts, TwoBadLinksBlameTheirCommonEndUnlessAsManyAreGood) {
  wait_for(2, Wait::large_packet, 3, 2s);
  wait_for(3, Wait::large_packet, 3, 2s);
  EXPECT_EQ(found(), (Found{{1, Ailment::bad_link}}));
  for (const std::uint32_t node : {4U, 5U}) verdicts_.note_large_probe_passed(NodeId{node}, now_);
  EXPECT_EQ(found(), (Found{{3, Ailment::bad_link}}));
}

TEST_F(Verdicts, TheClosedPortOfADeadNodeIsNone) {
  wait_for(2, Wait::connection, 10, 2s);
  EXPECT_EQ(found(), Found{});
}

}  // namespace
}  // namespace dkv::test
