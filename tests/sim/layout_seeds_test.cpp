// Nodes, copies, keepers' seats and shards that come and go under load and faults, in simulation.
#include <gtest/gtest.h>
#include <iostream>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Layout, ChangesWhileTheClusterServes) {
  FailoverResult total;
  const std::uint64_t seeds = seed_count() < kManySeeds ? seed_count() : seed_count() / 4;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverResult result = run_layout({.seed = seed});
    ASSERT_EQ(all_of(result.violations), "") << "seed " << seed << ": distrikv-sim --layout --seed " << seed;
    total.acknowledged_writes += result.acknowledged_writes;
    total.take_overs += result.take_overs;
    total.commands += result.commands;
    total.removed += result.removed;
    total.shards_removed += result.shards_removed;
  }
  EXPECT_GT(total.acknowledged_writes, 150 * seeds);
  if (seed_count() >= kManySeeds) {
    EXPECT_GT(total.commands, 3 * seeds);
    EXPECT_GT(total.removed, seeds / 4);
    EXPECT_GT(total.shards_removed, seeds / 4);
  }
  std::cout << seeds << " seeds: " << total.acknowledged_writes << " writes, " << total.take_overs
            << " take-overs, " << total.commands << " commands, " << total.removed << " nodes and "
            << total.shards_removed << " shards removed\n";
}

}  // namespace
}  // namespace dkv::sim
