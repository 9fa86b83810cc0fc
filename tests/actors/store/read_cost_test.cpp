// What reads cost, in bytes verified and keys met.
#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>
#include <optional>
#include <random>
#include <set>

#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/scan_page.hpp"
#include "messages/scan.hpp"

namespace dkv::test {
namespace {

class ReadCost : public testing::Test {
 protected:
  static constexpr std::size_t kLargeBytes = std::size_t{1} << 20;
  static constexpr std::size_t kLargeValues = 12;

  ReadCost() {
    if (mkdtemp(folder_.data()) == nullptr) std::abort();
    store_ = std::move(*LmdbStore::open(folder_, ShardId{1}));
    restart();
  }
  ~ReadCost() override { std::filesystem::remove_all(folder_); }

  /// Forgets the cached records.
  void restart() { copy_.emplace(Address{NodeId{1}, Role::member, ShardId{1}}, store_, CopyOptions{}); }
  void put(const std::string& key, const std::string& value = "v") {
    copy_->apply({EventType::put, key, value}, {Epoch{1}, Seq{++seq_}});
  }
  void remove(const std::string& key) { copy_->apply({EventType::remove, key, {}}, {Epoch{1}, Seq{++seq_}}); }
  void freeze() {
    Effects out;
    copy_->end_turn(Seq{seq_}, {}, out, true);
    for (const auto& [to, message] : out.sends) {
      if (const auto* write = std::get_if<WriteCheckpoint>(&message)) frozen_ = *write;
    }
  }
  void write_frozen() {
    if (!frozen_) return;
    store_->end_batch();
    ASSERT_TRUE(store_->write(*frozen_->memtable, frozen_->applied).has_value());
    Effects out;
    copy_->handle(CheckpointWritten{std::exchange(frozen_, std::nullopt)->applied}, out);
  }
  void store_large_values() {
    for (std::size_t i = 0; i < kLargeValues; ++i)
      put("k" + std::to_string(i), std::string(kLargeBytes, 'v'));
    freeze();
    write_frozen();
    restart();
  }

  /// Up to `limit` keys, from as many pages as that takes.
  std::vector<std::string> keys(std::string from, std::string to, bool is_down, std::size_t limit) {
    rpc::Scan scan{ShardId{1}, std::move(from), std::move(to), is_down, true, limit};
    std::vector<std::string> found;
    for (pages_ = 1;; ++pages_) {
      const auto page = scan_page(*copy_, scan, {});
      for (const rpc::ScanItem& item : page->items) found.push_back(item.key);
      if (page->ended || found.size() == limit) return found;
      scan.from = page->next;
      scan.limit = limit - found.size();
    }
  }
  OperationResult head(std::string_view key) {
    Operation get{OpCode::get, key, {}};
    get.max_value_bytes = 0;
    std::size_t room = 0;
    return copy_->records().read(get, room, {});
  }
  std::uint64_t work() const { return copy_->records().work(); }

