// Transactions across shards under random faults, in simulation.
#include <algorithm>
#include <gtest/gtest.h>
#include <iostream>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(TransactionSeeds, AreStrictlySerializableAndLeaveNothingBehind) {
  const std::uint64_t seeds = std::max<std::uint64_t>(seed_count() / 20, 2);
  std::uint64_t transactions = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const bool is_cold = seed % 2 == 0;
    const FailoverResult result = run_transactions({.seed = seed, .slow_reads = is_cold});
    ASSERT_EQ(all_of(result.violations), "")
        << "distrikv-sim --transactions --seed " << seed << (is_cold ? " --slow-reads" : "");
    transactions += result.transactions;
  }
  EXPECT_GT(transactions, 50 * seeds);
  std::cout << seeds << " seeds: " << transactions << " transactions\n";
}

TEST(TransactionSeeds, SurviveCommandsDamageAndLostFolders) {
  if (seed_count() < kManySeeds) GTEST_SKIP() << "scripts/test --long runs it";
  for (std::uint64_t seed = 1; seed <= seed_count() / kManySeeds; ++seed) {
    const FailoverOptions options{.seed = seed, .watches = true, .transactions = true};
    const std::string replay = "distrikv-sim --transactions --watches --seed " + std::to_string(seed);
    EXPECT_EQ(all_of(run_layout(options).violations), "") << replay << " --layout";
    EXPECT_EQ(all_of(run_damage(options).violations), "") << replay << " --damage";
    EXPECT_EQ(all_of(run_folders(options).violations), "") << replay << " --folders";
  }
}

TEST(TransactionSeeds, RepeatExactly) {
  const FailoverOptions options{.seed = 3, .length = 30s};
  EXPECT_EQ(run_transactions(options).trace_hash, run_transactions(options).trace_hash);
}

}  // namespace
}  // namespace dkv::sim
