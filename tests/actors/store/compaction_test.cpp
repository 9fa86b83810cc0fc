// Compaction of a real LMDB store, and the checkpoint actor's decisions about it.
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <iterator>
#include <malloc.h>
#include <map>
#include <random>
#include <thread>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/checkpoint/compactor.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"

namespace dkv {
namespace {

class Compaction : public testing::Test {
 protected:
  using Model = std::map<std::string, std::pair<std::string, std::uint64_t>>;  // value and expiry

  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "dkv-compaction-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    root_ = pattern;
    live_ = root_ / "live";
    std::filesystem::create_directory(live_);
    reopen();
  }
  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(root_);
  }

  /// Steps of 32 KiB, and a map that has to grow.
  void reopen(LmdbOptions options = {.transaction_bytes = 32 << 10, .min_map_bytes = 256 << 10}) {
    store_.reset();
    store_ = std::move(*LmdbStore::open(live_, ShardId{1}, options));
  }
  StoreSpace& space() { return *store_->space(); }
  static std::string key_of(std::uint64_t number) { return "key-" + std::to_string(number); }

  /// A size of 0 deletes.
  void change(std::uint64_t number, std::size_t size, std::uint64_t expires_ms = 0) {
    const std::string value(size, static_cast<char>('a' + ++applied_.seq.value % 26));
    pending_.set(key_of(number), {applied_, size == 0, value, size == 0 ? 0 : expires_ms});
    model_[key_of(number)] = {value, expires_ms};
    if (size == 0) model_.erase(key_of(number));
  }
  void checkpoint() {
    pending_.seal();
    // The map cannot grow while a reader's thread gets no CPU.
    for (int tries = 0; !store_->write(pending_, applied_); ++tries) ASSERT_LT(tries, 30);
    std::destroy_at(&pending_);
    std::construct_at(&pending_);
  }
  void fill(std::uint64_t keys, std::size_t size) {
    for (std::uint64_t i = 0; i < keys; ++i) change(i, size);
    checkpoint();
  }
  void change_at_random(int count) {
    for (int i = 0; i < count; ++i) {
      const std::size_t size = random_() % 3 == 0 ? 0 : random_() % 40 == 0 ? 9000 : 1 + random_() % 600;
      const std::uint64_t expires_ms = random_() % 2 == 0 ? 0 : 1 + random_() % 1000;
      change(random_() % 2000, size, expires_ms);
    }
    checkpoint();
  }
  Result<void> finish() {
    for (int steps = 0; steps < 10'000; ++steps) {
      const auto done = space().continue_compaction();
      if (!done) return done.error();
      if (*done) return {};
    }
    return Error{Errc::internal, "it does not end"};
  }
  Result<void> compact() {
    const auto begun = space().begin_compaction();
    return begun ? finish() : begun;
  }

  void expect_model(Store& store) const {
    Model found;
    EXPECT_TRUE(store.scan("", [&](const RecordView& record) {
      found[std::string(record.key)] = {std::string(record.value), record.expires_ms};
      return true;
    }));
    store.end_batch();
    EXPECT_TRUE(found == model_);
    EXPECT_EQ(store.applied(), applied_);
  }
  /// The files as a kill would leave them now. The check also compares the expiry index with the records.
  void expect_model_after_crash() const {
    const auto image = root_ / "image";
    std::filesystem::remove_all(image);
    std::filesystem::copy(live_, image, std::filesystem::copy_options::recursive);
    PosixDisk disk(image);
    EXPECT_EQ(check_store(disk, [](std::uint64_t) {})->problems.count, 0U);
    const auto store = LmdbStore::open(image, ShardId{1});
    ASSERT_TRUE(store.has_value()) << store.error().message;
    expect_model(**store);
    EXPECT_FALSE(std::filesystem::exists(image / "compacting"));
  }

  std::filesystem::path root_;
  std::filesystem::path live_;
  std::shared_ptr<LmdbStore> store_;
  Memtable pending_;
  Model model_;
  Position applied_{Epoch{1}, Seq{0}};
  std::mt19937_64 random_{1};
};

TEST_F(Compaction, KeepsEveryCheckpointAtEveryStep) {
  change_at_random(3000);
  int steps = 0;
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(space().begin_compaction());
    for (bool is_done = false; !is_done && !HasFailure(); ++steps) {
      change_at_random(static_cast<int>(random_() % 60));
      const auto done = space().continue_compaction();
      ASSERT_TRUE(done.has_value()) << done.error().message;
      is_done = *done;
      expect_model(*store_);
      expect_model_after_crash();
    }
    EXPECT_FALSE(std::filesystem::exists(live_ / "compacting"));
  }
  EXPECT_GT(steps, 20);
}

