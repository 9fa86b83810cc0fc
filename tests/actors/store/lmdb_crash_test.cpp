// Proves for the real LMDB library that a crash at any point leaves the last acknowledged checkpoint, perhaps
// with records of the next one, which had been begun and can be finished: nothing else, and no record in
// parts. What the library writes and syncs is recorded by
// standing between it and libc; then the file is rebuilt as a crash after each step might leave it, and
// opened. From there each of these calls is made to fail as well, one after the other: the store must go on.
#include <atomic>
#include <dlfcn.h>
#include <filesystem>
#include <fstream>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <set>
#include <sys/resource.h>
#include <sys/uio.h>
#include <thread>
#include <unistd.h>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/store_space.hpp"
#include "messages/codec/little_endian.hpp"

namespace {

struct Step {
  enum class Kind { write, sync, failed_sync, acknowledged } kind;
  off_t offset = 0;
  std::string bytes;
  bool durable = false;  // written with O_DSYNC
};

struct Recorder {
  bool on = false;
  std::string file;
  std::vector<Step> steps;
  std::size_t calls = 0;  // that write or sync
  std::size_t fails_from = SIZE_MAX;
  std::size_t fails = 0;  // so many of them, one after the other

  /// Of the call that is being made.
  bool is_to_fail() {
    const std::size_t call = calls++;
    return call >= fails_from && call - fails_from < fails;
  }

  bool concerns(int fd) const {
    if (!on) return false;
    std::error_code error;
    return std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), error) == file;
  }
  static bool is_dsync(int fd) {
    std::ifstream info("/proc/self/fdinfo/" + std::to_string(fd));
    for (std::string name, value; info >> name >> value;) {
      if (name == "flags:") return (std::stoul(value, nullptr, 8) & 010000) != 0;
    }
    return false;
  }
  template <class Write>
  ssize_t write(int fd, const iovec* parts, int count, off_t offset, const Write& real) {
    if (!concerns(fd)) return real();
    const bool is_lost = is_to_fail();
    const bool durable = is_dsync(fd);
    // What is written to be durable at once is in the page cache before that can fail.
    const ssize_t done = is_lost && !durable ? -1 : real();
    if (done > 0 && !is_lost) {
      std::string bytes;
      for (int i = 0; i < count; ++i)
        bytes.append(static_cast<const char*>(parts[i].iov_base), parts[i].iov_len);
      bytes.resize(static_cast<std::size_t>(done));
      steps.push_back({Step::Kind::write, offset, std::move(bytes), durable});
    }
    if (!is_lost) return done;
    errno = EIO;
    return -1;
  }
  int sync(int fd) {
    if (!concerns(fd)) return 0;
    const bool is_lost = is_to_fail();
    steps.push_back({is_lost ? Step::Kind::failed_sync : Step::Kind::sync, 0, {}, false});
    if (!is_lost) return 0;
    errno = EIO;
    return -1;
  }
} recorder;

template <class Function>
Function next(const char* name) {
  return reinterpret_cast<Function>(dlsym(RTLD_NEXT, name));
}

}  // namespace

// The library's calls come here first.
extern "C" {

ssize_t pwrite(int fd, const void* data, size_t size, off_t offset) {
  static const auto real = next<ssize_t (*)(int, const void*, size_t, off_t)>("pwrite");
  const iovec part{const_cast<void*>(data), size};
  return recorder.write(fd, &part, 1, offset, [&] { return real(fd, data, size, offset); });
}

ssize_t pwritev(int fd, const iovec* parts, int count, off_t offset) {
  static const auto real = next<ssize_t (*)(int, const iovec*, int, off_t)>("pwritev");
  return recorder.write(fd, parts, count, offset, [&] { return real(fd, parts, count, offset); });
}

ssize_t writev(int fd, const iovec* parts, int count) {
  static const auto real = next<ssize_t (*)(int, const iovec*, int)>("writev");
  return recorder.write(fd, parts, count, lseek(fd, 0, SEEK_CUR), [&] { return real(fd, parts, count); });
}

// Nothing is synced: the power stays on.
int fdatasync(int fd) { return recorder.sync(fd); }
int fsync(int fd) { return recorder.sync(fd); }

}  // extern "C"

