// Leases, locks and waits under random faults, in simulation.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(LeaseSeeds, KeysLiveAsLongAsTheirLeasesAndLocksAreFairAndFenced) {
  const std::uint64_t seeds = std::max<std::uint64_t>(seed_count() / 12, 2);
  std::uint64_t updates = 0;
  std::uint64_t expiries = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const bool is_cold = seed % 2 == 0;
    const FailoverResult result = run_sharded({.seed = seed, .slow_reads = is_cold, .leases = true});
    ASSERT_EQ(all_of(result.violations), "")
        << "distrikv-sim --leases --seed " << seed << (is_cold ? " --slow-reads" : "");
    updates += result.locked_updates;
    expiries += result.expired_leases;
  }
  EXPECT_GT(updates, 10 * seeds);
  EXPECT_GT(expiries, seeds);
}

TEST(LeaseSeeds, InACalmClusterLeasesEndAndWaitersWakeOnTime) {
  const FailoverResult result = run_sharded({.seed = 1, .causes_faults = false, .leases = true});
  EXPECT_EQ(all_of(result.violations), "") << "distrikv-sim --leases --calm --seed 1";
  EXPECT_GT(result.moves, 0U);
  EXPECT_GT(result.expired_leases, 0U);
  EXPECT_GT(result.queued_hand_overs, 20U);
  EXPECT_GT(result.woken_reads, 20U);
}

TEST(LeaseSeeds, SurviveTransactionsCommandsDamageAndLostFolders) {
  if (seed_count() < kManySeeds) GTEST_SKIP() << "scripts/test --long runs it";
  for (std::uint64_t seed = 1; seed <= seed_count() / kManySeeds; ++seed) {
    FailoverOptions options{.seed = seed, .watches = true, .leases = true};
    const std::string replay = "distrikv-sim --leases --watches --seed " + std::to_string(seed);
    EXPECT_EQ(all_of(run_layout(options).violations), "") << replay << " --layout";
    EXPECT_EQ(all_of(run_damage(options).violations), "") << replay << " --damage";
    EXPECT_EQ(all_of(run_folders(options).violations), "") << replay << " --folders";
    options.backups = true;
    EXPECT_EQ(all_of(run_transactions(options).violations), "") << replay << " --transactions --backups";
  }
}

TEST(LeaseSeeds, RepeatExactly) {
  const FailoverOptions options{.seed = 3, .length = 30s, .leases = true};
  EXPECT_EQ(run_sharded(options).trace_hash, run_sharded(options).trace_hash);
}

}  // namespace
}  // namespace dkv::sim
