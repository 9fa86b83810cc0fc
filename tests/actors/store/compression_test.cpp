// Compressed values in a real LMDB store.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <iterator>
#include <map>
#include <random>
#include <unistd.h>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "actors/store/lmdb/compression/record_encoder.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/store_space.hpp"

namespace dkv {
namespace {

class Compression : public testing::Test {
 protected:
  void SetUp() override {
    folder_ = (std::filesystem::temp_directory_path() / "dkv-compression-XXXXXX").string();
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    reopen();
    store_->set_compression(true);
  }
  void TearDown() override {
    store_.reset();
    std::filesystem::remove_all(folder_);
  }
  void reopen(const LmdbOptions& options = {.transaction_bytes = 512 << 10}) {
    store_.reset();
    store_ = std::move(*LmdbStore::open(folder_, ShardId{1}, options));
  }

  std::string text(std::size_t size) {
    std::string value;
    while (value.size() < size)
      value +=
          R"({"state":")" + word_ + R"(","warehouse":"north","item":)" + std::to_string(random_()) + "},";
    return value.substr(0, size);
  }
  std::string noise(std::size_t size) {
    std::string value(size, '\0');
    for (char& byte : value) byte = static_cast<char>(random_());
    return value;
  }
  /// One checkpoint of every `step`th key. An empty value deletes.
  void write(int keys, const std::function<std::string()>& value_of, int step = 1) {
    Memtable table;
    for (int i = 0; i < keys; i += step) {
      const std::string key = "key-" + std::to_string(i);
      const std::string& value = model_[key] = value_of();
      ++applied_.seq.value;
      table.set(key, {applied_, value.empty(), value, value.size() % 5 == 1 ? 1000U : 0U});
      if (value.empty()) model_.erase(key);
    }
    table.seal();
    ASSERT_TRUE(store_->write(table, applied_));
  }
  void fill() {
    write(2000, [&] { return text(600); });
  }
  void compact(const std::function<void()>& between_steps = [] {}) {
    ASSERT_TRUE(store_->space()->begin_compaction());
    for (Result<bool> done = false; !*done;) {
      done = store_->space()->continue_compaction();
      ASSERT_TRUE(done) << done.error().message;
      between_steps();
    }
  }
  StoreSizes sizes() { return store_->space()->measure(); }
  lmdb::DictionaryPtr spare() const {
    PosixDisk disk(folder_);
    return lmdb::read_dictionary_file(disk);
  }
  StoreSurvey survey() const {
    PosixDisk disk(folder_);
    return *check_store(disk, [](std::uint64_t) {});
  }
  std::string contents(const char* name) const {
    std::ifstream file(folder_ + name, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  void flip(const char* name, std::size_t offset) const {
    const char byte = static_cast<char>(contents(name).at(offset) ^ 1);
    std::fstream(folder_ + name, std::ios::in | std::ios::out | std::ios::binary)
        .seekp(static_cast<std::streamoff>(offset))
        .put(byte);
  }

  void expect_model() {
    std::map<std::string, std::string> scanned;
    EXPECT_TRUE(
        store_->scan("", [&](const RecordView& one) { return scanned.emplace(one.key, one.value).second; }));
    EXPECT_TRUE(scanned == model_);
    const auto has_size = [&](const RecordView& one) {
      EXPECT_EQ(one.value.size(), model_.at(std::string(one.key)).size());
      return true;
    };
    EXPECT_TRUE(store_->scan(
        "", [](std::string_view) { return Store::Step::show_head; }, has_size));
    std::size_t bytes = 0;
    for (const auto& [key, value] : model_) {
      ASSERT_EQ(store_->get(key)->value_or(StoredRecord{}).value, value);
      ASSERT_EQ(store_->get(key, value.size() - 1)->value_or(StoredRecord{}).size, value.size());
      bytes += key.size() + value.size();
    }
    EXPECT_GE(store_->bytes(), bytes);
    store_->end_batch();
    EXPECT_EQ(survey().problems.count, 0U);
    EXPECT_EQ(survey().bytes, bytes);
  }

  std::string folder_;
  std::unique_ptr<Store> store_;
  std::map<std::string, std::string> model_;
  Position applied_{Epoch{1}, Seq{}};
  std::string word_ = "delivered";
  std::mt19937 random_{1};
};

TEST_F(Compression, ACheckpointCompressesAndReadersSeePlainValuesOfAnySize) {
  fill();
  EXPECT_GT(sizes().saved, sizes().live);
  std::vector<std::size_t> edges{1, 127, 128, 2000, 4046, 4047, 30'000, 65'535, 65'536, 65'537};
  write(10, [&, at = edges.begin()]() mutable { return text(*at++); });
  expect_model();
  reopen();
  expect_model();
}

TEST_F(Compression, SmallCheckpointsAddUpToADictionary) {
  for (int keys = 100; keys <= 2000; keys += 100)
    write(
        keys, [&] { return text(600); }, keys / 100);
  for (int step = 3; step < 9; ++step)
    write(
        2000, [&] { return text(300); }, step);
  EXPECT_FALSE(spare()->is_blank());
  EXPECT_GT(sizes().saved, 0U);
  expect_model();
}

TEST_F(Compression, RandomValuesTrainNoDictionaryButLaterTextDoes) {
  write(1000, [&] { return noise(600); });
  EXPECT_TRUE(spare()->is_blank());
  EXPECT_EQ(sizes().saved, 0U);
  fill();
  EXPECT_FALSE(spare()->is_blank());
  EXPECT_GT(sizes().saved, 0U);
}

TEST_F(Compression, TheSavingFollowsOverwritesAndDeletes) {
  fill();
  write(
      2000, [&] { return text(200 + random_() % 5000); }, 3);
  write(
      2000, [&] { return noise(300); }, 2);
  store_->set_compression(false);
  write(
      2000, [&] { return text(600); }, 5);
  write(1999, [] { return ""; });
  EXPECT_GT(sizes().saved, 0U);
  EXPECT_LT(sizes().saved, plain_footprint(8, 600, static_cast<std::size_t>(getpagesize())));
  write(2000, [] { return ""; });
  EXPECT_EQ(sizes().saved, 0U);
}

TEST_F(Compression, ACompactionConvertsBothWaysAsEstimated) {
  store_->set_compression(false);
  write(8000, [&] { return text(600); });
  const auto plain = static_cast<double>(sizes().live);
  const auto estimate = static_cast<double>(store_->space()->estimate_compressed());
  EXPECT_EQ(sizes().saved, 0U);
  store_->set_compression(true);
  compact();
  EXPECT_LT(estimate, plain / 2);
  EXPECT_NEAR(static_cast<double>(sizes().live), estimate, estimate / 5);
  EXPECT_NEAR(static_cast<double>(sizes().live + sizes().saved), plain, plain / 10);
  expect_model();
  store_->set_compression(false);
  compact();
  EXPECT_EQ(sizes().saved, 0U);
  EXPECT_EQ(survey().dictionary, "");
  EXPECT_FALSE(std::filesystem::exists(folder_ + "/dictionary"));
  expect_model();
}

TEST_F(Compression, ACompactionDropsFragmentsOfDeletedValues) {
  word_ = "top-secret";
  fill();
  word_ = "public";
  fill();
  EXPECT_NE(contents("/dictionary").find("top-secret"), std::string::npos);
  compact();
  EXPECT_EQ((contents("/dictionary") + contents("/data.mdb")).find("top-secret"), std::string::npos);
  EXPECT_EQ(spare()->bytes(), survey().dictionary);
  expect_model();
}

TEST_F(Compression, ACompactionFollowsWritesAndAChangedSetting) {
  fill();
  for (const bool is_on : {true, false, true}) {
    compact([&] {
      store_->set_compression(is_on);
      write(
          2000, [&] { return text(random_() % 4 * 400); }, 17);
    });
    EXPECT_EQ(sizes().saved > sizes().live, is_on);
    expect_model();
  }
  write(2000, [] { return ""; });
  EXPECT_EQ(sizes().saved, 0U);
}

TEST_F(Compression, ASnapshotIsCompressedAndReplacesTheSaving) {
  std::vector<RecordView> chunk;
  for (int i = 0; i < 2000; ++i) model_["key-" + std::to_string(i)] = text(600);
  chunk.reserve(model_.size());
  for (const auto& [key, value] : model_) chunk.push_back({key, applied_, value, 0});
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(store_->begin_import(applied_));
    EXPECT_EQ(sizes().saved, 0U);
    ASSERT_TRUE(store_->import(chunk, "", applied_));
    EXPECT_GT(sizes().saved, sizes().live);
    expect_model();
  }
}

TEST_F(Compression, EveryFlippedBitOfARecordIsFound) {
  fill();
  const lmdb::DictionaryPtr dictionary = spare();
  lmdb::RecordEncoder encoder(false, dictionary.get());
  std::string buffer;
  for (const std::string& value : {text(600), noise(4100) + text(2000)}) {
    const EncodedRecord record = encoder.encode({"key", applied_, value, 7});
    ASSERT_EQ(record.plain_bytes, value.size());
    std::string stored(record.size(), '\0');
    record.fill(stored.data());
    EXPECT_EQ(decode_record("key", stored, dictionary.get(), buffer)->value, value);
    EXPECT_FALSE(decode_record("key", stored, nullptr, buffer));
    for (std::size_t bit = 0; bit < 8 * std::min<std::size_t>(stored.size(), 200); ++bit) {
      std::string damaged = stored;
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
      ASSERT_FALSE(verify_record("key", damaged)) << bit;
      ASSERT_FALSE(bit / 8 < kRecordHeaderBytes + 2 && passes_head_check("key", damaged)) << bit;
    }
  }
}

TEST_F(Compression, AnotherDictionaryGivesAnErrorAndNoValue) {
  fill();
  lmdb::RecordEncoder encoder(false, spare().get());
  const EncodedRecord record = encoder.encode({"key", applied_, model_.begin()->second, 0});
  std::string stored(record.size(), '\0');
  record.fill(stored.data());
  word_ = "cancelled";
  fill();
  compact();
  std::string buffer;
  EXPECT_EQ(decode_record("key", stored, spare().get(), buffer).error().code, Errc::corrupt);
}

TEST_F(Compression, ADamagedDictionaryIsReported) {
  fill();
  flip("/data.mdb", contents("/data.mdb").find(spare()->bytes()) + 1000);
  EXPECT_EQ(store_->scrub("", Store::ScrubReads::cached).error().code, Errc::corrupt);
  EXPECT_EQ(survey().problems.count, 1U);
  EXPECT_EQ(survey().records, model_.size());
  store_.reset();
  EXPECT_EQ(LmdbStore::open(folder_, ShardId{1}).error().code, Errc::corrupt);
  EXPECT_TRUE(spare());
}

TEST_F(Compression, TheSecondCopyOfTheDictionaryIsRepaired) {
  fill();
  flip("/dictionary", 1000);
  EXPECT_FALSE(spare());
  EXPECT_TRUE(store_->scrub("", Store::ScrubReads::cached));
  EXPECT_TRUE(spare());
  std::filesystem::remove(folder_ + "/dictionary");
  reopen();
  EXPECT_TRUE(spare());
}

/// Several kinds of values in one store.
class MixedCompression : public Compression {
 protected:
  /// Only a dictionary compresses it.
  std::string profile() { return preamble_ + std::to_string(random_()); }
  std::string hex(std::size_t size) {
    std::string value(size, '\0');
    for (char& digit : value) digit = "0123456789abcdef"[random_() % 16];
    return value;
  }
  void add(const std::string& prefix, int count, const std::function<std::string()>& value_of) {
    for (int i = 0; i < count; ++i)
      added_.emplace_back(&*model_.insert_or_assign(prefix + std::to_string(i), value_of()).first);
  }
  /// Of what has been added since the last one.
  void checkpoint() {
    Memtable table;
    ++applied_.seq.value;
    for (const auto* one : std::exchange(added_, {})) table.set(one->first, {applied_, false, one->second});
    table.seal();
    ASSERT_TRUE(store_->write(table, applied_));
  }
  void import_model() {
    std::vector<RecordView> chunk;
    chunk.reserve(model_.size());
    for (const auto& [key, value] : model_) chunk.push_back({key, applied_, value, 0});
    ASSERT_TRUE(store_->begin_import(applied_));
    ASSERT_TRUE(store_->import(chunk, "", applied_));
  }
  /// Leaves an empty store without a dictionary.
  void clear() {
    store_.reset();
    std::filesystem::remove(folder_ + "/data.mdb");
    model_.clear();
    added_.clear();
    reopen();
  }
  /// Turns compression on, and compacts.
  void expect_estimate() {
    const std::uint64_t estimate = store_->space()->estimate_compressed();
    EXPECT_EQ(store_->space()->estimate_compressed(), estimate);
    store_->set_compression(true);
    compact();
    const auto size = static_cast<double>(std::filesystem::file_size(folder_ + "/data.mdb"));
    EXPECT_NEAR(static_cast<double>(estimate), size, size / 4);
  }

