// Sick machines, in simulation.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(SickSeeds, EveryWriteIsOnTwoDisks) {
  std::uint64_t writes = 0;
  const std::uint64_t seeds = std::max<std::uint64_t>(seed_count() / 4, 2);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverResult result = run_sick({.seed = seed});
    ASSERT_EQ(all_of(result.violations), "") << "distrikv-sim --sick --seed " << seed;
    writes += result.acknowledged_writes;
  }
  EXPECT_GT(writes, 150 * seeds);
}

TEST(SickSeeds, TwoHealthyNodesServeAndLoseNothing) {
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(seed_count() / 4, 2); ++seed)
    ASSERT_EQ(all_of(run_one_sick({.seed = seed}).violations), "")
        << "distrikv-sim --one-sick --seed " << seed;
}

TEST(SickSeeds, ShardsServeDespiteTwoFaults) {
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(seed_count() / 8, 2); ++seed)
    ASSERT_EQ(all_of(run_two_sick({.seed = seed}).violations), "")
        << "distrikv-sim --scenario any-two-faults-at-once --seed " << seed;
}

TEST(SickSeeds, WritesResumeAfterRestartsBesideAWrongMtu) {
  Scenario scenario = *find_scenario("any-restarts-beside-a-wrong-mtu");
  for (scenario.seed = 1; scenario.seed <= std::max<std::uint64_t>(seed_count() / 8, 2); ++scenario.seed)
    ASSERT_EQ(all_of(run_scenario(scenario, {}).violations), "")
        << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
}

}  // namespace
}  // namespace dkv::sim
