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

/// A quota of 1 MiB on one shard.
class QuotaReserve : public ::testing::Test {
 protected:
  static constexpr ShardId kOnly{1};
  static constexpr std::uint64_t kMib = std::uint64_t{1} << 20;

  QuotaReserve() {
    context_.sources[kOnly] = {.node = NodeId{1}, .counted_slots = 1, .owned_slots = 1, .silent_at = kNever};
  }

  void report(std::uint64_t mib, bool is_counted = true) {
    account_.set_reported(kOnly, {.is_counted = is_counted, .bytes = mib * kMib});
    account_.review();
  }

  void expect_reserve(std::uint64_t mib, QuotaAccount::Reserve reserve = QuotaAccount::Reserve::fixed) const {
    EXPECT_EQ(account_.judge(mib * kMib, reserve), QuotaAccount::Verdict::pass);
    EXPECT_EQ(account_.judge(mib * kMib + 1, reserve), QuotaAccount::Verdict::refuse);
  }

  void fail_over() { ++context_.sources[kOnly].epoch.value; }

  QuotaContext context_;
  QuotaAccount account_{{"q/", kMib}, false, context_};
};

TEST_F(QuotaReserve, CountsFromTheLowestTotalAboveTheLimit) {
  report(200);
  EXPECT_EQ(account_.judge(1, QuotaAccount::Reserve::none), QuotaAccount::Verdict::refuse);
  expect_reserve(64);
  report(260);
  expect_reserve(4);
  report(100);
  report(110);
  expect_reserve(54);
}

TEST_F(QuotaReserve, IsThereDuringAndAfterACountThatFindsMore) {
  report(100, false);  // after a restart
  expect_reserve(64);
  report(200);
  expect_reserve(64);
  fail_over();
  report(300);
  expect_reserve(64);
}

TEST_F(QuotaReserve, CountsFromTheLimitOnceThePrefixHasFitted) {
  report(200);
  report(0);
  expect_reserve(65);
  report(60);
  fail_over();
  report(60);
  expect_reserve(5);
}

TEST_F(QuotaReserve, ForJobsGrowsWithWhatTheQuotaHasAdmitted) {
  report(200);
  expect_reserve(7 * 200 + 64, QuotaAccount::Reserve::for_jobs);
  report(1);
  report(65);
  expect_reserve(7, QuotaAccount::Reserve::for_jobs);
}

}  // namespace
}  // namespace dkv
