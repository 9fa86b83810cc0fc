// The same random lives as failover_seeds_test.cpp's, with clients who watch.
#include <gtest/gtest.h>
#include <iostream>

#include "tests/sim/runs/presets.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

/// By the seed, what watchers are told comes from memory or mostly from the log.
FailoverOptions watched(std::uint64_t seed) {
  FailoverOptions options{.seed = seed, .watches = true};
  options.breaks = [seed](NodeOptions& node) {
    node.primary.max_recent_bytes = seed % 2 == 0 ? 300 : 8 << 20;
  };
  return options;
}

TEST(WatchSeeds, WatchersAreToldExactlyWhatWasCommittedInItsOrder) {
  const std::uint64_t seeds = std::max<std::uint64_t>(seed_count() / 16, 4);
  FailoverResult total;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const FailoverResult result = run_failover(watched(seed));
    ASSERT_EQ(all_of(result.violations), "") << "seed " << seed;
    total.watched += result.watched;
    total.resumed += result.resumed;
    total.gaps += result.gaps;
  }
  EXPECT_GT(total.watched, 300 * seeds);
  EXPECT_GT(total.resumed, 10 * seeds);
  if (seed_count() >= kManySeeds) {
    EXPECT_GT(total.gaps, 0U);
  }
  std::cout << seeds << " seeds: " << total.watched << " events told, " << total.resumed
            << " watches resumed, " << total.gaps << " gaps told\n";
}

TEST(WatchSeeds, NothingIsLostWithIdleCheckpointsAndASmallMemoryShare) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    const auto share = std::make_shared<MemoryShare>();
    FailoverOptions options{.seed = seed, .watches = true};
    options.breaks = [share](NodeOptions& node) {
      node.copy.idle_after = 100ms;
      node.copy.share = share;
      share->memtable.set(node.copy.freeze_bytes / 2);
      share->unwritten.set(node.copy.max_bytes / 2);
      share->uncommitted.set(1'000);
    };
    ASSERT_EQ(all_of(run_failover(options).violations), "") << "seed " << seed;
    EXPECT_GT(share->releases, 10U) << "seed " << seed;
  }
}

TEST(WatchSeeds, WatchesStayExactWhileShardsComeAndGo) {
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(seed_count() / 50, 1); ++seed) {
    ASSERT_EQ(all_of(run_layout({.seed = seed, .watches = true}).violations), "")
        << "distrikv-sim --layout --watches --seed " << seed;
  }
}

TEST(WatchSeeds, ItIsNoticedWhenWatchersAreToldWhatIsNotCommitted) {  // R17
  bool noticed = false;
  for (std::uint64_t seed = 1; seed <= 60 && !noticed; ++seed) {
    FailoverOptions options{.seed = seed, .watches = true};
    options.breaks = [](NodeOptions& node) { node.primary.committed_only = SafetyRule::disabled(); };
    noticed = !run_failover(options).violations.empty();
  }
  EXPECT_TRUE(noticed);
}

}  // namespace
}  // namespace dkv::sim