namespace dkv {
namespace {

constexpr std::uint64_t kCheckpoints = 12;
using Content = std::map<std::string, std::string>;

/// The n-th checkpoint touches some keys, removes some, and now and then brings a large value.
Memtable checkpoint(std::uint64_t n) {
  Memtable memtable;
  for (std::uint64_t i = 0; i < 40; ++i) {
    const std::uint64_t key = (n * 7 + i * 3) % 90;
    const bool removed = (key + n) % 5 == 0;
    const std::size_t size = i == 0 && n % 3 == 0 ? 20'000 : 40 + key;
    memtable.set("key-" + std::to_string(key),
                 {{Epoch{1}, Seq{n}}, removed, removed ? "" : std::string(size, static_cast<char>('a' + n))});
  }
  memtable.seal();
  return memtable;
}

void take(Content& content, const Memtable& memtable) {
  for (auto at = memtable.seek(); !at.at_end(); at.next()) {
    const std::string key(at.key());
    if (at.record().removed) {
      content.erase(key);
    } else {
      content[key] = at.record().value;
    }
  }
}

class LmdbCrash : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "dkv-crash-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
    std::filesystem::create_directory(folder_ / "live");
  }
  void TearDown() override {
    recorder = {};
    std::filesystem::remove_all(folder_);
  }

