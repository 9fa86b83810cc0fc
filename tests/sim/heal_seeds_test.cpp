// Healing after two faults at once, and of disks that fill up, in simulation.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

/// Seed 1 runs with all other scenarios.
void expect_to_heal(const std::string& name, std::uint64_t last_seed) {
  Scenario scenario = *find_scenario(name);
  for (scenario.seed = 2; scenario.seed <= std::max<std::uint64_t>(last_seed, 2); ++scenario.seed) {
    ASSERT_EQ(all_of(run_scenario(scenario).violations), "")
        << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
  }
}

TEST(HealSeeds, EveryShardGetsItsCopiesBackAfterTwoFaults) {
  expect_to_heal("any-two-faults-heal", seed_count() / 16);
}

TEST(HealSeeds, ShardsThatOutgrowTheirDisksKeepTwoCopies) {
  expect_to_heal("two-copies-outgrow-their-disks", seed_count() / 32);
  expect_to_heal("three-copies-outgrow-their-disks", seed_count() / 32);
}

}  // namespace
}  // namespace dkv::sim
