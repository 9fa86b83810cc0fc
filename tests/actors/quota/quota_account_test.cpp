#include "actors/quota/quota_account.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

TEST(QuotaAccount, AnOuterQuotaLeavesTheLastOfItsExcessUntilTheInnerOneHasEvicted) {
  constexpr ShardId kOnly{1};
  QuotaContext context;
  context.sources[kOnly] = {.node = NodeId{1}, .counted_slots = 1, .owned_slots = 1, .silent_at = kNever};
  QuotaAccount outer({"c/", 10'000, true}, true, context);
  const auto inner = std::make_shared<QuotaAccount>(Quota{"c/a/", 1000, true}, true, context);
  outer.add_inner(inner);
  const auto excess_at = [&](std::uint64_t all, std::uint64_t within) {
    outer.set_reported(kOnly,
                       {.is_counted = true, .bytes = all, .evictable_bytes = all, .next_victim_ms = 1});
    inner->set_reported(
        kOnly, {.is_counted = true, .bytes = within, .evictable_bytes = within, .next_victim_ms = 1});
    return outer.excess();
  };
  EXPECT_EQ(excess_at(10'120, 1010), 0U);
  EXPECT_EQ(excess_at(10'020, 910), 20U) << "after an inner key of 100 bytes";
  EXPECT_EQ(excess_at(12'010, 1010), 1500U) << "a busy inner quota must not stop the outer one";
}

}  // namespace
}  // namespace dkv