  void record() {
    recorder.file = folder_ / "live" / "data.mdb";
    recorder.on = true;
    Content content;
    // Few records in a transaction, so that a checkpoint takes several.
    auto store = LmdbStore::open(folder_ / "live", ShardId{1}, {.transaction_bytes = 12'000});
    ASSERT_TRUE(store.has_value());
    recorder.steps.push_back({Step::Kind::acknowledged, 0, {}, false});
    states_.push_back(content);
    for (std::uint64_t n = 1; n <= kCheckpoints; ++n) {
      const Memtable memtable = checkpoint(n);
      take(content, memtable);
      states_.push_back(content);
      ASSERT_TRUE((*store)->write(memtable, {Epoch{1}, Seq{n}}).has_value());
      recorder.steps.push_back({Step::Kind::acknowledged, 0, {}, false});
    }
    recorder.on = false;
  }

  static void apply(std::string& image, const Step& step) {
    const auto end = static_cast<std::size_t>(step.offset) + step.bytes.size();
    if (image.size() < end) image.resize(end);
    image.replace(static_cast<std::size_t>(step.offset), step.bytes.size(), step.bytes);
  }

  /// Opens what a crash left: it must be one of the states from `acknowledged` on, whole, but for records
  /// of the next checkpoint, which had been begun and will be written again.
  void check(const std::string& image, std::uint64_t acknowledged, const std::string& when) {
    const auto place = folder_ / "crashed";
    std::filesystem::remove_all(place);
    std::filesystem::create_directory(place);
    std::ofstream(place / "data.mdb", std::ios::binary) << image;
    auto store = LmdbStore::open(place, ShardId{1});
    ASSERT_TRUE(store.has_value()) << when << ": " << store.error().message;
    const std::uint64_t applied = (*store)->applied().seq.value;
    ASSERT_GE(applied, acknowledged) << when << ": an acknowledged checkpoint is lost";
    ASSERT_LE(applied, acknowledged + 1) << when;
    Content found;
    const auto scanned = (*store)->scan("", [&](const RecordView& one) {
      found[std::string(one.key)] = one.value;
      return true;
    });
    ASSERT_TRUE(scanned.has_value()) << when << ": " << scanned.error().message;
    if (found != states_[applied]) {
      ASSERT_LT(applied, kCheckpoints) << when << ": the content is not that of checkpoint " << applied;
      expect_between(found, states_[applied], states_[applied + 1], when);
      ASSERT_GE((*store)->reached().seq.value, applied + 1) << when << ": it does not know of what was begun";
      take(found, checkpoint(applied + 1));
      ASSERT_TRUE(found == states_[applied + 1]) << when << ": what was begun cannot be finished";
      ++begun_;
    }
    ++images_;
  }

  static void expect_between(const Content& found, const Content& before, const Content& after,
                             const std::string& when) {
    const auto value_in = [](const Content& content, const std::string& key) {
      const auto at = content.find(key);
      return at == content.end() ? std::optional<std::string>() : at->second;
    };
    std::set<std::string> keys;
    for (const Content* content : {&found, &before, &after}) {
      for (const auto& [key, value] : *content) keys.insert(key);
    }
    for (const std::string& key : keys) {
      const auto value = value_in(found, key);
      EXPECT_TRUE(value == value_in(before, key) || value == value_in(after, key))
          << when << ": " << key << " is of neither checkpoint";
    }
  }

  std::filesystem::path folder_;
  std::vector<Content> states_;
  std::uint64_t images_ = 0;
  std::uint64_t begun_ = 0;  // of these, in the middle of a checkpoint
};

TEST_F(LmdbCrash, BothMetaPagesAreRewrittenWhateverThePageSize) {
  constexpr std::uint32_t kLargePage = 16384;
  record();
  // LMDB's first write is the two meta pages of an empty file. Stretch them.
  const std::string empty = std::find_if(recorder.steps.begin(), recorder.steps.end(), [](const Step& step) {
                              return !step.bytes.empty();
                            })->bytes;
  std::string image;
  for (const std::size_t at : {std::size_t{0}, empty.size() / 2}) {
    std::string page = empty.substr(at, empty.size() / 2);
    page.resize(kLargePage);
    put_little_endian(page.data() + lmdb_layout::kPageBytesAt, kLargePage);
    image += page;
  }
  std::ofstream(recorder.file, std::ios::binary) << image;
  recorder.steps.clear();
  recorder.on = true;
  ASSERT_TRUE(LmdbStore::open(folder_ / "live", ShardId{1}).has_value());
  const auto is_rewrite = [&](const Step& step) { return step.offset == 0 && step.bytes == image; };
  EXPECT_TRUE(std::any_of(recorder.steps.begin(), recorder.steps.end(), is_rewrite));
}

/// A fault while a compaction replaces the file.
class LmdbSwap : public LmdbCrash {
 protected:
  void expect_store_to_outlast(const std::function<void(bool is_on)>& set_fault) {
    auto store = std::move(*LmdbStore::open(folder_ / "live", ShardId{1}));
    ASSERT_TRUE(store->write(checkpoint(1), {Epoch{1}, Seq{1}}).has_value());
    const auto before = store->get("key-7");
    store->end_batch();
    ASSERT_TRUE(before->has_value());
    ASSERT_TRUE(store->space()->begin_compaction().has_value());
    set_fault(true);
    Result<bool> compacted = false;
    while (compacted && !*compacted) compacted = store->space()->continue_compaction();
    const auto during = store->get("key-7");
    store->end_batch();
    // The new file may not have its name after a crash, so it must take no checkpoint.
    const auto written = store->write(checkpoint(2), {Epoch{1}, Seq{2}});
    set_fault(false);
    EXPECT_FALSE(compacted.has_value());
    EXPECT_FALSE(written.has_value());
    ASSERT_TRUE(during.has_value()) << during.error().message;
    EXPECT_EQ((*during)->value, (*before)->value);
    ASSERT_TRUE(store->write(checkpoint(2), {Epoch{1}, Seq{2}}).has_value());
    EXPECT_TRUE(store->space()->begin_compaction().has_value());
    store.reset();
    EXPECT_EQ((*LmdbStore::open(folder_ / "live", ShardId{1}))->applied().seq, Seq{2});
  }
};

TEST_F(LmdbSwap, ReadsGoOnWhileTheFolderCannotBeSynced) {
  expect_store_to_outlast([&](bool is_on) {
    recorder = {.on = is_on, .file = folder_ / "live", .steps = {}, .fails_from = 0, .fails = SIZE_MAX};
  });
}

TEST_F(LmdbSwap, ReadsGoOnWithoutFileDescriptors) {
  rlimit usual{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &usual), 0);
  expect_store_to_outlast([&](bool is_on) {
    const rlimit limit{is_on ? 0 : usual.rlim_cur, usual.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &limit);
  });
}

using LmdbMap = LmdbCrash;

TEST_F(LmdbMap, GrowsUnderAReaderAndAfterARestart) {
  const std::string value(std::size_t{1} << 20, 'v');
  std::uint64_t records = 0;
  for (int start = 0; start < 2; ++start) {
    const auto opened = LmdbStore::open(folder_ / "live", ShardId{1}, {.min_map_bytes = value.size()});
    ASSERT_TRUE(opened.has_value());
    LmdbStore& store = **opened;
    std::jthread reader([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        const auto found = store.get("1");
        EXPECT_TRUE(found && (!*found || (*found)->value == value));
        store.end_batch();
      }
    });
    for (int i = 0; i < 10; ++i) {
      const Position version{Epoch{1}, Seq{++records}};
      Memtable memtable;
      memtable.set(std::to_string(records), {version, false, value});
      memtable.seal();
      // The writer gives up if the reader gets no CPU for a second.
      for (int tries = 0; !store.write(memtable, version); ++tries) ASSERT_LT(tries, 30);
    }
    reader = {};
    EXPECT_EQ(store.records(), records);
  }
}

