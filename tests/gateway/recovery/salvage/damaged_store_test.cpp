#include "gateway/recovery/salvage/damaged_store.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <map>
#include <random>
#include <unistd.h>

#include "actors/runtime/memory_disk.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {
namespace {

using Records = std::map<std::string, std::string, std::less<>>;

/// A store whose free pages hold old versions of its leaves and large values.
class DamagedStore : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kLast = 6;

  DamagedStore() {
    const auto folder =
        std::filesystem::temp_directory_path() / ("damaged-store-" + std::to_string(::getpid()));
    std::filesystem::create_directory(folder);
    {
      const auto store = LmdbStore::open(folder, ShardId{1});
      for (std::uint64_t round = 1; round <= kLast; ++round) checkpoint(**store, round);
    }
    sound_ = **read_small_file(folder / "data.mdb");
    std::filesystem::remove_all(folder);
  }

  void checkpoint(Store& store, std::uint64_t round) {
    Records& state = states_[round] = states_[round - 1];
    const Position at{Epoch{1}, Seq{round}};
    Memtable batch;
    for (std::uint64_t i = 100; i < 400; ++i) {
      if (round > 1 && i % 7 != round) continue;
      const std::string key = "key-" + std::to_string(i);
      state[key] = std::string(i % 97 == 0 ? 9000 : i % 41 == 0 ? 3000 : 40, static_cast<char>('a' + round));
      const bool is_removed = round > 1 && i % 5 == 0;
      batch.set(key, {at, is_removed, state[key], i % 9 == 0 ? std::uint64_t{1} << 50 : 0});
      if (is_removed) state.erase(key);
    }
    batch.seal();
    DKV_ASSERT(store.write(batch, at));
  }

  /// Checks that each record is right for the reported checkpoint, and that each missing one is in a reported
  /// range. Returns how many are missing.
  std::size_t salvage(const std::string& bytes, Seq log_begin = {}) {
    MemoryDisk disk;
    const auto file = disk.open("data.mdb", true);
    DKV_ASSERT((*file)->write(0, {bytes}));
    Records found;
    remains_ = read_damaged_store(**file, log_begin, [&](const RecordView& record) {
      EXPECT_TRUE(found.emplace(record.key, record.value).second) << record.key;
    });
    const std::uint64_t applied = remains_.applied.value_or(Position{}).seq.value;
    const Records& expected = states_.at(applied == 0 ? kLast : applied);
    EXPECT_TRUE(std::ranges::includes(expected, found)) << "an old or deleted value came back";
    for (const auto& [key, value] : expected) {
      const auto has_key = [&key = key](const LostRange& range) {
        return (!range.after || *range.after < key) && (!range.before || key < *range.before);
      };
      EXPECT_TRUE(found.contains(key) || std::ranges::any_of(remains_.lost, has_key))
          << key << " is not reported";
    }
    return expected.size() - found.size();
  }

  std::size_t pages() const { return sound_.size() / page_; }
  std::uint16_t kind_of(std::size_t page) const {
    return lmdb_layout::u16(sound_, page * page_ + lmdb_layout::kFlagsAt);
  }
  std::string zeroed(std::size_t page) const {
    return std::string(sound_).replace(page * page_, page_, page_, '\0');
  }
  std::string flipped(std::size_t bit) const {
    std::string bytes = sound_;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ 1 << bit % 8);
    return bytes;
  }

  const std::size_t page_ = static_cast<std::size_t>(::getpagesize());
  std::map<std::uint64_t, Records> states_;
  std::string sound_;
  StoreRemains remains_;
};

TEST_F(DamagedStore, ADamagedValueCostsOneRecordBetweenItsNeighbours) {
  EXPECT_EQ(salvage(sound_), 0U);
  EXPECT_TRUE(remains_.lost.empty());
  const std::size_t at = sound_.find(states_[kLast].at("key-194").substr(0, page_ + 1));
  EXPECT_EQ(salvage(flipped(at * 8)), 1U);
  EXPECT_EQ(remains_.lost, (std::vector<LostRange>{{"key-193", "key-196"}}));
}

TEST_F(DamagedStore, AZeroedPageCostsOnlyItsOwnRecords) {
  for (std::size_t page = 0; page < pages(); ++page) {
    SCOPED_TRACE(page);
    const std::size_t missing = salvage(zeroed(page));
    EXPECT_LE(missing, page_ / 80);
    if (kind_of(page) != lmdb_layout::kBranchPage && kind_of(page) != lmdb_layout::kMetaPage) continue;
    EXPECT_EQ(missing, 0U);
    EXPECT_TRUE(remains_.lost.empty());
  }
}

TEST_F(DamagedStore, ThePreviousCheckpointIsUsedOnlyIfTheLogReachesItOrNothingElseIsLeft) {
  std::size_t with_log = 0;
  for (std::size_t page = 2; page < pages(); ++page) {
    salvage(zeroed(page));
    with_log += remains_.applied->seq.value == kLast - 1 ? 1U : 0U;
    salvage(zeroed(page), Seq{kLast});
    EXPECT_NE(remains_.applied->seq.value, kLast - 1) << page;
  }
  EXPECT_GT(with_log, 0U);
}

TEST_F(DamagedStore, SwappedPagesBringNothingOldBack) {
  for (std::size_t a = 0; a < pages(); ++a) {
    for (std::size_t b = 0; b < a; ++b) {
      std::string bytes = sound_;
      bytes.replace(a * page_, page_, sound_, b * page_, page_)
          .replace(b * page_, page_, sound_, a * page_, page_);
      salvage(bytes);
      ASSERT_FALSE(HasFailure()) << a << " and " << b;
    }
  }
}

TEST_F(DamagedStore, ATruncatedFileBringsNothingOldBack) {
  for (std::size_t size = 0; size < sound_.size(); size += page_ / 2) {
    salvage(sound_.substr(0, size));
    ASSERT_FALSE(HasFailure()) << size;
  }
}

TEST_F(DamagedStore, AFlippedBitBringsNothingOldBack) {
  std::mt19937_64 random(1);
  for (std::size_t page = 0; page < pages(); ++page) {
    const std::string_view bytes = std::string_view(sound_).substr(page * page_, page_);
    const bool is_structure =
        page < 2 || kind_of(page) == lmdb_layout::kBranchPage ||
        (kind_of(page) == lmdb_layout::kLeafPage && lmdb_layout::node_count(bytes) < 10);
    for (std::size_t bit = 0; bit < page_ * 8; ++bit) {
      // Page numbers and counts are small numbers near the two ends of a page.
      const std::uint16_t word = lmdb_layout::u16(bytes, bit / 16 * 2);
      const bool is_near_end = bit / 8 < (page < 2 ? 152U : 16U) || bit / 8 >= page_ - 256;
      const bool is_number = is_structure && is_near_end && word > 0 && word < pages() && bit % 16 < 6;
      if (!is_number && random() % 2000 != 0) continue;
      salvage(flipped(page * page_ * 8 + bit), Seq{kLast * (bit % 2)});
      ASSERT_FALSE(HasFailure()) << "page " << page << ", bit " << bit;
    }
  }
}

}  // namespace
}  // namespace dkv
