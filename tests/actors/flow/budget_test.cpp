#include "actors/flow/budget.hpp"

#include <gtest/gtest.h>
#include <thread>
#include <vector>

namespace dkv {
namespace {

TEST(Budget, GivesNoMoreThanItsLimitExceptToASoleReservation) {
  const BudgetPtr budget = make_budget(100);
  Reservation first(budget);
  Reservation second(budget);
  EXPECT_TRUE(first.try_grow_to(70));
  EXPECT_FALSE(second.try_grow_to(31));
  EXPECT_TRUE(second.try_grow_to(30));
  EXPECT_FALSE(first.try_grow_to(500));
  second.release();
  EXPECT_TRUE(first.try_grow_to(500));
  EXPECT_EQ(budget->available(), 0U);
  first = Reservation(budget, 0, 1);
  EXPECT_EQ(budget->used(), 1U);
}

TEST(Budget, TheLargestHolderGivesWayOnlyToASmallerOne) {
  const BudgetPtr budget = make_budget(100);
  const Reservation of_node(budget, 0, 90);
  const Reservation small(budget, 1, 20);
  const Reservation large(budget, 2, 15);
  const Reservation more(budget, 2, 15);
  EXPECT_EQ(budget->largest_holder().amount, 30U);
  EXPECT_EQ(budget->who_gives_way(1, 9), 2U);
  EXPECT_EQ(budget->who_gives_way(1, 10), 0U);
  EXPECT_EQ(budget->who_gives_way(2, 1), 0U);
}

TEST(Budget, KeepsItsLimitAndReturnsToZeroOnSeveralThreads) {
  const BudgetPtr budget = make_budget(10);
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (SenderId sender = 0; sender < 4; ++sender) {
    threads.emplace_back([&budget, sender] {
      for (std::uint64_t round = 0; round < 2000; ++round) {
        Reservation held(budget, sender);
        if (!held.try_grow_to(round % 10)) continue;
        EXPECT_LE(budget->used(), 10U);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(budget->used(), 0U);
  EXPECT_EQ(budget->largest_holder().sender, 0U);
}

}  // namespace
}  // namespace dkv
