// How outcomes of idempotent writes are found, stored and dropped.
#include "messages/reserved/outcomes.hpp"

#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <string>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/expiry_scan.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/memory_store.hpp"
#include "actors/store/reserved/highest_numbers.hpp"
#include "actors/store/store_space.hpp"

namespace dkv {
namespace {

using Expiries = std::map<std::string, std::uint64_t>;

/// The parameter says whether the store is LMDB.
class StoredOutcomes : public testing::TestWithParam<bool> {
 protected:
  StoredOutcomes() {
    if (mkdtemp(folder_.data()) == nullptr) std::abort();
    store_ = std::make_shared<MemoryStore>();
    if (GetParam()) store_ = std::move(*LmdbStore::open(folder_, ShardId{1}, {.transaction_bytes = 4 << 20}));
    restart();
  }
  ~StoredOutcomes() override { std::filesystem::remove_all(folder_); }

  void restart() {
    copy_ = std::make_unique<ShardCopy>(Address{NodeId{1}, Role::member, ShardId{1}}, store_, CopyOptions{});
  }
  void apply(const Event& event) { copy_->apply(event, {Epoch{1}, Seq{++seq_}}); }
  void put(const std::string& key, std::uint64_t expires_ms) {
    apply({EventType::put, key, "twenty-two bytes of it", expires_ms});
    expected_[key] = expires_ms;
  }
  void horizon(std::uint64_t time_ms) {
    apply({EventType::remove, horizon_key(time_ms), {}});
    std::erase_if(expected_,
                  [&](const auto& one) { return is_outcome_key(one.first) && one.second <= time_ms; });
  }

  void release(const Release& release) { apply({EventType::remove, release_key(release), {}}); }
  bool has_outcome(const std::string& key) { return copy_->records().get_outcome(key)->has_value(); }

  void checkpoint() {
    Effects out;
    copy_->end_turn(Seq{seq_}, {}, out, true);
    const auto& write = std::get<WriteCheckpoint>(out.sends.back().second);
    ASSERT_TRUE(store_->write(*write.memtable, write.applied).has_value());
    Effects ignored;
    copy_->handle(CheckpointWritten{write.applied}, ignored);
  }

  /// Of both the records and the expiry index.
  void expect_stored() {
    Expiries records;
    Expiries index;
    ASSERT_TRUE(store_->scan(
        {}, [&](const RecordView& record) { return records.emplace(record.key, record.expires_ms).second; }));
    ASSERT_TRUE(store_->scan_expiries(
        {}, [&](std::uint64_t at_ms, std::string_view key) { return index.emplace(key, at_ms).second; }));
    store_->end_batch();
    EXPECT_TRUE(records == expected_) << records.size() << " records, not " << expected_.size();
    EXPECT_TRUE(index == expected_) << index.size() << " index entries, not " << expected_.size();
    if (!GetParam()) return;
    PosixDisk disk(folder_);
    EXPECT_EQ(check_store(disk, [](auto...) {})->problems.count, 0U);
  }

  /// The keys that the primary would delete one by one.
  Expiries sweep(TimePoint now) {
    Expiries taken;
    const auto take = [&](std::string_view key) {
      return taken.emplace(key, expected_[std::string(key)]).second;
    };
    for (int step = 0; step < 100; ++step) {
      if (*ExpiryScan(*copy_, now, wait_).take_expired(128, take)) return taken;
    }
    ADD_FAILURE() << "the sweep does not end";
    return taken;
  }

