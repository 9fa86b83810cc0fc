#include "actors/flow/revocable_budget.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

TEST(RevocableBudget, TheLargestHoldersNewestClaimsGiveWayUntilSendersAreLevel) {
  RevocableBudget budget(make_budget(7));
  std::vector<RevocableBudget::ClaimPtr> claims;
  std::vector<std::size_t> revoked;
  const auto claim = [&](SenderId sender, std::uint64_t amount) {
    claims.push_back(budget.claim(sender, amount, [&, index = claims.size()] { revoked.push_back(index); }));
    return claims.back() != nullptr;
  };
  for (int i = 0; i < 7; ++i) EXPECT_TRUE(claim(1, 1));
  EXPECT_FALSE(claim(1, 1));
  EXPECT_TRUE(claim(2, 2));
  EXPECT_TRUE(claim(2, 1));
  EXPECT_FALSE(claim(2, 1));
  EXPECT_FALSE(claim(1, 1));
  EXPECT_EQ(revoked, (std::vector<std::size_t>{6, 5, 4}));
  EXPECT_TRUE(claims[4]->is_revoked());
  EXPECT_FALSE(claims[3]->is_revoked());
  EXPECT_EQ(budget.used(), 7U);
  claims.clear();
  EXPECT_EQ(budget.used(), 0U);
}

}  // namespace
}  // namespace dkv
