// An LMDB store on a damaged file gives the right answer or `corrupt`, and its writes hide no damage.
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <sstream>
#include <sys/mman.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/fast_xxhash.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/store_space.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/reserved/outcomes.hpp"
#include "tests/sim/world/random.hpp"

namespace dkv {
namespace {

namespace fs = std::filesystem;
namespace layout = lmdb_layout;

const auto kFilePageBytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));

/// DISTRIKV_ROUNDS multiplies the number of random cases.
std::uint64_t times_rounds(std::uint64_t cases) {
  const char* rounds = std::getenv("DISTRIKV_ROUNDS");
  return cases * (rounds != nullptr ? std::strtoull(rounds, nullptr, 10) : 1);
}

class StoreDamage : public testing::Test {
 protected:
  struct Known {
    std::string value;
    Position version;
    std::uint64_t expires_ms = 0;
  };
  using Model = std::map<std::string, Known>;
  /// Nothing stands for a delete.
  using Changes = std::map<std::string, std::optional<Known>>;

  StoreDamage() {
    // Thousands of cases would spend their time in syncs.
    const fs::path base = fs::is_directory("/dev/shm") ? fs::path("/dev/shm") : fs::temp_directory_path();
    folder_ = (base / "dkv-damage-XXXXXX").string();
    if (mkdtemp(folder_.data()) == nullptr) std::abort();
  }
  ~StoreDamage() override {
    store_.reset();
    fs::remove_all(folder_);
  }

