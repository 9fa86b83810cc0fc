// An LMDB store on a disk that reports little free space.
#include <cerrno>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <optional>
#include <sstream>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/checkpoint_turn.hpp"
#include "actors/store/disk_budget.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/store_space.hpp"
#include "tests/file_size_limit.hpp"

namespace {
constexpr fsblkcnt_t kAmpleMib = 1000;
constexpr fsblkcnt_t kReserveMib = 64;
fsblkcnt_t free_mib = kAmpleMib;
bool next_commit_fails = false;
bool next_sync_fails = false;
bool next_unlink_fails = false;
}  // namespace

extern "C" {

int statvfs(const char*, struct statvfs* about) noexcept {
  *about = {};
  about->f_frsize = 1 << 20;
  about->f_blocks = 2 * kAmpleMib;
  about->f_bavail = about->f_bfree = free_mib;
  return 0;
}

int fdatasync(int) {
  if (!std::exchange(next_commit_fails, false)) return 0;
  errno = EIO;
  return -1;
}

int fsync(int) {
  errno = EIO;
  return std::exchange(next_sync_fails, false) ? -1 : 0;
}

int unlink(const char* path) noexcept {
  errno = EIO;
  return std::exchange(next_unlink_fails, false) ? -1 : unlinkat(AT_FDCWD, path, 0);
}

}  // extern "C"

namespace dkv {
namespace {

class LowDisk : public testing::Test {
 protected:
  LowDisk() {
    if (mkdtemp(folder_.data()) == nullptr) std::abort();
    free_mib = kAmpleMib;
    EXPECT_TRUE(open());
  }
  ~LowDisk() override {
    store_.reset();
    std::filesystem::remove_all(folder_);
  }

  bool open() {
    store_.reset();
    auto opened = LmdbStore::open(folder_, ShardId{1}, {.min_map_bytes = std::size_t{64} << 20});
    if (opened) store_ = std::move(*opened);
    return opened.has_value();
  }

