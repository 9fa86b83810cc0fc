// Whole clusters that heal themselves, in simulation. The build sets how many seeds are run, and which of
// several test programs runs which of them, so that they run side by side.
#include <algorithm>
#include <cstdio>
#include <gtest/gtest.h>

#include "tests/sim/mutations.hpp"
#include "tests/sim/runs/presets.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/seeds.hpp"

namespace dkv::sim {
namespace {

TEST(Failover, ACalmClusterServes) {
  std::uint64_t moves = 0;
  for (std::uint64_t seed = 1; seed <= (seed_count() < kManySeeds ? 2U : 10U); ++seed) {
    const FailoverResult result = run_failover({.seed = seed, .length = 40s, .causes_faults = false});
    EXPECT_EQ(all_of(result.violations), "") << "seed " << seed;
    EXPECT_GT(result.acknowledged_writes, 500U) << "seed " << seed;
    EXPECT_EQ(result.take_overs, 0U) << "seed " << seed;
    EXPECT_EQ(result.refusals, 0U) << "seed " << seed << ": requests about slots that move wait";
    EXPECT_LT(result.longest_wait, 100ms) << "seed " << seed << ": not for long";
    moves += result.moves;
  }
  EXPECT_GT(moves, 0U);
}

TEST(Failover, TheSameSeedIsTheSameLife) {
  for (std::uint64_t seed = 1; seed <= (seed_count() < kManySeeds ? 1U : 5U); ++seed)
    EXPECT_EQ(run_failover({.seed = seed}).trace_hash, run_failover({.seed = seed}).trace_hash);
}

TEST(Failover, NoWriteIsAcknowledgedOnFewerDisksThanMinInSync) {
  for (std::uint64_t seed = 1; seed <= (seed_count() < kManySeeds ? 1U : 6U); ++seed) {
    const FailoverResult result = run_min_in_sync({.seed = seed, .repeats = true});
    EXPECT_EQ(all_of(result.violations), "") << "seed " << seed;
    EXPECT_GT(result.acknowledged_writes, 0U) << "seed " << seed;
  }
}

class FailoverScenario : public testing::TestWithParam<Scenario> {};

TEST_P(FailoverScenario, Holds) { EXPECT_EQ(all_of(run_scenario(GetParam()).violations), ""); }

std::string test_name_of(std::string name) {
  for (char& c : name) {
    if (!std::isalnum(static_cast<unsigned char>(c))) c = '_';
  }
  return name;
}

INSTANTIATE_TEST_SUITE_P(All, FailoverScenario, testing::ValuesIn(scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Commands, FailoverScenario, testing::ValuesIn(command_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Sick, FailoverScenario, testing::ValuesIn(sick_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Links, FailoverScenario, testing::ValuesIn(link_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Outcomes, FailoverScenario, testing::ValuesIn(outcome_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Healing, FailoverScenario, testing::ValuesIn(heal_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Stops, FailoverScenario, testing::ValuesIn(stop_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(LostMigrations, FailoverScenario, testing::ValuesIn(lost_migration_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Unattended, FailoverScenario, testing::ValuesIn(unattended_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Upgrades, FailoverScenario, testing::ValuesIn(upgrade_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Moves, FailoverScenario, testing::ValuesIn(move_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });
INSTANTIATE_TEST_SUITE_P(Backups, FailoverScenario, testing::ValuesIn(backup_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

INSTANTIATE_TEST_SUITE_P(ReadErrors, FailoverScenario, testing::ValuesIn(read_error_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

INSTANTIATE_TEST_SUITE_P(SlowReads, FailoverScenario, testing::ValuesIn(slow_read_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

INSTANTIATE_TEST_SUITE_P(Damage, FailoverScenario, testing::ValuesIn(damage_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

INSTANTIATE_TEST_SUITE_P(Transactions, FailoverScenario, testing::ValuesIn(transaction_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

INSTANTIATE_TEST_SUITE_P(Leases, FailoverScenario, testing::ValuesIn(lease_scenarios()),
                         [](const auto& one) { return test_name_of(one.param.name); });

TEST(Failover, WithoutReadersASlowDiskStopsTheNode) {
  const FailoverResult result = run_scenario(*find_scenario("slow-disk-delays-only-cold-reads"),
                                             [](NodeOptions& options) { options.copy.has_readers = false; });
  EXPECT_NE(all_of(result.violations).find("caused a failover"), std::string::npos)
      << all_of(result.violations);
}

TEST(Failover, SlowReadsChangeNoResultAndNeverBlockAMainThread) {
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(seed_count() / 32, 2); ++seed) {
    const FailoverResult result = run_failover({.seed = seed,
                                                .repeats = true,
                                                .types = seed % 2 == 0,
                                                .backups = seed % 3 == 0,
                                                .slow_reads = true});
    EXPECT_EQ(all_of(result.violations), "") << "seed " << seed;
    EXPECT_GT(result.page_loads, 20U) << "seed " << seed;
  }
}

TEST(Failover, ALostWriteIsNoticedByWhatClientsAreTold) {
  const FailoverResult result =
      run_scenario(*find_scenario("both-end-while-a-disk-is-slow"), [](NodeOptions& options) {
        options.replica_rules.sync_first = SafetyRule::disabled();
        options.member_rules.vouched_first = SafetyRule::disabled();  // or the copies would be compared
      });
  EXPECT_TRUE(std::any_of(
      result.violations.begin(), result.violations.end(),
      [](const std::string& violation) { return violation.starts_with("not linearizable: key-"); }))
      << all_of(result.violations);
}

/// A rule that is broken must show.
class BrokenRule : public testing::TestWithParam<Mutation> {};

TEST_P(BrokenRule, IsNoticed) {
  if (seed_count() < kManySeeds) GTEST_SKIP() << "it needs many seeds: scripts/test --long runs it";
  const auto noticed = notice(GetParam(), 1, 3 * kManySeeds);
  ASSERT_TRUE(noticed) << GetParam().rule << ": " << GetParam().what
                       << ": makes no difference. See actors/safety-rules.md";
  std::printf("%s: %s: %s: %s\n", GetParam().rule, GetParam().what, noticed->how.c_str(),
              noticed->what.c_str());
}

INSTANTIATE_TEST_SUITE_P(Rules, BrokenRule, testing::ValuesIn(mutations()), [](const auto& one) {
  return test_name_of(std::to_string(one.index) + "_" + one.param.rule);
});

}  // namespace
}  // namespace dkv::sim
