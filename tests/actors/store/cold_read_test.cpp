// Reads of a real store that is not in the page cache. A major page fault of this thread is a wait for the
// disk.
#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <map>
#include <random>
#include <sys/resource.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"

namespace dkv {
namespace {

class UncachedStore : public testing::Test {
 protected:
  void SetUp() override {
    // Not in /tmp, which may be a tmpfs.
    folder_ = (std::filesystem::current_path() / "cold-store-XXXXXX").string();
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    store_ = std::move(*LmdbStore::open(folder_, ShardId{1}));
    // Long keys make a deep tree of few records. Some values lie on overflow pages.
    for (std::uint64_t seq = 1; seq <= 3; ++seq) {
      Memtable memtable;
      for (int i = 0; i < 700; ++i) {
        const std::string key = any_key();
        values_[key] =
            std::string(random_() % 8 == 0 ? 9000 : random_() % 300, static_cast<char>('a' + i % 26));
        memtable.set(
            key, {{Epoch{1}, Seq{seq}}, false, values_[key], 1000 + std::hash<std::string>()(key) % 1000});
      }
      memtable.seal();
      ASSERT_TRUE(store_->write(memtable, {Epoch{1}, Seq{seq}}));
      store_->enable_head_checksums();
    }
    evict();
    Uncached missing;
    const std::string_view key = values_.begin()->first;
    store_->prefetch({&key, 1}, 1, &missing);
    if (missing.empty()) GTEST_SKIP() << "this file system keeps files in memory";
  }

  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(folder_);
  }