  std::string folder_ = (std::filesystem::temp_directory_path() / "dkv-cost-XXXXXX").string();
  std::shared_ptr<Store> store_;
  std::optional<ShardCopy> copy_;
  std::optional<WriteCheckpoint> frozen_;
  std::uint64_t seq_ = 0;
  int pages_ = 0;
};

TEST_F(ReadCost, KeysSizesHeadsAndConditionsReadNoLargeValue) {
  store_->enable_head_checksums();
  store_large_values();
  rpc::Scan sizes{.shard = ShardId{1}, .from = "", .to = "", .keys_only = true, .with_sizes = true};
  const auto page = scan_page(*copy_, sizes, {});
  ASSERT_EQ(page->items.size(), kLargeValues);
  EXPECT_EQ(page->items[0], (rpc::ScanItem{"k0", {Epoch{1}, Seq{1}}, std::to_string(kLargeBytes)}));
  EXPECT_EQ(head("k3").omitted_bytes, kLargeBytes);
  EXPECT_EQ(head("k3").version, (Position{Epoch{1}, Seq{4}}));
  EXPECT_EQ(copy_->records().look_up("k5", Store::Check::record)->size, kLargeBytes);
  EXPECT_EQ(store_->checked_bytes(), 0U);
  EXPECT_EQ((*copy_->records().get("k5"))->value, std::string(kLargeBytes, 'v'));
  EXPECT_GT(store_->checked_bytes(), kLargeBytes);
}

TEST_F(ReadCost, AnOlderLargeRecordIsReadOnceAndEndsAPageSooner) {
  store_large_values();
  EXPECT_EQ(keys("", "", false, 100).size(), kLargeValues);
  EXPECT_EQ(pages_, 2);
  const std::uint64_t checked = store_->checked_bytes();
  EXPECT_EQ(checked / kLargeBytes, kLargeValues);
  EXPECT_EQ(keys("", "", true, 100).size(), kLargeValues);
  EXPECT_EQ(head("k3").omitted_bytes, kLargeBytes);
  EXPECT_TRUE(copy_->records().look_up("k5", Store::Check::record)->version);
  EXPECT_EQ(store_->checked_bytes(), checked);
}

TEST_F(ReadCost, CompactionGivesOlderRecordsAHeadChecksum) {
  store_large_values();
  store_->enable_head_checksums();
  store_->end_batch();
  ASSERT_TRUE(store_->space()->begin_compaction().has_value());
  for (bool is_done = false; !is_done;) {
    const auto step = store_->space()->continue_compaction();
    ASSERT_TRUE(step.has_value()) << step.error().message;
    is_done = *step;
  }
  EXPECT_EQ(keys("", "", false, 100).size(), kLargeValues);
  EXPECT_EQ(store_->checked_bytes(), 0U);
  EXPECT_EQ((*copy_->records().get("k5"))->value, std::string(kLargeBytes, 'v'));
}

TEST_F(ReadCost, AJobOfADrainedQueueMeetsFewKeys) {
  const auto job = [](int number) { return "job/" + std::to_string(1'000'000 + number); };
  for (int i = 0; i < 100'000; ++i) remove(job(i));
  for (const bool is_down : {false, true}) {
    const auto first = [&] {
      return is_down ? keys("job0", "job/", true, 1) : keys("job/", "job0", false, 1);
    };
    EXPECT_TRUE(first().empty());
    const std::uint64_t before = work();
    constexpr int kJobs = 1000;
    for (int i = 0; i < kJobs; ++i) {
      const std::string key = job(is_down ? -1 - i : 100'000 + i);
      put(key);
      ASSERT_EQ(first(), std::vector{key});
      remove(key);
    }
    EXPECT_LE(work() - before, (EmptyRanges::kKeysPerSeek + 5) * kJobs * CopyRecords::kWorkPerScannedKey);
  }
}

TEST_F(ReadCost, SkippingRemovedKeysHidesNoRecord) {
  std::mt19937 random(1);
  const auto key = [](std::size_t number) { return std::to_string(10'000 + number); };
  std::set<std::string> model;
  for (int round = 0; round < 4000; ++round) {
    const std::size_t first = random() % 3000;
    if (const auto step = random() % 200; step == 0) {
      frozen_ ? write_frozen() : freeze();
    } else if (step < 20) {
      for (std::size_t number = first + random() % 400; number > first; --number) {
        remove(key(number));
        model.erase(key(number));
      }
    } else if (step < 60) {
      put(*model.insert(key(first)).first);
    }
    const std::string low = round % 3 == 0 ? "" : key(random() % 3000);
    const std::string high = round % 5 == 0 ? "" : key(3000 + random() % 500);
    std::vector<std::string> wanted(model.lower_bound(low),
                                    high.empty() ? model.end() : model.lower_bound(high));
    const bool is_down = random() % 2 == 0;
    if (is_down) std::reverse(wanted.begin(), wanted.end());
    const std::size_t limit = 1 + random() % 30;
    wanted.resize(std::min(limit, wanted.size()));
    ASSERT_EQ(is_down ? keys(high, low, true, limit) : keys(low, high, false, limit), wanted) << round;
  }
}

}  // namespace
}  // namespace dkv::test
