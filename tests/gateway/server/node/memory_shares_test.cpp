#include "gateway/server/node/memory/memory_shares.hpp"

#include <gtest/gtest.h>
#include <string>

#include "actors/flow/memory_plan.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/server/node/memory/memory_budget.hpp"

namespace dkv {
namespace {

constexpr std::uint64_t budget_mib(std::uint64_t count) { return count << 20; }

TEST(MemoryShares, LeaveTheDefaultsAloneOnALargeMachine) {
  const MemoryOptions memory{.budget = default_memory_budget(budget_mib(24'000))};
  NodeOptions limits;
  limits.copy.most_growth = memtable_growth(memory.budget, limits.copy.freeze_bytes);
  EXPECT_EQ(limits.copy.most_growth, 6U);
  const CopyShares shares = copy_shares(memory, limits, 2);
  EXPECT_EQ(shares.memtable, 6 * limits.copy.freeze_bytes);
  EXPECT_EQ(shares.unwritten, 6 * limits.copy.max_bytes);
  EXPECT_EQ(shares.uncommitted, limits.primary.max_in_flight_bytes);
  EXPECT_EQ(shares.waiting, limits.primary.max_owed_bytes);
  EXPECT_EQ(shares.transaction, LmdbOptions{}.transaction_bytes);
  EXPECT_EQ(NodeBudgets(memory.budget)[MemoryUse::rpc_replies]->limit(), budget_mib(256));
}

TEST(MemoryShares, ShrinkWithMoreCopiesAndStayWithinTheBudget) {
  for (const std::uint64_t budget : {budget_mib(128), budget_mib(256), budget_mib(1'000)}) {
    std::size_t before = SIZE_MAX;
    for (std::size_t copies = 1; copies <= 12; ++copies) {
      const CopyShares shares = copy_shares({.budget = budget}, {}, copies);
      EXPECT_LT(shares.memtable, before);
      before = shares.memtable;
      EXPECT_GE(shares.unwritten, 2 * shares.memtable);
      EXPECT_LT(copies * (shares.memtable + shares.unwritten + shares.uncommitted + shares.waiting),
                budget / 2);
      EXPECT_TRUE(check_memory_budget({.budget = budget}, {}, copies)) << budget << ", " << copies;
    }
  }
}

TEST(MemoryShares, KeepAnExplicitLimitAtTheExpenseOfTheOthers) {
  MemoryOptions memory{.budget = budget_mib(256)};
  const NodeOptions limits;
  const CopyShares derived = copy_shares(memory, limits, 1);
  memory.keeps_in_flight = true;
  const CopyShares kept = copy_shares(memory, limits, 1);
  EXPECT_EQ(kept.uncommitted, limits.primary.max_in_flight_bytes);
  EXPECT_LT(kept.memtable, derived.memtable);
  EXPECT_TRUE(check_memory_budget(memory, limits, 1));
  const auto refused = check_memory_budget(memory, limits, 3);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("lower --in-flight"), std::string::npos);
}

TEST(MemoryShares, LimitVolatileDataByAnExplicitBudgetOrElseByTheMachine) {
  const auto limit_of = [](const MemoryOptions& memory) {
    return volatile_data_limit(memory, copy_shares(memory, {}, 1, true), 1);
  };
  const std::uint64_t machine = budget_mib(2'048);
  const std::uint64_t within_budget =
      limit_of({.budget = machine / 2, .is_explicit = true, .machine = machine});
  EXPECT_GT(within_budget, budget_mib(400));
  EXPECT_LT(within_budget, budget_mib(700));
  const std::uint64_t by_default = limit_of({.budget = machine / 2, .machine = machine});
  EXPECT_GT(by_default, machine / 2);
  EXPECT_LT(by_default, machine / 4 * 3);
  EXPECT_LT(limit_of({.budget = 4 * machine, .is_explicit = true, .machine = machine}), machine / 4 * 3);
}

TEST(MemoryShares, OfMemtablesShrinkWhileOthersBorrow) {
  NodeOptions limits;
  MemoryBudget memory({.budget = budget_mib(256)}, limits);
  const auto memtables = [&] {
    memory.tend();
    return 3 * limits.copy.share->memtable.bytes() + limits.copy.share->unwritten.bytes();
  };
  const std::size_t before = memtables();
  Reservation waits(memory.budgets()[MemoryUse::cluster_waits], 0, budget_mib(30));
  EXPECT_EQ(memtables(), before - budget_mib(16));
  waits.release();
  EXPECT_LT(memtables(), before);
  for (int second = 0; second < 60; ++second) memory.tend();
  EXPECT_EQ(memtables(), before);
}

TEST(MemoryShares, RefuseMoreCopiesThanFit) {
  EXPECT_TRUE(check_memory_budget({.budget = kLeastMemoryBudget}, {}, 1));
  const auto refused = check_memory_budget({.budget = kLeastMemoryBudget}, {}, 20);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("20 shards need 120 MiB"), std::string::npos)
      << refused.error().message;
}

}  // namespace
}  // namespace dkv