TEST_F(LmdbMap, LeavesAddressSpaceForManyStores) {
#ifdef __SANITIZE_THREAD__
  GTEST_SKIP() << "ThreadSanitizer reserves most of the address space";
#endif
  std::vector<std::unique_ptr<LmdbStore>> stores;
  for (int i = 0; i < 130; ++i) {
    const auto place = folder_ / std::to_string(i);
    std::filesystem::create_directory(place);
    auto store = LmdbStore::open(place, ShardId{1});
    ASSERT_TRUE(store.has_value()) << i << ": " << store.error().message;
    stores.push_back(std::move(*store));
  }
}

TEST_F(LmdbCrash, AtAnyPointLeavesAWholeCheckpoint) {
  record();
  if (HasFatalFailure()) return;
  std::string durable;
  std::vector<const Step*> pending;
  std::uint64_t acknowledged = 0;
  std::uint64_t writes = 0;
  bool opened = false;
  for (std::size_t at = 0; at < recorder.steps.size(); ++at) {
    const Step& step = recorder.steps[at];
    switch (step.kind) {
      case Step::Kind::acknowledged:
        acknowledged += opened ? 1 : 0;
        opened = true;
        break;
      case Step::Kind::sync:
        for (const Step* one : pending) apply(durable, *one);
        pending.clear();
        break;
      case Step::Kind::failed_sync:
        FAIL() << "nothing was to fail";
      case Step::Kind::write:
        ++writes;
        if (step.durable) {
          apply(durable, step);
        } else {
          pending.push_back(&step);
        }
        break;
    }
    if (!opened) continue;  // the first opening made the file; nothing was acknowledged yet
    const std::string when =
        "after step " + std::to_string(at) + " of " + std::to_string(recorder.steps.size());
    check(durable, acknowledged, when + ", nothing unsynced kept");
    for (std::size_t kept = 1; kept <= pending.size(); ++kept) {
      std::string image = durable;
      for (std::size_t i = 0; i < kept; ++i) apply(image, *pending[i]);
      check(image, acknowledged, when + ", a prefix of the unsynced kept");
      image = durable;
      apply(image, *pending[kept - 1]);
      check(image, acknowledged, when + ", one of the unsynced kept");
      // And one torn in the middle.
      Step torn = *pending[kept - 1];
      torn.bytes.resize(torn.bytes.size() / 2);
      image = durable;
      apply(image, torn);
      check(image, acknowledged, when + ", one of the unsynced torn");
    }
    if (HasFatalFailure()) return;
  }
  EXPECT_EQ(acknowledged, kCheckpoints);
  EXPECT_GE(writes, 2 * kCheckpoints);
  EXPECT_GT(begun_, 0U);
  std::cout << recorder.steps.size() << " steps, " << images_ << " crash images opened, " << begun_
            << " of them in the middle of a checkpoint\n";
}

