// Data folders that are lost, emptied in part or set back, in simulation: no living copy may be forgotten.
#include <gtest/gtest.h>
#include <iostream>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Folders, NoLivingCopyIsForgotten) {
  FailoverResult total;
  const std::uint64_t seeds = seed_count() < kManySeeds ? seed_count() : seed_count() / 4;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverResult result = run_folders({.seed = seed});
    ASSERT_EQ(all_of(result.violations), "") << "seed " << seed << ": distrikv-sim --folders --seed " << seed;
    total.acknowledged_writes += result.acknowledged_writes;
    total.take_overs += result.take_overs;
    total.wiped += result.wiped;
    total.set_back += result.set_back;
  }
  EXPECT_GT(total.acknowledged_writes, 150 * seeds);
  if (seed_count() >= kManySeeds) {
    EXPECT_GT(total.wiped, seeds);
    EXPECT_GT(total.set_back, seeds / 4);
  }
  std::cout << seeds << " seeds: " << total.acknowledged_writes << " writes, " << total.take_overs
            << " take-overs, " << total.wiped << " nodes lost folders, " << total.set_back
            << " got older ones\n";
}

TEST(Folders, Scenarios) {
  for (const Scenario& scenario : folder_scenarios())
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "") << "distrikv-sim --scenario " << scenario.name;
}

TEST(Histories, EveryScenarioHolds) {
  for (const Scenario& scenario : history_scenarios())
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "") << "distrikv-sim --scenario " << scenario.name;
}

TEST(Volumes, EveryScenarioHolds) {
  for (const Scenario& scenario : volume_scenarios())
    EXPECT_EQ(all_of(run_scenario(scenario).violations), "") << "distrikv-sim --scenario " << scenario.name;
}

}  // namespace
}  // namespace dkv::sim
