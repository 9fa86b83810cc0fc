// Backups under random faults, migrations and layout commands, in simulation.
#include <gtest/gtest.h>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Backup, EveryRestorePointIsOneMomentOfTheCluster) {
  const std::uint64_t seeds = seed_count() < kManySeeds ? 2 : seed_count() / 16;
  FailoverResult total;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverOptions options{.seed = seed, .types = true, .backups = true, .transactions = true};
    const bool changes_layout = seed % 2 == 0;
    const FailoverResult result = changes_layout ? run_layout(options) : run_failover(options);
    ASSERT_EQ(all_of(result.violations), "") << "distrikv-sim --backups --types --transactions --seed "
                                             << seed << (changes_layout ? " --layout" : "");
    total.restore_points += result.restore_points;
    total.chains_restarted += result.chains_restarted;
  }
  EXPECT_GT(total.restore_points, 5 * seeds);
  EXPECT_GE(total.chains_restarted, seeds / 4);
}

}  // namespace
}  // namespace dkv::sim
