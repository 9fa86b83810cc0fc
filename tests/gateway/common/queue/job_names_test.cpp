// The stored format of job queues. The client libraries write it too, so these texts must never change.
#include "gateway/common/queue/job_names.hpp"

#include <gtest/gtest.h>
#include <random>

#include "topology/topology.hpp"

namespace dkv::jobs {
namespace {

const std::string kJobName = "1790000000000000-5f0c6e2a9b1d4c7e8a3f2b10";

TEST(JobNames, KeysAndReceiptsHaveTheReleasedFormat) {
  const Queue queue = Queue::named("shop/mail").value();
  EXPECT_EQ(Queue::named("mail")->base(), "{mail}.queue/");
  EXPECT_EQ(queue.key(Folder::holds, kJobName), "shop/{mail}.queue/holds/" + kJobName);
  EXPECT_EQ(queue.id_key("order-17", 2, "job"), "shop/{mail}.queue/ids/a5bfb4550259fddfb095de5406ce4ece");
  const Receipt receipt{Queue::named("a>>b??x").value(), {Folder::later, kJobName}, {Epoch{7}, Seq{1042}}};
  EXPECT_EQ(receipt.text(), "YT4-Yj8_eA.l." + kJobName + ".7-1042");
  EXPECT_EQ(job_name(42, id_of(kJobName)), "0000000000000042-5f0c6e2a9b1d4c7e8a3f2b10");
}

TEST(JobNames, TheNamesOfOneProcessRise) {
  std::string last;
  for (int i = 0; i < 10'000; ++i) {
    const JobPath job = JobPath::make({});
    ASSERT_EQ(JobPath::parse("ready/" + job.name), job);
    ASSERT_LT(last.substr(0, 16), job.name.substr(0, 16));
    last = job.name;
  }
}

TEST(JobNames, AnyValidNameKeepsItsKeysInOneSlotAndSurvivesAReceipt) {
  const std::vector<std::string> pieces = {"a", "/",  ".",   "?", ">", "é", "%", " ", std::string(99, 'x'),
                                           "{", "\n", "\xff"};
  std::mt19937 random(1);
  int valid = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string name;
    for (auto count = random() % 9; count > 0; --count) name += pieces[random() % pieces.size()];
    const auto queue = Queue::named(name);
    ASSERT_EQ(queue.has_value(), !name.empty() && name.size() <= 400 && name.back() != '/' &&
                                     name.find_first_of("{\n\xff") == std::string::npos)
        << name;
    if (!queue) continue;
    ++valid;
    ASSERT_EQ(slot_of_prefix(queue->base()), slot_of(queue->key(Folder::tries, kJobName))) << name;
    const auto parsed = Receipt::parse(Receipt{*queue, {Folder::ready, kJobName}, {Epoch{1}, Seq{2}}}.text());
    ASSERT_TRUE(parsed && parsed->queue.name() == name && parsed->job.name == kJobName) << name;
  }
  EXPECT_GT(valid, 1000);
}

TEST(JobNames, ADamagedReceiptIsRefusedOrMeansSomethingElse) {
  const std::string text = "c2hvcC9tYWls.r." + kJobName + ".7-1042";
  for (std::size_t at = 0; at < text.size(); ++at) {
    for (const char* piece : {"", ".", "-", "0", "l", "=", "+", "/", "F", "00", "\xff"}) {
      const std::string damaged = std::string(text).replace(at, 1, piece);
      const auto receipt = Receipt::parse(damaged);
      EXPECT_TRUE(receipt ? receipt->text() == damaged : receipt.error().code == Errc::bad_request)
          << damaged;
    }
    EXPECT_EQ(Receipt::parse(text.substr(0, at)).has_value(), at > text.find("7-1042") + 2) << at;
  }
}

}  // namespace
}  // namespace dkv::jobs
