// Runs of new keys in a real LMDB store: what they leave in it, and how many pages they take.
#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>
#include <map>
#include <random>
#include <unistd.h>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/memtable.hpp"
#include "actors/store/store_space.hpp"

namespace dkv {
namespace {

class FullPages : public ::testing::Test {
 protected:
  struct Entry {
    std::string value;  // empty: a delete
    std::uint64_t expires_ms = 0;
    bool operator==(const Entry&) const = default;
  };
  using Changes = std::vector<std::pair<std::string, Entry>>;
  static constexpr std::size_t kMixed = 0;

  FullPages() { DKV_ASSERT(mkdtemp(folder_.data()) != nullptr); }
  ~FullPages() override { std::filesystem::remove_all(folder_); }

  void start_empty(const LmdbOptions& options = {}) {
    store_.reset();
    model_.clear();
    std::filesystem::remove(folder_ + "/data.mdb");
    store_ = std::move(*LmdbStore::open(folder_, ShardId{1}, options));
  }

  static std::string key_of(std::uint64_t number) { return "key-" + std::to_string(1'000'000'000 + number); }
  std::string value_of(std::size_t size) {
    std::string value = std::to_string(random_());
    value.resize(size == kMixed ? 100 + random_() % 1301 : size, 'v');
    return value;
  }

  /// As a checkpoint or, during an import, as a snapshot's chunk. That has no deletes.
  void write(const Changes& changes) {
    const bool is_chunk = store_->importing().has_value();
    ++applied_.seq.value;
    Memtable memtable;
    for (const auto& [key, entry] : changes) {
      const bool is_removed = entry.value.empty() && !is_chunk;
      memtable.set(key, {applied_, is_removed, entry.value, is_removed ? 0 : entry.expires_ms});
      model_[key] = entry;
      if (is_removed) model_.erase(key);
    }
    memtable.seal();
    std::vector<RecordView> chunk;
    for (auto at = memtable.seek(); !at.at_end(); at.next())
      chunk.push_back({at.key(), applied_, at.record().value, at.record().expires_ms});
    const auto written =
        is_chunk ? store_->import(chunk, "more", applied_) : store_->write(memtable, applied_);
    ASSERT_TRUE(written.has_value()) << written.error().message;
  }

  /// Four batches of about 50 pages.
  void load_in_order(std::size_t size) {
    std::uint64_t next = 0;
    for (int batch = 0; batch < 4; ++batch) {
      Changes changes;
      for (long bytes = 0; bytes < 40 * sysconf(_SC_PAGESIZE);
           bytes += std::ssize(changes.back().second.value))
        changes.emplace_back(key_of(next++), Entry{value_of(size)});
      write(changes);
    }
  }

  /// Runs that overlap, with long keys, deletes, expiry, and sizes around the largest that a leaf holds.
  Changes random_runs() {
    constexpr std::pair<std::size_t, std::size_t> kSizes[] = {{1, 200}, {100, 1300}, {1970, 24}, {1, 6000}};
    Changes changes;
    for (int run = 0; run < 3; ++run) {
      const auto [least, spread] = kSizes[random_() % std::size(kSizes)];
      const std::string suffix(random_() % 4 == 0 ? random_() % 400 : 0, 's');
      const std::uint64_t removed_of_ten = random_() % 4 == 0 ? 9 : random_() % 2;
      const std::uint64_t step = random_() % 4 == 0 ? 40 : 1;
      std::uint64_t number = random_() % 1500;
      for (std::uint64_t left = 1 + random_() % 150; left > 0; --left, number += step) {
        Entry entry{value_of(least + random_() % spread), random_() % 3 == 0 ? random_() % 1000 : 0};
        if (random_() % 10 < removed_of_ten) entry.value.clear();
        changes.emplace_back(key_of(number) + suffix, std::move(entry));
      }
    }
    return changes;
  }

  void expect_model() {
    std::map<std::string, Entry> found;
    ASSERT_TRUE(store_->scan("", [&](const RecordView& record) {
      return found.emplace(record.key, Entry{std::string(record.value), record.expires_ms}).second;
    }));
    store_->end_batch();
    EXPECT_TRUE(found == model_);
    PosixDisk disk(folder_);  // the check covers the counts, the free list and the expiry index
    EXPECT_EQ(check_store(disk, [](std::uint64_t) {})->problems.count, 0U);
  }

  void finish_compaction() {
    for (bool is_done = false; !is_done;) {
      const auto step = store_->space()->continue_compaction();
      ASSERT_TRUE(step.has_value()) << step.error().message;
      is_done = *step;
    }
  }

  double used_bytes() {
    const auto bytes = static_cast<double>(store_->bytes());
    store_->end_batch();
    return bytes;
  }

  /// `prepare` runs on each empty store.
  void expect_compact_loads(const std::function<void()>& prepare) {
    for (const std::size_t size : std::vector<std::size_t>{100, 300, 700, 1000, 1400, kMixed}) {
      start_empty();
      prepare();
      load_in_order(size);
      if (store_->importing()) {
        ASSERT_TRUE(store_->import({}, "", applied_));
        Memtable none;
        none.seal();
        ASSERT_TRUE(store_->write(none, applied_));
      }
      const double loaded = used_bytes();
      ASSERT_TRUE(store_->space()->begin_compaction());
      finish_compaction();
      EXPECT_LE(loaded / used_bytes(), 1.05) << "values of " << size << " bytes";
    }
  }

  std::string folder_ = (std::filesystem::temp_directory_path() / "dkv-full-pages-XXXXXX").string();
  std::unique_ptr<LmdbStore> store_;
  std::map<std::string, Entry> model_;
  Position applied_{Epoch{1}, Seq{0}};
  std::mt19937_64 random_{1};
};

TEST_F(FullPages, ALoadInKeyOrderNeedsNoCompaction) {
  expect_compact_loads([] {});
}

TEST_F(FullPages, NorDoesALoadBetweenStoredKeys) {
  expect_compact_loads([&] {
    Changes around;
    for (std::uint64_t count = 1 + random_() % 30; count > 0; --count) {
      for (const char* side : {"a", "z"}) around.emplace_back(side + key_of(count), Entry{"value"});
    }
    write(around);
  });
}

TEST_F(FullPages, NorDoesASnapshot) {
  expect_compact_loads([&] { ASSERT_TRUE(store_->begin_import(applied_)); });
}

// --gtest_shuffle --gtest_repeat=N tries other seeds.
TEST_F(FullPages, RandomRunsMatchAModel) {
  const int first = GTEST_FLAG_GET(shuffle) ? 6 * ::testing::UnitTest::GetInstance()->random_seed() : 0;
  for (int seed = first; seed < first + 6 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    random_.seed(static_cast<std::uint64_t>(seed));
    // A full map aborts a transaction in the middle of a run.
    start_empty({.transaction_bytes = std::size_t{256 << 10} << random_() % 4, .min_map_bytes = 128 << 10});
    const bool is_snapshot = seed % 3 == 1;
    const bool compacts = seed % 3 == 2;
    ASSERT_TRUE(!is_snapshot || store_->begin_import(applied_));
    ASSERT_TRUE(!compacts || (store_->space()->begin_compaction() && store_->space()->continue_compaction()));
    for (int round = 0; round < 8 && !HasFailure(); ++round) {
      write(random_runs());
      if (compacts && round == 4) finish_compaction();
      expect_model();
    }
  }
}

}  // namespace
}  // namespace dkv