  std::string key_of(std::uint64_t number) const {
    return "key-" + std::to_string(100'000 + number) + padding_;
  }
  Known record(std::size_t bytes, std::uint64_t expires_ms = 0) {
    return {(std::to_string(++seq_) + std::string(bytes, 'v')).substr(0, bytes),
            {Epoch{1}, Seq{seq_}},
            expires_ms};
  }

  Result<void> open() {
    store_.reset();
    auto opened = LmdbStore::open(folder_, ShardId{1}, {.min_map_bytes = std::size_t{128} << 20});
    if (!opened) return opened.error();
    store_ = std::move(*opened);
    if (has_head_checksums_) store_->enable_head_checksums();
    return {};
  }

  /// One transaction, so the model changes entirely or not at all.
  Result<void> write(const Changes& changes, Model& model) {
    Memtable memtable;
    for (const auto& [key, known] : changes) {
      memtable.set(key, known ? Record{known->version, false, known->value, known->expires_ms}
                              : Record{{Epoch{1}, Seq{seq_}}, true, {}});
    }
    memtable.seal();
    store_->end_batch();
    auto written = store_->write(memtable, {Epoch{1}, Seq{++seq_}});
    if (!written) return written;
    for (const auto& [key, known] : changes) {
      model.erase(key);
      if (known) model[key] = *known;
    }
    return written;
  }

  Changes random_changes(std::uint64_t count) {
    Changes changes;
    while (changes.size() < count) {
      auto& change = changes[key_of(random_.below(keys_))];
      if (random_.below(4) == 0) continue;
      change = record(random_.below(large_share_) == 0 ? 3000 + random_.below(9000) : random_.below(12),
                      random_.below(4) == 0 ? 1000 + random_.below(100'000) : 0);
    }
    return changes;
  }

  /// Several checkpoints, so that free pages hold old records.
  void make_sound_file() {
    ASSERT_TRUE(open().has_value());
    for (const std::uint64_t count : {keys_ * 3 / 4, keys_ / 4, keys_ / 4}) {
      ASSERT_TRUE(write(random_changes(count), sound_model_).has_value());
      store_->enable_head_checksums();  // so that the file has both forms of large records
    }
    keep_as_sound_file();
  }
  void keep_as_sound_file() {
    store_.reset();
    std::ostringstream bytes;
    bytes << std::ifstream(folder_ + "/data.mdb", std::ios::binary).rdbuf();
    sound_ = bytes.str();
  }
  void install(const std::string& bytes) {
    store_.reset();
    std::ofstream(folder_ + "/data.mdb", std::ios::binary) << bytes;
  }
  std::string with_flipped_bit(std::size_t at, unsigned bit) const {
    std::string bytes = sound_;
    bytes[at] = static_cast<char>(bytes[at] ^ (1 << bit));
    return bytes;
  }
  std::string_view sound_page(std::size_t number) const {
    return std::string_view(sound_).substr(number * kFilePageBytes, kFilePageBytes);
  }

  template <class T>
  bool has_failed(const Result<T>& result) {
    if (result) return false;
    EXPECT_EQ(result.error().code, Errc::corrupt) << result.error().message;
    ++errors_;
    return true;
  }

  void expect_right_lookup(const std::string& key, const Model& model) {
    const auto known = model.find(key);
    const bool exists = known != model.end();
    const std::size_t most_bytes = random_.below(3) == 0 ? 0 : SIZE_MAX;
    if (const auto found = store_->get(key, most_bytes); !has_failed(found)) {
      ASSERT_EQ(found->has_value(), exists) << key;
      if (!exists) return;
      ASSERT_EQ((*found)->version, known->second.version) << key;
      ASSERT_EQ((*found)->size, known->second.value.size()) << key;
      ASSERT_TRUE(most_bytes == 0 || (*found)->value == known->second.value) << key;
    }
    if (const auto head = store_->head_of(key, Store::Check::header); !has_failed(head)) {
      ASSERT_EQ(head->has_value(), exists) << key;
      ASSERT_TRUE(!exists || **head == (RecordHead{known->second.version, known->second.expires_ms,
                                                   known->second.value.size()}))
          << key;
    }
  }

  void expect_right_lookups(const Model& model) {
    for (std::uint64_t first = 0; first <= keys_ && !HasFailure(); first += 50) {
      std::vector<std::string> keys;
      for (std::uint64_t number = first; number < first + 50; ++number) keys.push_back(key_of(number));
      Uncached missing;
      if (const std::uint64_t way = random_.below(3); way > 0)
        store_->prefetch(std::vector<std::string_view>(keys.begin(), keys.end()), 25,
                         way == 1 ? &missing : nullptr);
      for (const std::string& key : keys) expect_right_lookup(key, model);
    }
  }

  /// A scan from `from` of up to `limit` keys.
  void expect_right_scan(const Model& model, const std::string& from, bool is_up, std::size_t limit) {
    std::vector<std::string> wanted;
    auto at = from.empty() && !is_up ? model.end() : model.lower_bound(from);
    while (wanted.size() < limit && at != (is_up ? model.end() : model.begin()))
      wanted.push_back(is_up ? (at++)->first : (--at)->first);
    const auto step = static_cast<Store::Step>(random_.below(3));  // any but stop
    std::vector<std::string> seen;
    const auto choose = [&](std::string_view key) {
      seen.emplace_back(key);
      return seen.size() == limit ? Store::Step::stop : step;
    };
    const auto visit = [&](const RecordView& found) {
      const auto known = model.find(seen.back());
      EXPECT_TRUE(known != model.end() && known->second.version == found.version &&
                  known->second.value.size() == found.value.size())
          << found.key;
      return true;
    };
    if (!has_failed(store_->scan_cached(from, is_up, choose, visit, nullptr))) {
      EXPECT_TRUE(seen == wanted) << "from '" << from << "', " << seen.size() << " keys for "
                                  << wanted.size();
    }
  }

  void expect_right_reads(const Model& model) {
    expect_right_lookups(model);
    for (const bool is_up : {true, false}) {
      expect_right_scan(model, "", is_up, SIZE_MAX);
      for (int i = 0; i < 20; ++i) expect_right_scan(model, key_of(random_.below(keys_)), is_up, 5);
    }
    has_failed(store_->scan_expiries({}, [](std::uint64_t, std::string_view) { return true; }));
  }

  Result<void> scrub(Store::ScrubReads reads = Store::ScrubReads::direct) {
    std::string resume_at;
    do {
      auto step = store_->scrub(resume_at, reads);
      if (!step) return step.error();
      resume_at = std::move(step->resume_at);
      ++scrub_steps_;
    } while (!resume_at.empty());
    return {};
  }

  Result<void> compact() {
    store_->end_batch();
    if (auto begun = store_->space()->begin_compaction(); !begun) return begun;
    for (;;) {
      const auto done = store_->space()->continue_compaction();
      if (!done) return done.error();
      if (*done) return {};
    }
  }

  std::uint64_t problems_on_disk() const {
    PosixDisk disk(folder_);
    return check_store(disk, [](std::uint64_t) {})->problems.count;
  }

  /// Reads, writes and compacts the damaged file. True if any of that has found damage.
  bool use(const std::string& bytes) {
    errors_ = 0;
    install(bytes);
    const bool is_damaged = problems_on_disk() > 0;
    if (auto opened = open(); !opened) {
      // Only the log can tell a flipped shard number from another shard's folder.
      EXPECT_TRUE(opened.error().code == Errc::in_use || (has_failed(opened) && is_damaged));
      return true;
    }
    EXPECT_EQ(has_failed(scrub()), is_damaged) << "the scrub and the offline check disagree";
    Model model = sound_model_;
    expect_right_reads(model);
    for (int i = 0; i < 3; ++i)
      has_failed(write(random_changes(1 + random_.below(i == 2 ? keys_ / 4 : 4)), model));
    expect_right_reads(model);
    if (!has_failed(compact())) {
      const std::uint64_t before = errors_;
      expect_right_lookups(model);
      EXPECT_EQ(errors_, before) << "a compaction has copied damage";
    }
    EXPECT_TRUE(is_damaged || errors_ == 0) << "a false alarm";
    return errors_ > 0;
  }

  /// Mostly in the parts of a page that are in use.
  std::string with_random_damage() {
    const std::size_t pages = sound_.size() / kFilePageBytes;
    const std::size_t page = random_.below(pages) * kFilePageBytes;
    const auto bit = static_cast<unsigned>(random_.below(8));
    std::string bytes = sound_;
    switch (random_.below(8)) {
      case 0:
        return bytes.replace(page, kFilePageBytes, kFilePageBytes, '\0');
      case 1: {
        const std::size_t other = random_.below(pages) * kFilePageBytes;
        bytes.replace(page, kFilePageBytes, sound_, other, kFilePageBytes);
        return bytes.replace(other, kFilePageBytes, sound_, page, kFilePageBytes);
      }
      case 2:
        return random_.below(4) == 0 ? bytes.substr(0, 1 + random_.below(bytes.size()))
                                     : with_flipped_bit(page + random_.below(16), bit);
      case 3:
      case 4:
        return with_flipped_bit(page + random_.below(160), bit);
      case 5:
        return with_flipped_bit(page + kFilePageBytes - 1 - random_.below(250), bit);
      default:
        return with_flipped_bit(page + random_.below(kFilePageBytes), bit);
    }
  }

  void use_random_damage(std::uint64_t cases) {
    make_sound_file();
    ASSERT_FALSE(use(sound_));
    std::uint64_t found = 0;
    for (std::uint64_t i = 0; i < cases && !HasFailure(); ++i) {
      SCOPED_TRACE("case " + std::to_string(i));
      found += use(with_random_damage()) ? 1U : 0U;
    }
    EXPECT_GT(found, cases / 8);
  }

  std::string folder_;
  std::unique_ptr<LmdbStore> store_;
  sim::Random random_{1};
  std::uint64_t keys_ = 400;
  std::uint64_t large_share_ = UINT32_MAX;
  std::string padding_;  // of keys; it makes the trees deep
  std::uint64_t seq_ = 0;
  Model sound_model_;
  std::string sound_;
  bool has_head_checksums_ = false;
  std::uint64_t errors_ = 0;
  std::uint64_t scrub_steps_ = 0;
};

TEST_F(StoreDamage, SmallRecordsGiveNoWrongAnswer) { use_random_damage(times_rounds(400)); }

TEST_F(StoreDamage, LargeRecordsInDeepTreesGiveNoWrongAnswer) {
  keys_ = 200;
  large_share_ = 8;
  padding_.assign(400, 'k');
  use_random_damage(times_rounds(300));
}

TEST_F(StoreDamage, NoReferenceLeadsToAnOldPage) {
  make_sound_file();
  std::uint64_t tried = 0;
  for (std::size_t number = 2; number < sound_.size() / kFilePageBytes; ++number) {
    const std::string_view page = sound_page(number);
    if (layout::u16(page, layout::kFlagsAt) != layout::kBranchPage) continue;
    const auto at = static_cast<std::size_t>(layout::node_at(page, 1).data() - sound_.data());
    for (std::size_t target = 0; target < sound_.size() / kFilePageBytes && !HasFailure();
         ++target, ++tried) {
      SCOPED_TRACE("from page " + std::to_string(number) + " to " + std::to_string(target));
      install(std::string(sound_).replace(at, 1, 1, static_cast<char>(target)));
      if (open()) expect_right_reads(sound_model_);
    }
  }
  EXPECT_GT(errors_, tried);
}

TEST_F(StoreDamage, ANewKeyBesideADamagedOneDoesNotHideIt) {
  ASSERT_TRUE(open().has_value());
  ASSERT_TRUE(
      write({{"key-a", record(3)}, {"key-b", record(3)}, {"key-z", record(3)}}, sound_model_).has_value());
  keep_as_sound_file();
  install(with_flipped_bit(sound_.find("key-b") + 4, 2));  // "key-f"
  ASSERT_TRUE(open().has_value());
  for (const char* key : {"key-c", "key-f"}) {
    EXPECT_TRUE(has_failed(write({{key, record(3)}}, sound_model_))) << key;
    EXPECT_TRUE(has_failed(write({{key, std::nullopt}}, sound_model_))) << key;
  }
  EXPECT_TRUE(has_failed(store_->get("key-b")));
}

// A delete makes LMDB read and merge pages that hold none of the deleted keys.
TEST_F(StoreDamage, DeletesUseNoUncheckedPage) {
  keys_ = 500;
  padding_.assign(440, 'k');
  make_sound_file();
  std::uint64_t succeeded = 0;
  for (std::uint64_t round = 0; round < times_rounds(4); ++round) {
    // Thin out a stretch, so that its pages merge, and then delete the middle of it.
    install(sound_);
    ASSERT_TRUE(open().has_value());
    const std::uint64_t first = random_.below(keys_ - 250);
    Changes thinning;
    Changes deletes;
    for (std::uint64_t number = first; number < first + 250; ++number) {
      if (random_.below(3) != 0)
        thinning[key_of(number)] = random_.below(9) == 0 ? std::optional(record(1)) : std::nullopt;
      if (number >= first + 80 && number < first + 80 + 30 * (round % 4 + 1))
        deletes[key_of(number)] = std::nullopt;
    }
    Model before = sound_model_;
    ASSERT_TRUE(write(thinning, before).has_value());
    const std::string whole = sound_;
    keep_as_sound_file();
    for (std::size_t at = 2 * kFilePageBytes; at < sound_.size() && !HasFailure(); at += kFilePageBytes) {
      SCOPED_TRACE("round " + std::to_string(round) + ", page " + std::to_string(at / kFilePageBytes));
      // Offsets that point far outside the page, or a count that hides a node.
      std::string bytes = sound_;
      if (round % 2 == 0) bytes.replace(at + 12, 60, 60, '\xf0');
      if (round % 2 == 1) bytes[at + 12] = static_cast<char>(bytes[at + 12] - 2);
      install(bytes);
      const bool was_damaged = problems_on_disk() > 0;
      Model model = before;
      if (!was_damaged || !open() || has_failed(write(deletes, model))) continue;
      ++succeeded;
      std::string after(kFilePageBytes, '\0');
      std::ifstream(folder_ + "/data.mdb", std::ios::binary)
          .seekg(static_cast<std::streamoff>(at))
          .read(after.data(), std::ssize(after));
      ASSERT_TRUE(bytes.compare(at, kFilePageBytes, after) == 0);
      ASSERT_TRUE(has_failed(scrub())) << "the damage is hidden";
    }
    sound_ = whole;
  }
  EXPECT_GT(succeeded, 20U);
  EXPECT_GT(errors_, succeeded);
}

TEST_F(StoreDamage, EmptyingTheStoreUsesNoUncheckedPage) {
  for (const std::uint64_t large_share : {UINT32_MAX, 8U}) {
    keys_ = 150;
    large_share_ = large_share;
    padding_.assign(400, 'k');
    install("");
    make_sound_file();
    errors_ = 0;
    for (std::size_t at = 2 * kFilePageBytes; at < sound_.size(); at += kFilePageBytes) {
      install(std::string(sound_).replace(at, kFilePageBytes, kFilePageBytes, '\0'));
      if (!open() || has_failed(store_->begin_import({Epoch{2}, Seq{1}}))) continue;
      ASSERT_EQ(problems_on_disk(), 0U) << at;
    }
    EXPECT_GT(errors_, 3U);
  }
}

TEST_F(StoreDamage, ExpiringOutcomesUsesNoUncheckedPage) {
  ASSERT_TRUE(open().has_value());
  Changes outcomes;
  for (std::uint64_t number = 1; number <= 1500; ++number)
    outcomes[outcome_key(static_cast<std::uint16_t>(number % 50), {7, number})] =
        record(8, 1000 + number % 3);
  ASSERT_TRUE(write(outcomes, sound_model_).has_value());
  keep_as_sound_file();
  Memtable purge;
  purge.outcomes().add_horizon(1001);
  purge.seal();
  for (std::size_t at = 0; at < sound_.size(); at += kFilePageBytes) {
    install(std::string(sound_).replace(at, kFilePageBytes, kFilePageBytes, '\0'));
    if (!open() || has_failed(store_->write(purge, {Epoch{1}, Seq{++seq_}}))) continue;
    EXPECT_EQ(store_->records(), 500U);
  }
  EXPECT_GT(errors_, 30U);
}

TEST_F(StoreDamage, DamageAfterAPageWasCheckedIsFoundToo) {
  make_sound_file();
  for (std::uint64_t i = 0; i < times_rounds(100) && !HasFailure(); ++i) {
    SCOPED_TRACE("case " + std::to_string(i));
    install(sound_);
    ASSERT_TRUE(open().has_value());
    Model model = sound_model_;
    expect_right_reads(model);
    store_->end_batch();
    const std::string bytes = with_random_damage();
    std::fstream(folder_ + "/data.mdb", std::ios::in | std::ios::out | std::ios::binary) << bytes;
    expect_right_reads(model);
    has_failed(write(random_changes(3), model));
    expect_right_reads(model);
  }
  EXPECT_GT(errors_, 100U);
}

// An unreadable page becomes zeros. If LMDB meets it before the checks do, it fails all further reads.
TEST_F(StoreDamage, ReadsAfterLmdbHasMetAnUnreadablePageReportDamageToo) {
  ASSERT_TRUE(open().has_value());
  ASSERT_TRUE(write({{"key-a", record(3)}, {"key-z", record(3)}}, sound_model_).has_value());
  keep_as_sound_file();
  ASSERT_TRUE(open().has_value());
  const std::string_view missing[] = {"last-1", "last-2"};  // prefetch() checks a miss at the end of a leaf
  Uncached uncached;
  store_->prefetch(missing, 0, &uncached);
  std::string bytes = sound_;
  bytes.replace(sound_.find("key-a") / kFilePageBytes * kFilePageBytes, kFilePageBytes, kFilePageBytes, '\0');
  std::fstream(folder_ + "/data.mdb", std::ios::in | std::ios::out | std::ios::binary) << bytes;
  for (const std::string_view key : missing) EXPECT_TRUE(has_failed(store_->get(key))) << key;
}

/// Large values, of which the test spoils everything but the first page.
class BesideALargeValue : public StoreDamage {
 protected:
  void SetUp() override {
    ASSERT_TRUE(open().has_value());
    ASSERT_TRUE(write({{"large-key", record(kBytes)}}, sound_model_).has_value());
    keep_as_sound_file();
    stored_at_ = sound_.find(sound_model_["large-key"].value) - kRecordHeaderBytes;
  }
  void spoil_value() const {
    std::fstream file(folder_ + "/data.mdb", std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(stored_at_ + kBytes / 2)).put('!');
  }
  Result<void> scan_heads() {
    return store_->scan(
        "", [](std::string_view) { return Store::Step::show_head; }, [](const RecordView&) { return true; });
  }
  /// As the releases without a head check wrote it.
  void remove_head_check() {
    constexpr std::size_t kSummedBytes = kRecordHeaderBytes - sizeof(std::uint64_t);
    char* const stored = &sound_[stored_at_];
    stored[1] = 0;
    const std::uint64_t seed = XXH3_64bits_withSeed(stored, kSummedBytes, XXH3_64bits("large-key", 9));
    put_little_endian(stored + kSummedBytes, XXH3_64bits_withSeed(stored + kRecordHeaderBytes, kBytes, seed));
  }

  static constexpr std::size_t kBytes = 100'000;
  std::size_t stored_at_ = 0;
};

TEST_F(BesideALargeValue, AMissDoesNotReadTheValue) {
  spoil_value();
  ASSERT_TRUE(open().has_value());
  EXPECT_FALSE(store_->get("a")->has_value());
  EXPECT_FALSE(store_->get("z")->has_value());
  EXPECT_TRUE(store_->head_of("large-key", Store::Check::header)->has_value());
  EXPECT_TRUE(has_failed(store_->get("large-key")));
}

TEST_F(BesideALargeValue, AMissReadsTheValueOfAnOlderReleaseOnlyOnce) {
  remove_head_check();
  install(sound_);
  ASSERT_TRUE(open().has_value());
  EXPECT_FALSE(store_->get("a")->has_value());
  spoil_value();
  EXPECT_FALSE(store_->get("z")->has_value());
  ASSERT_TRUE(open().has_value());
  EXPECT_TRUE(has_failed(store_->get("z")));
}

TEST_F(BesideALargeValue, EveryFlippedBitOfItsKeyOrHeaderIsFound) {
  for (const bool has_head_check : {true, false}) {
    if (!has_head_check) remove_head_check();
    for (const auto& [first, count] : {std::pair{sound_.find("large-key") - layout::kNodeHeaderBytes, 25UL},
                                       {stored_at_ + 1, kRecordHeaderBytes - 9}}) {
      for (std::size_t bit = 0; bit < 8 * count; ++bit) {
        install(with_flipped_bit(first + bit / 8, bit % 8));
        ASSERT_TRUE(open().has_value());
        ASSERT_TRUE(has_failed(store_->head_of("large-key", Store::Check::header))) << first << " " << bit;
      }
    }
  }
}

TEST_F(BesideALargeValue, AnAnswerAboutItDoesNotRelyOnTheOneByteCheck) {
  for (unsigned check = 0; check < 256; ++check) {
    std::string bytes = with_flipped_bit(stored_at_ + 10, 0);
    bytes[stored_at_ + 1] = static_cast<char>(check);
    install(bytes);
    ASSERT_TRUE(open().has_value());
    ASSERT_TRUE(has_failed(store_->head_of("large-key", Store::Check::record)));
    ASSERT_TRUE(has_failed(scan_heads()));
  }
}

class WithAHeadChecksum : public BesideALargeValue {
 protected:
  WithAHeadChecksum() { has_head_checksums_ = true; }
};

TEST_F(WithAHeadChecksum, EveryFlippedBitOfTheKeyOrHeaderIsFound) {
  const std::size_t header_at = stored_at_ - sizeof(std::uint64_t);
  for (const auto& [first, count] : {std::pair{sound_.find("large-key") - layout::kNodeHeaderBytes, 25UL},
                                     {header_at, kRecordHeaderBytes + sizeof(std::uint64_t)}}) {
    for (std::size_t bit = 0; bit < 8 * count; ++bit) {
      install(with_flipped_bit(first + bit / 8, bit % 8));
      ASSERT_TRUE(open().has_value());
      ASSERT_TRUE(has_failed(store_->head_of("large-key", Store::Check::header))) << first << " " << bit;
      ASSERT_TRUE(has_failed(store_->get("large-key")));
      ASSERT_TRUE(has_failed(scan_heads()));
      ASSERT_TRUE(first != header_at || has_failed(scrub(Store::ScrubReads::cached)));
    }
  }
}

TEST_F(WithAHeadChecksum, ADamagedValueFailsOnlyItsReadersAndTheChecks) {
  spoil_value();
  ASSERT_TRUE(open().has_value());
  EXPECT_EQ((*store_->head_of("large-key", Store::Check::record))->size, kBytes);
  EXPECT_TRUE(scan_heads().has_value());
  EXPECT_TRUE(has_failed(store_->get("large-key")));
  EXPECT_TRUE(has_failed(scrub()));
  EXPECT_TRUE(has_failed(compact()));
  EXPECT_GT(problems_on_disk(), 0U);
}

using StoreScrub = StoreDamage;

TEST_F(StoreScrub, FindsDamageInAnyStepAndNoneBetweenWrites) {
  keys_ = 6000;
  large_share_ = 20;
  padding_.assign(200, 'k');
  make_sound_file();
  ASSERT_TRUE(open().has_value());
  ASSERT_TRUE(scrub().has_value());
  ASSERT_GT(scrub_steps_, 3U);
  Model model = sound_model_;
  std::string resume_at;
  do {
    ASSERT_TRUE(write(random_changes(300), model).has_value());
    const auto step = store_->scrub(resume_at, Store::ScrubReads::cached);
    ASSERT_TRUE(step.has_value()) << step.error().message;
    resume_at = step->resume_at;
  } while (!resume_at.empty());
  for (int i = 0; i < 30; ++i) {
    install(with_random_damage());
    const bool is_damaged = problems_on_disk() > 0;
    EXPECT_EQ(has_failed(open()) || has_failed(scrub()), is_damaged) << i;
  }
  EXPECT_GT(errors_, 5U);
}

TEST_F(StoreScrub, LeavesThePageCacheAsItIs) {
  fs::remove_all(folder_);
  folder_ = (fs::temp_directory_path() / "dkv-scrub-XXXXXX").string();
  ASSERT_NE(mkdtemp(folder_.data()), nullptr);
  keys_ = 20'000;
  padding_.assign(400, 'k');
  make_sound_file();
  ASSERT_TRUE(open().has_value());
  const Descriptor file(::open((folder_ + "/data.mdb").c_str(), O_RDONLY));
  void* const map = ::mmap(nullptr, sound_.size(), PROT_READ, MAP_SHARED, file.get(), 0);
  const auto cached_pages = [&] {
    std::vector<unsigned char> states(sound_.size() / kFilePageBytes);
    EXPECT_EQ(::mincore(map, sound_.size(), states.data()), 0);
    return std::ranges::count_if(states, [](unsigned char state) { return (state & 1) != 0; });
  };
  ASSERT_EQ(::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED), 0);
  const auto before = cached_pages();
  ASSERT_TRUE(scrub().has_value());
  const auto after = cached_pages();
  ::munmap(map, sound_.size());
  if (before > std::ssize(sound_) / static_cast<long>(kFilePageBytes) / 2)
    GTEST_SKIP() << "the folder is on no disk";
  EXPECT_LE(after, before);
}

TEST_F(StoreScrub, KeepsItsProgressUnlessThatIsDamaged) {
  ASSERT_TRUE(open().has_value());
  EXPECT_EQ(store_->load_scrub_progress(), ScrubProgress{});
  const ScrubProgress progress{123'456, std::string("some\0place", 10)};
  store_->save_scrub_progress(progress);
  ASSERT_TRUE(open().has_value());
  EXPECT_EQ(store_->load_scrub_progress(), progress);
  std::fstream(folder_ + "/scrub", std::ios::in | std::ios::out | std::ios::binary).put('!');
  EXPECT_EQ(store_->load_scrub_progress(), ScrubProgress{});
}

}  // namespace
}  // namespace dkv
