// Mixes of all faults, commands and features, in simulation.
#include <gtest/gtest.h>

#include "tests/sim/runs/everything.hpp"
#include "tests/sim/runs/topologies.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {

namespace {

/// Finds a seed below `limit` that shows `violation` with the rule disabled. With the rule, that seed must be
/// clean.
void expect_rule_prevents(std::string_view violation, std::uint64_t limit, const auto& violations) {
  std::uint64_t seed = 1;
  while (violations(seed, SafetyRule::disabled()).find(violation) == std::string::npos)
    ASSERT_LT(++seed, limit);
  EXPECT_EQ(violations(seed, {}), "");
}

TEST(EverythingSeeds, AllChecksHold) {
  FailoverResult total;
  for (std::uint64_t seed = 1; seed <= std::min(seed_count(), kManySeeds) / 4; ++seed) {
    const DrawnPlan drawn = draw_everything({.seed = seed});
    const FailoverResult result = run_plan(drawn.plan);
    EXPECT_EQ(all_of(result.violations), "")
        << "distrikv-sim --everything --seed " << seed << ": " << drawn.summary;
    total.acknowledged_writes += result.acknowledged_writes;
    total.take_overs += result.take_overs;
  }
  EXPECT_GT(total.acknowledged_writes, 0U);
  EXPECT_GT(total.take_overs, 0U);
}

TEST(EverythingSeeds, DrawEveryFaultMostlyAtTheNewestFormat) {
  std::set<Fault> faults;
  std::uint64_t newest = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const RunPlan plan = draw_everything({.seed = seed}).plan;
    faults.insert(plan.faults.begin(), plan.faults.end());
    if (plan.options.upgraded) faults.insert(Fault::upgrade);
    newest += !plan.options.upgraded;
  }
  EXPECT_EQ(faults.size(), static_cast<std::size_t>(Fault::forced_promotion) + 1);
  EXPECT_GT(newest, 150U);
}

TEST(EverythingSeeds, NoticeAShardThatStaysDownWhileNodesStayAway) {
  const auto violations = [](std::uint64_t seed, SafetyRule quiet) {
    RunPlan plan{{.seed = seed, .length = 30s, .moves = false}, three_copy_topology, 24s, {Fault::crash}};
    plan.expects_no_operator = true;
    plan.options.breaks = [quiet](NodeOptions& node) {
      node.member_rules.leave_sick_disk = node.member_rules.quiet = quiet;
    };
    return all_of(run_plan(plan).violations);
  };
  expect_rule_prevents("while nodes stay away", 100, violations);
}

TEST(EverythingSeeds, NoticeWritesThatAForcedPromotionDiscards) {
  const auto violations = [](std::uint64_t seed, SafetyRule keep) {
    RunPlan plan{{.seed = seed, .moves = false}, random_topology, 24s, {Fault::forced_promotion}};
    plan.options.scans = false;
    plan.options.breaks = [keep](NodeOptions& node) {
      node.replica_rules.set_aside = node.member_rules.keep_after_force = keep;
    };
    return all_of(run_plan(plan).violations);
  };
  // Not every forced promotion discards a write.
  expect_rule_prevents("neither readable nor set aside", 50, violations);
}

}  // namespace

}  // namespace dkv::sim
