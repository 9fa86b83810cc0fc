// The scenarios with quotas, and more seeds of the one with random faults.
#include <gtest/gtest.h>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Quotas, EveryScenarioHolds) {
  for (const Scenario& scenario : quota_scenarios())
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "") << "distrikv-sim --scenario " << scenario.name;
}

TEST(Quotas, HoldUnderRandomFaults) {
  Scenario scenario = *find_scenario("quotas-hold-under-random-faults");
  for (scenario.seed = 2; scenario.seed <= 2 + seed_count() / 10; ++scenario.seed) {
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "")
        << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
  }
}

}  // namespace
}  // namespace dkv::sim
