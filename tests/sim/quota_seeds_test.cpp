// The scenarios with quotas, and more seeds of those with random faults.
#include <gtest/gtest.h>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Quotas, EveryScenarioHolds) {
  for (const Scenario& scenario : quota_scenarios())
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "") << "distrikv-sim --scenario " << scenario.name;
}

void run_quota_seeds(const char* name, std::uint64_t seeds) {
  Scenario scenario = *find_scenario(name);
  for (scenario.seed = 2; scenario.seed <= 2 + seeds; ++scenario.seed) {
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "")
        << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
  }
}

TEST(Quotas, HoldUnderRandomFaults) { run_quota_seeds("quotas-hold-under-random-faults", seed_count() / 10); }

TEST(Quotas, EvictionFollowsTheModel) {
  run_quota_seeds("eviction-model-on-one-node", seed_count() / 100);
  run_quota_seeds("eviction-model-on-three-nodes", seed_count() / 20);
  run_quota_seeds("eviction-model-on-five-nodes", seed_count() / 100);
}

}  // namespace
}  // namespace dkv::sim