/// The same with errors, of which the disk recovers.
class LmdbError : public LmdbCrash {
 protected:
  static Position at(std::uint64_t n) { return {Epoch{1}, Seq{n}}; }
  /// What a power failure now would leave: the kernel writes nothing again that it could not write.
  static std::string on_disk() {
    std::string durable;
    std::vector<const Step*> pending;
    for (const Step& step : recorder.steps) {
      if (step.kind == Step::Kind::write && !step.durable) {
        pending.push_back(&step);
      } else if (step.kind == Step::Kind::write) {
        apply(durable, step);
      } else if (step.kind != Step::Kind::acknowledged) {
        for (const Step* one : pending) {
          if (step.kind == Step::Kind::sync) apply(durable, *one);
        }
        pending.clear();
      }
    }
    return durable;
  }

  /// Writes checkpoints, each until that succeeds, with a reader beside; the calls from `first` on fail. How
  /// many calls there were. The reader keeps pages from being reused, so with it that number varies.
  std::size_t live_through(std::size_t first, std::size_t fails, bool has_reader = true) {
    const auto place = folder_ / "live";
    std::filesystem::remove_all(place);
    std::filesystem::create_directory(place);
    recorder = {};
    recorder.file = place / "data.mdb";
    recorder.on = true;
    states_.assign(1, {});
    for (std::uint64_t n = 1; n <= kFew + 1; ++n) {
      states_.push_back(states_.back());
      take(states_.back(), checkpoint(n));
    }
    const std::string when = std::to_string(fails) + " failing from call " + std::to_string(first);
    auto opened = LmdbStore::open(place, ShardId{1}, {.transaction_bytes = 12'000});
    EXPECT_TRUE(opened.has_value());
    LmdbStore& store = **opened;
    recorder.calls = 0;
    recorder.fails_from = first;
    recorder.fails = fails;
    std::atomic<bool> is_over{false};
    std::thread reader([&] {
      while (has_reader && !is_over) {
        const auto found = store.get("key-1");
        store.end_batch();
        EXPECT_TRUE(found.has_value() || fails > 2) << when << ": " << found.error().message;
      }
    });
    for (std::uint64_t n = 1; n <= kFew && !HasFatalFailure(); ++n) {
      const Memtable memtable = checkpoint(n);
      int tries = 1;
      for (; !store.write(memtable, at(n)); ++tries) {
        EXPECT_LE(tries, 9) << when;
        // The log is trimmed by what it says, whatever became of that commit.
        check(on_disk(), store.applied().seq.value, when);
        if (store.applied() == at(n)) ++done_all_the_same_;
      }
      failures_ += static_cast<std::size_t>(tries) - 1;
      EXPECT_EQ(store.applied(), at(n));
      if (tries > 1 || failed_before_) check(on_disk(), n, when);
      failed_before_ = tries > 1;
    }
    is_over = true;
    reader.join();
    Content found;
    const auto scanned = store.scan("", [&](const RecordView& one) {
      found[std::string(one.key)] = one.value;
      return true;
    });
    store.end_batch();
    EXPECT_TRUE(scanned.has_value() && found == states_[kFew]) << when;
    recorder.on = false;
    return recorder.calls;
  }

  static constexpr std::uint64_t kFew = 4;
  std::size_t failures_ = 0;
  std::size_t done_all_the_same_ = 0;
  bool failed_before_ = false;
};

TEST_F(LmdbError, AtAnyWriteOrSyncLosesNothingAcknowledgedAndTheStoreGoesOn) {
  const std::size_t calls = live_through(SIZE_MAX, 0);
  ASSERT_GT(calls, 3 * kFew);
  // Once; with the write that is to take the first one back; and while it is opened anew.
  for (const std::size_t fails : {1U, 2U, 3U, 5U}) {
    for (std::size_t first = 0; first < calls && !HasFailure(); ++first) live_through(first, fails);
  }
  EXPECT_GE(failures_, 4 * calls);
  // Without the reader, each call fails in one of the runs, and so each write of a meta page.
  failures_ = done_all_the_same_ = 0;
  const std::size_t fixed_calls = live_through(SIZE_MAX, 0, false);
  for (std::size_t first = 0; first < fixed_calls && !HasFailure(); ++first) live_through(first, 2, false);
  EXPECT_GE(failures_, fixed_calls);
  EXPECT_GT(done_all_the_same_, 0U);
  std::cout << calls << " writes and syncs, " << failures_ << " failed checkpoints, " << images_
            << " power failures after them\n";
}

}  // namespace
}  // namespace dkv
