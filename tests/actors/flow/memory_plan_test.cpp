#include "actors/flow/memory_plan.hpp"

#include <fstream>
#include <gtest/gtest.h>
#include <sstream>
#include <string>

#include "tests/paths.hpp"

namespace dkv {
namespace {

constexpr std::uint64_t kPlanMiB = std::uint64_t{1} << 20;

std::string manual_row(const PlanRow& row) {
  const auto mib = [](std::uint64_t bytes) { return static_cast<double>(bytes) / kPlanMiB; };
  std::ostringstream text;
  text << "| `" << row.name << "` | " << row.contents << " | ";
  if (row.floor != row.cap) text << "1/" << row.divisor << ' ';
  text << "| ";
  if (row.floor != 0) text << mib(row.floor) << ' ';
  text << "| ";
  if (row.cap != Budget::kUnlimited) text << mib(row.cap) << ' ';
  text << (row.kind == PlanRow::Kind::borrowed ? "| no |\n" : "| yes |\n");
  return text.str();
}

TEST(MemoryPlan, HasItsRowsInTheOrderOfTheirUses) {
  std::size_t index = 0;
  for (const PlanRow& row : memory_plan()) EXPECT_EQ(static_cast<std::size_t>(row.use), index++) << row.name;
}

TEST(MemoryPlan, AllLimitsTogetherFitFromTwoGiB) {
  for (std::uint64_t memory = 2048 * kPlanMiB; memory < kPlanMiB * kPlanMiB; memory += memory / 8) {
    std::uint64_t sum = 0;
    for (const PlanRow& row : memory_plan()) sum += row.limit(memory);
    EXPECT_LE(sum, memory);
  }
}

TEST(MemoryPlan, AnyOneRowFitsBesideWhatIsSetAsideOnTheSmallestNode) {
  constexpr std::uint64_t kMemory = 64 * kPlanMiB;
  for (const PlanRow& row : memory_plan())
    EXPECT_LT(memory_set_aside(kMemory) - row.set_aside(kMemory) + row.limit(kMemory), kMemory) << row.name;
}

TEST(MemoryPlan, BorrowsWhatIsNotSetAside) {
  const NodeBudgets budgets(64 * kPlanMiB);
  const Reservation replies(budgets[MemoryUse::rpc_replies], 0, kPlanMiB);
  EXPECT_EQ(budgets.borrowed(), 0U);
  const Reservation body(budgets[MemoryUse::http_bodies], 0, 10 * kPlanMiB);
  const Reservation waits(budgets[MemoryUse::cluster_waits], 0, kPlanMiB);
  EXPECT_EQ(budgets.borrowed(), 9 * kPlanMiB);
}

TEST(MemoryPlan, IsTheTableOfTheManual) {
  std::string table = "|---|---|---|---|---|---|\n";
  for (const PlanRow& row : memory_plan()) table += manual_row(row);
  std::ostringstream page;
  page << std::ifstream(test::source_folder() + "/actors/flow/README.md").rdbuf();
  EXPECT_NE(page.str().find(table + '\n'), std::string::npos) << "The README must have:\n" << table;
}

}  // namespace
}  // namespace dkv
