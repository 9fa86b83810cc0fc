#include "gateway/recovery/salvage/merge.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <set>
#include <unistd.h>

#include "actors/store/lmdb/lmdb_store.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {
namespace {

using Keys = std::set<std::string>;

/// The salvaged copy has deleted c, and cannot read b. So its gap covers both.
class SalvageMerge : public ::testing::Test {
 protected:
  static constexpr Position kEnd{Epoch{2}, Seq{9}};

  SalvageMerge() {
    const std::string file = own_ + "/store/data.mdb";
    std::string bytes = **read_small_file(file);
    bytes.at(bytes.find("value of b")) ^= 1;
    DKV_ASSERT(write_small_file(file, bytes));
  }
  ~SalvageMerge() override { std::filesystem::remove_all(root_); }

  std::string make_copy(const std::string& name, Position at, const Keys& keys) const {
    const std::filesystem::path folder = root_ / name;
    std::filesystem::create_directories(folder / "store");
    Memtable batch;
    for (const std::string& key : keys) {
      const std::string value = "value of " + key;
      batch.set(key, {at, false, value});
    }
    batch.seal();
    DKV_ASSERT((*LmdbStore::open(folder / "store", ShardId{1}))->write(batch, at));
    return folder;
  }

  Keys merged_with(const std::string& other, SafetyRule same_position = {}) const {
    Keys keys;
    const auto collect = [&](std::string_view key, const Record&) { keys.emplace(key); };
    EXPECT_TRUE(merge_copies(own_, {{other}}, collect, same_position));
    return keys;
  }

  std::filesystem::path root_ =
      std::filesystem::temp_directory_path() / ("merge-" + std::to_string(::getpid()));
  std::string own_ = make_copy("own", kEnd, {"a", "b", "d"});
};

TEST_F(SalvageMerge, FillsAGapFromTheSamePosition) {
  EXPECT_EQ(merged_with(make_copy("level", kEnd, {"a", "b", "d"})), (Keys{"a", "b", "d"}));
}

TEST_F(SalvageMerge, OnlyTheSamePositionRuleKeepsADeletedKeyFromReturning) {
  const Keys before{"a", "b", "c", "d"};
  for (const std::string& other : {make_copy("earlier", {kEnd.epoch, Seq{8}}, before),
                                   make_copy("other-history", {Epoch{1}, kEnd.seq}, before)}) {
    EXPECT_EQ(merged_with(other), (Keys{"a", "d"})) << other;
    EXPECT_EQ(merged_with(other, SafetyRule::disabled()), before) << other;
  }
}

}  // namespace
}  // namespace dkv
