// Damaged stores, in simulation.
#include <algorithm>
#include <gtest/gtest.h>
#include <iostream>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Damage, TheClusterHealsAndLosesNothing) {
  FailoverResult total;
  // The totals below vary too much over a dozen runs.
  const std::uint64_t seeds = std::max<std::uint64_t>(seed_count() / 8, seed_count() >= kManySeeds ? 25 : 2);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const bool repeats = seed % 2 == 0;
    const FailoverResult result = run_damage({.seed = seed, .repeats = repeats});
    ASSERT_EQ(all_of(result.violations), "")
        << "distrikv-sim --damage --seed " << seed << (repeats ? " --repeats" : "");
    ASSERT_LE(result.rebuilds, result.damaged) << "seed " << seed << ": a repair was repeated";
    total.acknowledged_writes += result.acknowledged_writes;
    total.damaged += result.damaged;
    total.rebuilds += result.rebuilds;
    total.damage_undone += result.damage_undone;
  }
  EXPECT_GT(total.acknowledged_writes, 150 * seeds);
  if (seed_count() >= kManySeeds) {
    EXPECT_GT(total.rebuilds, 2 * seeds);
    EXPECT_GT(total.rebuilds, total.damage_undone);
  }
  std::cout << seeds << " seeds: " << total.damaged << " copies damaged, " << total.rebuilds << " rebuilt, "
            << total.damage_undone << " without a sound copy\n";
}

}  // namespace
}  // namespace dkv::sim