  std::string any_key() { return std::to_string(random_() % 100'000) + std::string(300, '-'); }

  /// Mapped pages cannot be dropped, so the store is closed meanwhile.
  void evict() {
    store_.reset();
    const Descriptor file(::open((folder_ + "/data.mdb").c_str(), O_RDONLY));
    ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
    store_ = std::move(*LmdbStore::open(folder_, ShardId{1}));
  }

  /// Repeats `read` until it lacks no page, and returns how often it did. No attempt may wait for the disk.
  template <class Read>
  int misses_of(const Read& read) {
    for (int misses = 0; misses < 200; ++misses) {
      Uncached missing;
      rusage before{};
      rusage after{};
      ::getrusage(RUSAGE_THREAD, &before);
      read(missing);
      ::getrusage(RUSAGE_THREAD, &after);
      waits_ += after.ru_majflt - before.ru_majflt;
      if (missing.empty()) return misses;
      EXPECT_TRUE(missing.load());
    }
    ADD_FAILURE() << "the read makes no progress";
    return 0;
  }

  // The test program's own pages may have to be read too.
  static constexpr long kUnrelatedWaits = 3;

  std::mt19937 random_{7};
  std::string folder_;
  std::unique_ptr<LmdbStore> store_;
  std::map<std::string, std::string> values_;
  long waits_ = 0;
};

TEST_F(UncachedStore, LookupsNameTheirPagesInsteadOfWaiting) {
  int misses = 0;
  for (auto at = values_.begin(); std::distance(at, values_.end()) > 7; std::advance(at, 7)) {
    const std::string absent = any_key() + "?";
    const std::vector<std::string_view> keys{at->first, absent, std::next(at)->first};
    misses += misses_of([&](Uncached& missing) {
      store_->prefetch(keys, 2, &missing);
      if (!missing.empty()) return;
      EXPECT_EQ((*store_->get(keys[0]))->value, at->second);
      EXPECT_FALSE(*store_->get(keys[1]));
      EXPECT_TRUE(*store_->head_of(keys[2], Store::Check::header));
    });
  }
  EXPECT_GT(misses, 100);
  EXPECT_LE(waits_, kUnrelatedWaits);
}

TEST_F(UncachedStore, ReadsOfHeadsNameTheOlderValuesThatTheyNeed) {
  for (const auto& record : values_) {
    const std::string_view key = record.first;
    if (record.second.size() < 9000) continue;
    misses_of([&](Uncached& missing) {
      store_->prefetch({&key, 1}, 0, &missing, Store::Check::record);
      EXPECT_TRUE(!missing.empty() || *store_->head_of(key, Store::Check::record));
    });
  }
  evict();
  std::size_t seen = 0;
  misses_of([&](Uncached& missing) {
    seen = 0;
    EXPECT_TRUE(store_->scan_cached(
        "", true, [](std::string_view) { return Store::Step::show_head; },
        [&](const RecordView&) { return ++seen > 0; }, &missing));
  });
  EXPECT_EQ(seen, values_.size());
  EXPECT_LE(waits_, kUnrelatedWaits);
}

TEST_F(UncachedStore, ALookupSaysWhenItLeavesValuesUnchecked) {
  const auto large = std::ranges::find_if(values_, [](const auto& one) { return one.second.size() == 9000; });
  for (const std::size_t count : {std::size_t{10}, std::size_t{5000}}) {
    const std::vector<std::string_view> keys(count, large->first);
    bool has_unchecked_values = false;
    misses_of([&](Uncached& missing) {
      store_->prefetch(keys, count, &missing);
      has_unchecked_values = missing.has_unchecked_values;
    });
    EXPECT_EQ(has_unchecked_values, count == 5000);
  }
}

TEST_F(UncachedStore, ScansFromAnywhereStopBeforeAMissingPage) {
  using Records = std::vector<std::pair<std::string, std::string>>;
  for (int round = 0; round < 40; ++round) {
    evict();
    const bool is_up = round % 2 == 0;
    const std::string from = round < 2 ? "" : round < 4 ? "z" : round < 6 ? "!" : any_key();
    const auto start = from.empty() && !is_up ? values_.end() : values_.lower_bound(from);
    Records expected =
        is_up ? Records(start, values_.end()) : Records(std::reverse_iterator(start), values_.rend());
    if (round >= 6) expected.resize(std::min<std::size_t>(expected.size(), 30));
    Records found;
    const int misses = misses_of([&](Uncached& missing) {
      found.clear();
      const auto keep = [&](const RecordView& record) {
        found.emplace_back(record.key, record.value);
        return found.size() < expected.size();
      };
      EXPECT_TRUE(store_->scan_cached(
          from, is_up, [](std::string_view) { return Store::Step::show; }, keep, &missing));
    });
    EXPECT_TRUE(found == expected) << "round " << round;
    EXPECT_GT(misses, 0) << "round " << round;
  }
  EXPECT_LE(waits_, kUnrelatedWaits);
}

TEST_F(UncachedStore, ALongScanLoadsManyPagesAtOnce) {
  std::size_t count = 0;
  const int misses = misses_of([&](Uncached& missing) {
    count = 0;
    EXPECT_TRUE(store_->scan_expiries(
        {}, [&](std::uint64_t, std::string_view) { return ++count > 0; }, &missing));
  });
  EXPECT_EQ(count, values_.size());
  EXPECT_LT(misses, 100) << "the index has more than 200 pages";
  EXPECT_LE(waits_, kUnrelatedWaits);
}

TEST_F(UncachedStore, ALongScanRequestsPagesBeforeItMissesThem) {
  Expiry after;
  std::size_t count = 0;
  int early_requests = 0;
  for (bool goes_on = true; goes_on;) {
    Uncached missing;
    const std::size_t before = count;
    const auto take = [&](std::uint64_t at_ms, std::string_view key) {
      after = {at_ms, std::string(key)};
      return ++count % 20 != 0;
    };
    ASSERT_TRUE(store_->scan_expiries(Expiry(after), take, &missing));
    goes_on = count > before || !missing.empty();
    early_requests += missing.empty() && !missing.ahead.empty();
    missing.needed.insert(missing.needed.end(), missing.ahead.begin(), missing.ahead.end());
    ASSERT_TRUE(missing.load());
  }
  EXPECT_EQ(count, values_.size());
  EXPECT_GT(early_requests, 0);
}

TEST(MergeRanges, JoinsThoseThatTouchOrOverlap) {
  std::vector<ByteRange> ranges{{30, 5}, {0, 10}, {10, 5}, {2, 3}, {30, 5}, {16, 1}};
  merge_ranges(ranges);
  EXPECT_EQ(ranges, (std::vector<ByteRange>{{0, 15}, {16, 1}, {30, 5}}));
}

}  // namespace
}  // namespace dkv