  std::string folder_ = (std::filesystem::temp_directory_path() / "dkv-outcomes-XXXXXX").string();
  std::shared_ptr<Store> store_;
  std::unique_ptr<ShardCopy> copy_;
  std::uint64_t seq_ = 0;
  Expiries expected_;
  DiskWait wait_;
};
INSTANTIATE_TEST_SUITE_P(Stores, StoredOutcomes, testing::Bool());

TEST_P(StoredOutcomes, AReleaseDropsExactlyTheHeldOutcomesInItsRange) {
  put(outcome_key(1, {7, 1}), 900);  // not held, because the client has sent no release yet
  release({7, 1, 1});
  for (std::uint64_t number = 2; number <= 9; ++number) {
    put(outcome_key(1, {7, number}), 900);
    put(outcome_key(1, {8, number}), 900);
  }
  put(outcome_key(2, {7, 5}), 900);  // not held, because its number is not the highest
  release({7, 1, 3});
  release({7, 4, 8});
  for (const std::uint64_t number : {2U, 4U, 5U, 6U, 7U}) {
    EXPECT_FALSE(has_outcome(outcome_key(1, {7, number}))) << number;
    expected_.erase(outcome_key(1, {7, number}));
  }
  for (const auto& [key, expires_ms] : expected_) EXPECT_TRUE(has_outcome(key));
  EXPECT_FALSE(has_outcome(outcome_key(2, {7, 9})));
  checkpoint();
  expect_stored();
  horizon(900);
  checkpoint();
  expect_stored();
}

TEST_P(StoredOutcomes, ALaterEventReplacesAHeldOutcome) {
  release({7, 1, 1});
  for (const std::uint64_t number : {1U, 2U, 3U}) put(outcome_key(1, {7, number}), 100);
  put(outcome_key(1, {7, 1}), 900);
  apply({EventType::remove, outcome_key(1, {7, 2}), {}});
  expected_.erase(outcome_key(1, {7, 2}));
  EXPECT_EQ((*copy_->records().get_outcome(outcome_key(1, {7, 1})))->expires_ms, 900U);
  EXPECT_FALSE(has_outcome(outcome_key(1, {7, 2})));
  checkpoint();
  expect_stored();
}

TEST_P(StoredOutcomes, ClientsThatStopReleasingTakeBoundedMemory) {
  release({7, 1, 1});
  for (std::uint64_t number = 1; number <= 40'000; ++number) put(outcome_key(1, {7, number}), 900);
  EXPECT_LT(copy_->memtables().held_outcomes().bytes(), 5U << 20);
  checkpoint();
  expect_stored();
  EXPECT_EQ(copy_->memtables().unwritten_bytes(), 0U);
  for (std::uint64_t client = 8; client <= 10'000; ++client) release({client, 1, 1});
  put(outcome_key(1, {10'000, 1}), 900);
  EXPECT_EQ(copy_->memtables().held_outcomes().bytes(), 0U) << "the last client found no room";
}

TEST_P(StoredOutcomes, AHorizonDropsExactlyTheOutcomesUpToIt) {
  for (std::uint64_t number = 1; number <= 12'000; ++number) {
    put(outcome_key(static_cast<std::uint16_t>(number % 7), {1 + number % 3, number}), 1 + number / 50);
    if (number % 100 == 0) put("user " + std::to_string(number), 1 + number / 50);
    if (number % 170 == 0) put(type_key(3, std::to_string(number)), 1 + number / 50);
    if (number == 8'000) checkpoint();
  }
  put(outcome_key(1, {2, 1}), 500);  // executed again after its first outcome had expired
  for (const std::uint64_t time_ms : {200U, 499U, 500U}) {
    horizon(time_ms);
    checkpoint();
    expect_stored();
  }
}

TEST_P(StoredOutcomes, AnOutcomeThatIsWrittenAgainHasOneIndexEntry) {
  for (const std::uint64_t expires_ms : {10U, 20U}) {
    put(outcome_key(1, {1, 1}), expires_ms);
    checkpoint();
    expect_stored();
  }
}

TEST_P(StoredOutcomes, AHorizonSparesLaterOutcomesOfAClockThatIsBehind) {  // R19
  horizon(1'000);
  put(outcome_key(1, {1, 1}), 900);
  checkpoint();
  expect_stored();
}

TEST_P(StoredOutcomes, AHorizonOfAnotherShardDropsNothing) {  // R19
  put(outcome_key(1, {1, 1}), 900);
  apply({EventType::remove, horizon_key(1'000), {}, 0, {Epoch{1}, {}}});
  checkpoint();
  expect_stored();
}

TEST_P(StoredOutcomes, TheSweepTakesEveryOtherRecordOfTheSameTime) {
  for (const bool has_types : {false, true}) {
    const std::uint64_t at_ms = has_types ? 20 : 10;
    const TimePoint now = TimePoint{} + std::chrono::milliseconds(at_ms);
    Expiries others{{"before", at_ms}, {std::string(kReservedEnd), at_ms}};
    if (has_types) others[type_key(9, "before")] = at_ms;
    for (const auto& other : others) put(other.first, at_ms);
    for (std::uint64_t number = 1; number <= 5'000; ++number) put(outcome_key(1, {at_ms, number}), at_ms);
    checkpoint();
    restart();
    EXPECT_EQ(sweep(now), others);
    EXPECT_LE(copy_->memtables().expiries().next_outcome(), now);
    EXPECT_TRUE(ExpiryScan(*copy_, now, wait_).stores_expired_outcome());
    horizon(at_ms);
    checkpoint();
    EXPECT_FALSE(ExpiryScan(*copy_, now, wait_).stores_expired_outcome());
    EXPECT_EQ(copy_->memtables().expiries().next_outcome(), kNever);
  }
}

TEST_P(StoredOutcomes, AreLookedUpAfterARestart) {  // R19
  put(outcome_key(1, {7, 5}), 10);
  EXPECT_TRUE(copy_->reserved().highest_numbers().may_have({7, 5}));
  EXPECT_FALSE(copy_->reserved().highest_numbers().may_have({7, 6}));
  checkpoint();
  restart();
  EXPECT_TRUE(copy_->reserved().highest_numbers().may_have({7, 5}));
}

TEST_P(StoredOutcomes, AHorizonDoesNotDisturbACompaction) {
  StoreSpace* const space = store_->space();
  if (space == nullptr) GTEST_SKIP() << "this store has no file";
  put(outcome_key(1, {1, 1}), 10);
  checkpoint();
  store_->end_batch();
  ASSERT_TRUE(space->begin_compaction().has_value());
  ASSERT_TRUE(space->continue_compaction().has_value());
  put(outcome_key(0, {1, 2}), 10);
  horizon(10);
  checkpoint();
  store_->end_batch();
  Result<bool> done = false;
  while (done && !*done) done = space->continue_compaction();
  ASSERT_TRUE(done.has_value()) << done.error().message;
  horizon(11);
  checkpoint();
  expect_stored();
}

TEST_P(StoredOutcomes, FillTheirPages) {
  constexpr std::uint64_t kCount = 20'000;
  for (std::uint64_t number = 1; number <= kCount; ++number) {
    put(outcome_key(static_cast<std::uint16_t>(number % 10), {1, number}), 10);
    if (number % 4'000 == 0) checkpoint();
  }
  EXPECT_LT(store_->bytes(), kCount * 125);  // a record takes 90 bytes
}

TEST(HighestNumbers, ProveNothingUntilForgottenOutcomesHaveExpired) {  // R19
  HighestNumbers numbers;
  numbers.add(OnceId::of("a text key"));
  EXPECT_TRUE(numbers.may_have(OnceId::of("a text key")));
  EXPECT_FALSE(numbers.may_have({1, 1}));
  for (std::uint64_t client = 1; client <= 20'000; ++client) numbers.add({client, 1});
  const TimePoint first = TimePoint{} + 1h;
  for (const TimePoint now : {first, first + 10min}) {
    numbers.advance(now, 10min);
    EXPECT_TRUE(numbers.may_have({1, 1}));
  }
  numbers.advance(first + 11min, 10min);
  EXPECT_FALSE(numbers.may_have({1, 1}));
  EXPECT_TRUE(numbers.may_have({20'000, 1}));
}

}  // namespace
}  // namespace dkv