  /// Writes every `step`th of `keys` keys. A size of 0 deletes.
  Result<void> write(std::size_t keys, std::size_t step, std::size_t size) {
    Memtable memtable;
    const Position position{Epoch{1}, Seq{++seq_}};
    for (std::size_t i = 0; i < keys; i += step) {
      const std::string key = "key-" + std::to_string(100'000 + i);
      memtable.set(key,
                   {position, size == 0, model_[key] = std::string(size, static_cast<char>('a' + i % 26))});
      if (size == 0) model_.erase(key);
    }
    memtable.seal();
    return store_->write(memtable, position);
  }

  /// Leaves free pages of several commits between the live ones.
  void fill_and_thin_out(std::size_t size) {
    ASSERT_TRUE(write(60, 1, size).has_value());
    for (const std::size_t step : {7U, 11U, 60U}) ASSERT_TRUE(write(60, step, 0).has_value());
  }

  std::string path() const { return folder_ + "/data.mdb"; }
  std::string file() const { return (std::ostringstream() << std::ifstream(path()).rdbuf()).str(); }
  void overwrite(const std::string& bytes) const { std::fstream(path()) << bytes; }
  std::int64_t blocks() const {
    struct stat about {};
    EXPECT_EQ(::stat(path().c_str(), &about), 0);
    return about.st_blocks;
  }

  void expect_model() {
    std::map<std::string, std::string> found;
    const auto add = [&](const RecordView& record) { return found.emplace(record.key, record.value).second; };
    EXPECT_TRUE(static_cast<Store&>(*store_).scan("", add).has_value());
    store_->end_batch();
    EXPECT_TRUE(found == model_);
    PosixDisk disk(folder_);
    EXPECT_EQ(check_store(disk, [](std::uint64_t) {})->problems.count, 0U);
  }

  /// Flips low bits of each word in the root of the free list, which is its only page.
  void flip_free_list(bool is_open) {
    using namespace lmdb_layout;
    const std::string sound = file();
    const std::size_t page_bytes = *known_page_bytes(sound);
    const Meta meta = std::max(decode_meta(sound), decode_meta(sound.substr(page_bytes)),
                               [](const Meta& a, const Meta& b) { return a.transaction < b.transaction; });
    const std::size_t root = meta.free.root * page_bytes;
    int refusals = 0;
    for (std::size_t at = root + u16(sound, root + kUpperAt); at < root + page_bytes; at += 8) {
      for (int bit = 0; bit < 4; ++bit) {
        std::string damaged = sound;
        damaged[at] = static_cast<char>(damaged[at] ^ (1 << bit));
        free_mib = kAmpleMib;
        overwrite(is_open ? sound : damaged);
        if (!open()) continue;
        overwrite(damaged);
        free_mib = kReserveMib;
        if (store_->space()->release_free_pages()) {
          if (open()) expect_model();
          continue;
        }
        ++refusals;
        EXPECT_TRUE(file() == damaged) << at << ", bit " << bit;
      }
    }
    EXPECT_GT(refusals, 0);
  }

  std::string folder_ = std::filesystem::temp_directory_path() / "dkv-low-disk-XXXXXX";
  std::unique_ptr<LmdbStore> store_;
  std::map<std::string, std::string> model_;
  std::uint64_t seq_ = 0;
};

TEST_F(LowDisk, CopiesOnTwoThreadsDoNotBothGetTheLastRoom) {
  constexpr std::uint64_t kValueBytes = std::uint64_t{16} << 20;
  free_mib = kReserveMib + 8;
  const auto ledger = std::make_shared<DiskLedger>();
  DiskBudget first(*store_, ledger, {});
  DiskBudget second(*store_, ledger, {});
  for (DiskBudget* budget : {&first, &second}) budget->tick({}, {});
  EXPECT_FALSE(first.refusal(kValueBytes));
  EXPECT_EQ(first.uncommitted_on_node(), 0U);
  EXPECT_EQ(second.uncommitted_on_node(), kValueBytes);
  EXPECT_EQ(second.refusal(kValueBytes).value_or(Error{}).code, Errc::overloaded);
  first.tick({}, {});  // it has not made the write after all
  EXPECT_FALSE(second.refusal(kValueBytes));
}

TEST_F(LowDisk, AWriteInTheTurnOfACheckpointDoesNotReuseItsClaim) {
  constexpr std::uint64_t kValueBytes = std::uint64_t{4} << 20;
  free_mib = kReserveMib + 40;
  DiskBudget budget(*store_, std::make_shared<DiskLedger>(), {});
  budget.tick({.store_bytes = 2 * kValueBytes}, {});
  const std::uint64_t before = budget.headroom().now;
  budget.on_checkpoint(0);
  for (const std::uint64_t writes : {1U, 2U}) {
    ASSERT_TRUE(budget.add_event(kValueBytes));
    budget.raise_claim(writes * kValueBytes);
    EXPECT_EQ(budget.headroom().now, before - writes * 2 * kValueBytes);
  }
}

TEST_F(LowDisk, AShortWriteMeansAFullDiskWhateverTheFreeSpace) {
  const auto written = [&] {
    const test::FileSizeLimit limit(1 << 20);
    errno = EIO;  // of an earlier call
    return write(1, 1, 2 << 20);
  }();
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, Errc::disk_full) << written.error().message;
  ASSERT_TRUE(write(1, 1, 2 << 20).has_value());
  expect_model();
}

TEST_F(LowDisk, AnIoErrorOnAFullDiskIsReportedAsSuch) {
  free_mib = 0;
  next_commit_fails = true;
  const auto written = write(1, 1, 100);
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, Errc::io_error) << written.error().message;
}

TEST_F(LowDisk, ADamagedFreeListErasesNoLeaf) {
  fill_and_thin_out(900);
  flip_free_list(false);
}

TEST_F(LowDisk, ADamagedFreeListErasesNoPartOfALargeValue) {
  fill_and_thin_out(10'000);
  flip_free_list(false);
}

TEST_F(LowDisk, AFreeListThatChangesWhileTheStoreIsOpenErasesNothing) {
  fill_and_thin_out(10'000);
  flip_free_list(true);
}

TEST_F(LowDisk, AFailedSyncOfHolesIsReported) {
  fill_and_thin_out(10'000);
  free_mib = kReserveMib;
  next_sync_fails = true;
  const auto released = store_->space()->release_free_pages();
  ASSERT_FALSE(released.has_value());
  EXPECT_EQ(released.error().code, Errc::io_error);
  EXPECT_TRUE(write(60, 5, 100).has_value());
  expect_model();
}

TEST_F(LowDisk, RepackingReturnsTheSpaceOfScatteredDeletes) {
  ASSERT_TRUE(write(20'000, 1, 100).has_value());
  ASSERT_TRUE(write(20'000, 1000, 10'000).has_value());
  const std::int64_t before = blocks();
  free_mib = kReserveMib;
  ASSERT_TRUE(write(20'000, 3, 0).has_value());
  EXPECT_GT(blocks(), before * 9 / 10);
  for (int steps = 0; *store_->space()->repack(); ++steps) ASSERT_LT(steps, 100);
  ASSERT_TRUE(store_->space()->release_free_pages().has_value());
  EXPECT_LT(blocks(), before * 3 / 4);
  EXPECT_FALSE(*store_->space()->repack());
  expect_model();
}

TEST_F(LowDisk, RepackingMergesLeavesThatHoldOneRecordOfTwo) {
  ASSERT_TRUE(write(2000, 1, 1400).has_value());
  const std::int64_t before = blocks();
  free_mib = kReserveMib;
  ASSERT_TRUE(write(2000, 2, 0).has_value());
  for (int steps = 0; *store_->space()->repack(); ++steps) ASSERT_LT(steps, 100);
  ASSERT_TRUE(store_->space()->release_free_pages().has_value());
  EXPECT_LT(blocks(), before * 6 / 10);
  expect_model();
}

TEST_F(LowDisk, RepackingCopiesNoRecordThatItHasMisread) {
  ASSERT_TRUE(write(2000, 1, 100).has_value());
  ASSERT_TRUE(write(2000, 1002, 20'000).has_value());
  free_mib = kReserveMib;
  ASSERT_TRUE(write(2000, 5, 0).has_value());
  const std::string sound = file();
  const std::string zeros(4096, '\0');
  const std::string lost(zeros.size(), model_.at("key-101002").front());
  std::size_t at = 0;
  while (sound.compare(at, lost.size(), lost) != 0) at += lost.size();
  const auto write_page = [&](const std::string& page) {
    std::fstream(path()).seekp(static_cast<std::streamoff>(at)) << page;
  };
  write_page(zeros);
  Result<bool> repacked = true;
  while (repacked && *repacked) repacked = store_->space()->repack();
  ASSERT_FALSE(repacked.has_value());
  EXPECT_EQ(repacked.error().code, Errc::corrupt);
  write_page(lost);
  expect_model();
}

TEST_F(LowDisk, TheCheckOfTheFreeListMissesNoPageBetweenItsSteps) {
  for (const std::size_t largest : {100U, 10'000U}) {
    ASSERT_TRUE(write(10'000, 1, 100).has_value());
    ASSERT_TRUE(write(10'000, 1000, largest).has_value());
    const auto data = PosixDisk(folder_).open("data.mdb", false);
    const auto ignore = [](std::string_view, const LmdbPages::Value&) {};
    StoreOutline whole(**data);
    whole.pages().walk(whole.records(), kRecordsTreeName, ignore);
    std::vector<bool> claimed(whole.pages().claimed().size());
    LmdbPages::Walked walked;
    int steps = 0;
    for (bool has_ended = false; !has_ended; ++steps) {
      StoreOutline part(**data);
      part.pages().claim_only();
      has_ended = part.pages().walk_some(part.records(), kRecordsTreeName, walked, 120 * largest, ignore);
      for (std::size_t page = 0; page < claimed.size(); ++page)
        claimed[page] = claimed[page] || part.pages().claimed()[page];
    }
    EXPECT_GT(steps, 1);
    EXPECT_TRUE(claimed == whole.pages().claimed());
  }
}

TEST(CheckpointTurn, WaitsOnlyIfBothDoNotFit) {
  const auto free_bytes = [] { return std::uint64_t{100}; };
  std::optional<CheckpointTurn> slow(std::in_place, 60, free_bytes);
  { const CheckpointTurn small(30, free_bytes); }
  bool has_ended = false;
  std::thread large([&] {
    const CheckpointTurn turn(50, free_bytes);
    EXPECT_TRUE(has_ended);
  });
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  has_ended = true;
  slow.reset();
  large.join();
}

TEST_F(LowDisk, ReleasingMemoryNeverOpensALockFileTwice) {
  // Each check drops the lock, and only a new lock file brings it back.
  for (const bool fails : {true, false}) {
    ASSERT_TRUE(write(60, 1, 100'000).has_value());
    next_unlink_fails = fails;
    store_->space()->release_memory();
    EXPECT_FALSE(next_unlink_fails);
    // Closing one of two descriptors would have dropped LMDB's lock.
    const Descriptor file(::open((folder_ + "/lock.mdb").c_str(), O_RDWR | O_CLOEXEC));
    struct flock wanted {};
    wanted.l_type = F_WRLCK;
    wanted.l_len = 1;
    ASSERT_EQ(::fcntl(file.get(), F_OFD_GETLK, &wanted), 0);
    EXPECT_EQ(wanted.l_type, F_RDLCK) << fails;
    expect_model();
  }
}

}  // namespace
}  // namespace dkv
