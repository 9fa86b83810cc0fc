// What counts as a transfer, and how long one may extend a deadline.
#include <gtest/gtest.h>

#include "gateway/client/connections/transfer_meter.hpp"
#include "gateway/client/requests/overtime.hpp"

namespace dkv::client {
namespace {

using namespace std::chrono_literals;

struct MeteredLink {
  TransferMeter meter;
  TransferMeter::Time now{1h};
  TransferMeter::Counts counts;
  std::uint64_t TransferMeter::Counts::*direction = &TransferMeter::Counts::sent;
  std::uint64_t last_id = 0;

  void run(std::chrono::seconds time, std::uint64_t bytes_per_second, bool answers) {
    for (const auto end = now + time; now < end;) {
      ++last_id;
      if (answers) meter.on_answer(last_id, false);
      counts.*direction += bytes_per_second / 5;
      meter.sample(counts, last_id, now += 200ms);
    }
  }
};

TEST(TransferMeter, ATransferEndsWhenOnlyATrickleIsLeft) {
  MeteredLink link;
  link.run(1s, 600'000, false);
  const auto stopped_at = link.now;
  EXPECT_EQ(link.meter.transferred_at(), stopped_at);
  link.run(60s, 5'000, false);
  EXPECT_EQ(link.meter.transferred_at(), stopped_at);
  EXPECT_FALSE(link.meter.is_moving(link.now));
}

TEST(TransferMeter, AShareOfAThinLinkIsATransfer) {
  MeteredLink upload;
  upload.counts.is_congested = true;
  MeteredLink download;
  download.direction = &TransferMeter::Counts::received;
  for (MeteredLink* link : {&upload, &download}) {
    link->run(10s, 6'000, false);
    EXPECT_EQ(link->meter.transferred_at(), link->now);
  }
}

TEST(TransferMeter, SmallAnswersToNewRequestsDoNotHideALostReply) {
  MeteredLink link;
  link.direction = &TransferMeter::Counts::received;
  link.run(10s, 6'000, true);
  EXPECT_FALSE(link.meter.is_moving(link.now));
}

TEST(TransferMeter, ABusyConnectionThatAnswersHasNoTransfer) {
  MeteredLink link;
  link.run(60s, 100'000'000, true);
  EXPECT_EQ(link.meter.transferred_at(), TransferMeter::Time::min());
}

TEST(Overtime, EndsAfterAFewAttemptsWithoutAResult) {
  Overtime overtime;
  for (std::uint64_t last = 1; last < 100; ++last) EXPECT_TRUE(overtime.grant(2, 1, last));
  for (const std::uint64_t attempt : {101U, 102U, 103U}) EXPECT_TRUE(overtime.grant(2, attempt, attempt));
  EXPECT_FALSE(overtime.grant(2, 104, 104));
  EXPECT_TRUE(overtime.grant(1, 105, 105));
}

}  // namespace
}  // namespace dkv::client
