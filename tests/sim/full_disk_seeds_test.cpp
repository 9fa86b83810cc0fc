// The scenarios with full disks, with other sizes and timings.
#include <gtest/gtest.h>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(FullDiskSeeds, ServiceGoesOnAndDeletesMakeRoom) {
  for (Scenario scenario : full_disk_scenarios()) {
    for (scenario.seed = 1; scenario.seed <= 1 + seed_count() / 100; ++scenario.seed) {
      EXPECT_EQ(all_of(run_scenario(scenario).violations), "")
          << "distrikv-sim --scenario " << scenario.name << " --seed " << scenario.seed;
    }
  }
}

}  // namespace
}  // namespace dkv::sim
