// Healing after two faults at once, in simulation.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(HealSeeds, EveryShardGetsItsCopiesBackAfterTwoFaults) {
  Scenario scenario = *find_scenario("any-two-faults-heal");
  for (scenario.seed = 2; scenario.seed <= std::max<std::uint64_t>(seed_count() / 16, 2); ++scenario.seed) {
    ASSERT_EQ(all_of(run_scenario(scenario).violations), "")
        << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
  }
}

}  // namespace
}  // namespace dkv::sim