TEST_F(Compaction, ReturnsTheSpaceOfScatteredDeletesAsEstimated) {
  reopen({});
  fill(20'000, 100);
  for (std::uint64_t i = 0; i < 20'000; i += 2) change(i, 0);
  checkpoint();
  const StoreSizes before = space().measure();
  ASSERT_TRUE(compact());
  const auto after = static_cast<double>(space().measure().allocated);
  EXPECT_LT(after, static_cast<double>(before.allocated) / 2);
  EXPECT_NEAR(static_cast<double>(before.live), after, after / 8);
}

TEST_F(Compaction, AReaderAlwaysFindsItsRecords) {
  reopen({});
  std::atomic<bool> is_over{false};
  fill(3000, 2000);
  std::thread reader([&] {
    for (std::uint64_t i = 0; !is_over; ++i) {
      const auto found = store_->get(key_of(i % 3000));
      EXPECT_TRUE(found && found->has_value());
      store_->end_batch();
    }
  });
  for (int round = 0; round < 2; ++round) {
    fill(3000, 2000);
    space().release_memory();
    change(1, 10);
    checkpoint();
    EXPECT_TRUE(compact());
  }
  is_over = true;
  reader.join();
  expect_model_after_crash();
}

TEST_F(Compaction, ReleasesTheMemoryOfDirtyPages) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "the sanitizers have their own allocator";
#endif
  // One transaction takes all records.
  reopen({.transaction_bytes = std::size_t{64} << 20});
  fill(8000, 1000);
  const std::size_t before = ::mallinfo2().uordblks;
  space().release_memory();
  EXPECT_LT(::mallinfo2().uordblks + (4U << 20U), before);
  change_at_random(100);
  expect_model_after_crash();
}

TEST_F(Compaction, SurvivesAFailedRename) {
  for (const char* name : {"data.mdb", "lock.mdb"}) {
    reopen({});
    change_at_random(500);
    ASSERT_TRUE(space().begin_compaction());
    std::filesystem::remove(live_ / "compacting" / name);
    EXPECT_EQ(finish().error().code, Errc::io_error) << name;
    change_at_random(100);
    expect_model(*store_);
    expect_model_after_crash();
  }
}

TEST_F(Compaction, GivesWayToASnapshot) {
  change_at_random(1000);
  ASSERT_TRUE(space().begin_compaction());
  ASSERT_TRUE(space().continue_compaction());
  ASSERT_TRUE(store_->begin_import(applied_));
  EXPECT_EQ(finish().error().code, Errc::unavailable);
  EXPECT_EQ(compact().error().code, Errc::unavailable);
  model_.clear();
  expect_model_after_crash();
}

TEST_F(Compaction, FailsAtADamagedRecord) {
  change(1, 3000);
  checkpoint();
  store_.reset();
  std::fstream file(live_ / "data.mdb", std::ios::in | std::ios::out | std::ios::binary);
  const std::string bytes(std::istreambuf_iterator<char>(file), {});
  file.seekp(static_cast<std::streamoff>(bytes.find(model_[key_of(1)].first))).put('!').flush();
  reopen();
  EXPECT_EQ(compact().error().code, Errc::corrupt);
  EXPECT_EQ(store_->get(key_of(1)).error().code, Errc::corrupt);
  EXPECT_FALSE(std::filesystem::exists(live_ / "compacting"));
}

TEST_F(Compaction, SparesAHardLink) {
  fill(100, 3000);
  const auto bytes = std::filesystem::file_size(live_ / "data.mdb");
  std::filesystem::create_hard_link(live_ / "data.mdb", root_ / "link");
  ASSERT_TRUE(compact());
  EXPECT_EQ(std::filesystem::file_size(root_ / "link"), bytes);
}

/// A store whose sizes the test sets. A compaction takes two steps.
class ScriptedSpace : public StoreSpace {
 public:
  StoreSizes measure() override { return sizes; }
  std::uint64_t estimate_compressed() override {
    ++estimates;
    return sizes.live - gain;
  }
  Result<void> begin_compaction() override {
    ++attempts;
    steps_left_ = 2;
    return has_room ? Result<void>{} : Error{Errc::disk_full, "no room"};
  }
  Result<bool> continue_compaction() override {
    if (--steps_left_ == 0) sizes.allocated = sizes.live;
    return steps_left_ == 0;
  }
  void cancel_compaction() override {}
  std::uint64_t compacted_bytes() const override { return 0; }
  void release_memory() override {}

  StoreSizes sizes;
  bool has_room = true;
  int attempts = 0;
  std::uint64_t gain = 0;  // by a new dictionary
  int estimates = 0;

 private:
  int steps_left_ = 0;
};

class CompactionPolicy : public testing::Test {
 protected:
  void checkpoint(std::uint64_t live_mib, std::uint64_t allocated_mib) {
    space_.sizes = {.live = live_mib << 20U, .allocated = allocated_mib << 20U, .compresses = compresses_};
    compactor_.on_written(0);
    pass(0s);
  }
  void pass(Duration time) {
    now_ += time;
    do compactor_.tick(now_, out_);
    while (compactor_.wake_at() <= now_);
  }

  bool compresses_ = false;
  ScriptedSpace space_;
  CompactorOptions options_;
  Compactor compactor_{{}, space_, options_};
  TimePoint now_ = TimePoint{} + 1000s;
  Effects out_;
};

TEST_F(CompactionPolicy, LeavesTheFreePagesOfSteadyWritesUntilTheShardIsIdle) {
  checkpoint(100, 400);
  pass(1h);
  EXPECT_EQ(space_.attempts, 0);
  compactor_.on_idle(now_);
  pass(0s);
  EXPECT_EQ(space_.attempts, 1);
  EXPECT_EQ(options_.measures->allocated_bytes.value(), 100U << 20U);
  checkpoint(5000, 10'200);  // inserts have split every page
  compactor_.on_idle(now_);
  pass(1h);
  EXPECT_EQ(space_.attempts, 1);
}

TEST_F(CompactionPolicy, WaitsForTheEndOfAMassDeleteAndForOtherShards) {
  for (const std::uint64_t live : {8000U, 2000U, 1000U, 1U}) checkpoint(live, 8000);
  EXPECT_EQ(space_.attempts, 0);
  *options_.node_is_compacting = true;
  pass(1min);
  EXPECT_EQ(space_.attempts, 0);
  *options_.node_is_compacting = false;
  pass(1s);
  EXPECT_EQ(space_.attempts, 1);
  EXPECT_FALSE(*options_.node_is_compacting);
}

TEST_F(CompactionPolicy, ReplacesADictionaryThatAGrowingStoreHasOutdated) {
  for (const std::uint64_t live : {10U, 100U}) checkpoint(live, live);
  compresses_ = true;
  for (const std::uint64_t live : {110U, 120U, 130U}) checkpoint(live, live);
  EXPECT_EQ(space_.estimates, 0);
  space_.gain = 30U << 20U;
  for (const std::uint64_t live : {140U, 150U}) checkpoint(live, live);
  EXPECT_EQ(space_.estimates, 1);
  EXPECT_EQ(space_.attempts, 0);
  space_.gain = 60U << 20U;
  for (const std::uint64_t live : {200U, 210U}) checkpoint(live, live);
  pass(1h);
  EXPECT_EQ(space_.attempts, 1);
}

TEST_F(CompactionPolicy, GivesUpANewDictionaryOnceCompressionIsOff) {
  compresses_ = true;
  space_.has_room = false;
  space_.gain = 60U << 20U;
  for (const std::uint64_t live : {10U, 100U}) checkpoint(live, live);
  EXPECT_EQ(space_.attempts, 1);
  space_.sizes.compresses = false;
  pass(1h);
  EXPECT_EQ(space_.attempts, 1);
}

TEST_F(CompactionPolicy, RetriesLaterWithoutRoomButAnswersARequestAtOnce) {
  space_.has_room = false;
  for (int i = 0; i < 3; ++i) checkpoint(1000, 8000);
  EXPECT_EQ(space_.attempts, 1);
  compactor_.on_request(now_);
  pass(0s);
  ASSERT_EQ(out_.sends.size(), 1U);
  EXPECT_TRUE(std::get<CompactionEnded>(out_.sends[0].second).error.has_value());
  space_.has_room = true;
  pass(1min);
  EXPECT_EQ(options_.measures->compactions.value(), 1U);
  EXPECT_EQ(options_.measures->compactions_failed.value(), 2U);
}

}  // namespace
}  // namespace dkv