  std::string preamble_ = noise(290);
  std::vector<const std::pair<const std::string, std::string>*> added_;
};

TEST_F(MixedCompression, TheOrderOfKeysDoesNotMatter) {
  for (const char* prefix : {"a/", "r/"}) {
    for (const std::string way : {"checkpoint", "compaction", "snapshot"}) {
      SCOPED_TRACE(prefix + way);
      clear();
      add(prefix, 1000, [&] { return profile(); });
      add("m/", 6000, [&] { return noise(300); });
      store_->set_compression(way != "compaction");
      way == "snapshot" ? import_model() : checkpoint();
      if (way == "compaction") expect_estimate();
      EXPECT_GT(sizes().saved, 1000U * 250);
    }
  }
  expect_model();
}

TEST_F(MixedCompression, LargeValuesCountByTheirBytes) {
  store_->set_compression(false);
  add("token/", 6000, [&] { return noise(1500); });
  add("page/", 300, [&] { return text(30'000 + random_() % 30'000); });
  add("video/", 3, [&] { return text(500'000); });
  checkpoint();
  expect_estimate();
  EXPECT_GT(sizes().saved, 300U * 30'000);
  expect_estimate();
  expect_model();
}

TEST_F(MixedCompression, AFewLeavesWithLargeValuesTrainTheDictionary) {
  store_->set_compression(false);
  preamble_ = noise(7000);
  add("a/", 3000, [&] { return noise(1500); });
  add("m/", 200, [&] { return profile(); });
  add("z/", 3000, [&] { return noise(1500); });
  checkpoint();
  expect_estimate();
  EXPECT_GT(sizes().saved, 200U * 6000);
}

TEST_F(MixedCompression, TheEstimateIgnoresDeletedValues) {
  store_->set_compression(false);
  write(300, [&] { return text(20'000); });
  add("photo/", 100, [&] { return noise(20'000); });
  checkpoint();
  write(300, [] { return ""; });
  expect_estimate();
}

TEST_F(MixedCompression, AValueThatShrinksByItselfNeedsNoTraining) {
  add("token/", 3000, [&] { return noise(600); });
  add("rare", 1, [&] { return text(1500); });
  checkpoint();
  const std::uint64_t saved = sizes().saved;
  EXPECT_GT(saved, 1000U);
  compact();
  EXPECT_TRUE(spare()->is_blank());
  EXPECT_EQ(sizes().saved, saved);
  expect_model();

  add("user/", 8000, [&] { return profile(); });
  checkpoint();
  EXPECT_GT(sizes().saved, 8000U * 250);
  EXPECT_EQ(spare()->bytes(), survey().dictionary);
  expect_model();
  reopen();
  expect_model();
}

TEST_F(MixedCompression, ADictionaryOfOtherValuesDoesNoHarm) {
  fill();
  lmdb::RecordEncoder trained(false, spare().get());
  lmdb::RecordEncoder blank(false, lmdb::Dictionary::blank().get());
  for (const std::size_t size : {200U, 500U, 1000U}) {
    std::string value = hex(size);
    for (char& digit : value) digit = static_cast<char>(digit ^ 0x80);
    const RecordView record{"key", applied_, value, 0};
    EXPECT_EQ(blank.encode(record).plain_bytes, size);
    EXPECT_LE(trained.encode(record).size(), blank.encode(record).size());
    add("other/" + std::to_string(size), 1, [&] { return value; });
  }
  checkpoint();
  expect_model();
}

TEST_F(MixedCompression, AnUnknownPageFormatIsSampledToo) {
  reopen({.library = lmdb_layout::Library{1, 0}});
  add("a/", 8000, [&] { return noise(600); });
  add("r/", 8000, [&] { return profile(); });
  add("s/", 100, [&] { return text(20'000); });
  checkpoint();
  expect_estimate();
  EXPECT_GT(sizes().saved, 8000U * 250);
}

TEST_F(MixedCompression, DamagedPagesDoNotCrashTheSampling) {
  add("a/", 500, [&] { return text(200); });
  add("b/", 10, [&] { return hex(9000); });
  checkpoint();
  store_->set_compression(false);
  add("c/", 10, [&] { return text(5000); });
  checkpoint();
  const std::string sound = contents("/data.mdb");
  const auto page_bytes = static_cast<std::size_t>(getpagesize());
  const auto overwrite = [&](const std::string& bytes) { std::fstream(folder_ + "/data.mdb") << bytes; };
  for (std::size_t round = 0; round < 200; ++round) {
    std::string damaged = sound;
    for (std::size_t page = 2 * page_bytes; page < sound.size(); page += page_bytes) {
      // Headers and offsets are at the start of a page, and a branch's nodes at its end.
      const std::size_t at = random_() % (round % 3 == 0 ? page_bytes : 64);
      damaged[page + (round % 3 == 1 ? page_bytes - 1 - at : at)] = static_cast<char>(random_());
    }
    overwrite(damaged);
    EXPECT_GT(store_->space()->estimate_compressed(), 0U);
  }
  overwrite(sound);
  expect_model();
}

}  // namespace
}  // namespace dkv
