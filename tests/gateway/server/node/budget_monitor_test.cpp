#include "gateway/server/node/memory/budget_monitor.hpp"

#include <gtest/gtest.h>

#include "gateway/server/node/metrics.hpp"

namespace dkv {
namespace {

class BudgetMonitorTest : public ::testing::Test {
 protected:
  BudgetMonitorTest() { budgets_.senders().remember(7, "reports"); }

  std::string problem_after(Duration time) {
    monitor_.sample(now_ += time);
    const auto problems = monitor_.problems();
    return problems.empty() ? "" : problems.front().text;
  }

  NodeBudgets budgets_{std::uint64_t{1} << 30};
  BudgetMonitor monitor_{budgets_};
  TimePoint now_{1h};
};

TEST_F(BudgetMonitorTest, NamesTheLargestHolderWhileRequestsKeepWaiting) {
  const BudgetPtr& answers = budgets_[MemoryUse::http_answers];
  const Reservation held(answers, 7, 30 << 20);
  answers->add_waiting(2);
  EXPECT_EQ(problem_after(1s), "");
  const std::string problem = problem_after(BudgetMonitor::kLastingShortage);
  EXPECT_TRUE(problem.starts_with("2 requests are waiting for memory: large HTTP responses take 30"))
      << problem;
  EXPECT_NE(problem.find("holder is reports"), std::string::npos);
  NodeLevels levels;
  levels.budgets = monitor_.levels();
  const std::string page = metrics_page({}, Measures(), levels);
  EXPECT_NE(page.find(R"(budget_waiting_requests{budget="http_answers"} 2)"), std::string::npos);
  EXPECT_NE(page.find(R"({budget="http_answers",holder="reports"} 31457280)"), std::string::npos);
  answers->add_waiting(-2);
  EXPECT_EQ(problem_after(1s), "");
}

TEST_F(BudgetMonitorTest, ReportsAFullBudgetOnlyAfterARefusal) {
  const Reservation held(make_budget(5), 7, 5);
  monitor_.add("watches", "watches", held.budget());
  EXPECT_EQ(problem_after(1s), "");
  EXPECT_EQ(problem_after(1min), "");
  held.budget()->note_refusal();
  EXPECT_EQ(problem_after(1s), "");
  EXPECT_TRUE(problem_after(BudgetMonitor::kLastingShortage)
                  .starts_with("requests are being refused: it has 5 of 5 watches"));
  EXPECT_EQ(problem_after(BudgetMonitor::kRefusalMemory), "");
}

TEST_F(BudgetMonitorTest, ReportsScansThatKeepWaiting) {
  const Reservation held(make_budget(2), 7, 2);
  monitor_.add("scans", "running scans", held.budget());
  held.budget()->add_waiting(9);
  EXPECT_EQ(problem_after(1s), "");
  EXPECT_TRUE(problem_after(BudgetMonitor::kLastingShortage)
                  .starts_with("9 requests are waiting: it has 2 of 2 running scans"));
}

}  // namespace
}  // namespace dkv
