#include "gateway/server/node/repair/repairs.hpp"

#include <filesystem>
#include <gtest/gtest.h>

#include "gateway/common/folder/small_file.hpp"

namespace dkv {
namespace {

class NodeRepairs : public ::testing::Test {
 protected:
  NodeRepairs() {
    base_ = (std::filesystem::temp_directory_path() / "repairs-XXXXXX").string();
    DKV_ASSERT(::mkdtemp(base_.data()) != nullptr);
    shard_.id = ShardId{1};
    shard_.name = "s";
    auto data = DataFolder::take(base_, "node", 1);
    DKV_ASSERT(data.has_value());
    data_.emplace(std::move(*data));
    restart();
  }
  ~NodeRepairs() override { std::filesystem::remove_all(base_); }

  void restart() {
    repairs_.emplace(*data_, Repairs::Actions{[this](ShardId id) { repairs_->forget(id); },
                                              [](LogLevel, std::string_view) {},
                                              {},
                                              [this](const std::string&) { return expansion_bytes_; }});
    start_copy();
  }
  void start_copy() {
    ASSERT_TRUE(data_->shard_folder(shard_.name));
    health_ = repairs_->track(shard_);
  }
  void tend() { repairs_->tend(now_); }

  /// Returns the obstacle, if the node does not rebuild the copy.
  std::string ask_for_rebuild() {
    health_->set_wants_rebuild(true);
    tend();
    if (std::string obstacle = health_->obstacle().value_or(CopyHealth::Obstacle{"none yet"}).text;
        !obstacle.empty())
      return obstacle;
    health_->release();
    tend();
    start_copy();
    return {};
  }
  std::string damage_and_rebuild() {
    health_->note_damage("a page is damaged");
    return ask_for_rebuild();
  }
  void become_in_sync() {
    health_->set_standing(true, false);
    tend();
  }
  bool has(const std::string& name) const { return std::filesystem::exists(base_ + "/" + name); }
  void write(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(base_ + "/" + name).parent_path());
    ASSERT_TRUE(write_small_file(base_ + "/" + name, text));
  }

  std::string base_;
  ShardInfo shard_;
  std::uint64_t expansion_bytes_ = 0;
  std::optional<DataFolder> data_;
  std::optional<Repairs> repairs_;
  std::shared_ptr<CopyHealth> health_;
  RepairHistory::Time now_ = std::chrono::system_clock::now();
};

TEST_F(NodeRepairs, ARebuildNeedsSpaceForTheExpandedValues) {
  write("shard-s/store/data.mdb", "compressed");
  expansion_bytes_ = std::filesystem::space(base_).capacity;
  EXPECT_TRUE(damage_and_rebuild().starts_with("the disk has no room"));
  expansion_bytes_ = 0;
  EXPECT_EQ(ask_for_rebuild(), "");
}

TEST_F(NodeRepairs, DamageOutlastsARestart) {
  health_->note_damage("a page is damaged");
  tend();
  restart();
  EXPECT_EQ(health_->damage(), "a page is damaged");
}

TEST_F(NodeRepairs, ADamagedMarkerStillMeansDamage) {
  for (const std::string& text : {std::string(), std::string("\xff\0\x1b", 3), std::string(5000, 'x')}) {
    write("shard-s/damaged", text);
    restart();
    EXPECT_TRUE(health_->is_damaged());
    EXPECT_TRUE(std::ranges::all_of(health_->damage(), [](char letter) { return letter >= ' '; }));
    EXPECT_LT(health_->damage().size(), 500U);
  }
}

TEST_F(NodeRepairs, DeletesOnlyItsOwnMarkedFoldersAndOnlyOnceInSync) {
  const std::vector<std::string> others = {"damaged-s-1/incarnation", "damaged-s-old/damaged",
                                           "damaged-s-1-1/damaged", "damaged-t-1/damaged"};
  for (const std::string& name : others) write(name, "x");
  EXPECT_EQ(damage_and_rebuild(), "");
  restart();
  tend();
  EXPECT_FALSE(health_->is_damaged());
  EXPECT_TRUE(has("damaged-s-2/incarnation"));
  become_in_sync();
  EXPECT_FALSE(has("damaged-s-2"));
  for (const std::string& name : others) EXPECT_TRUE(has(name)) << name;
}

TEST_F(NodeRepairs, KeepsTheOldFilesIfTheNewCopyIsDamagedToo) {
  EXPECT_EQ(damage_and_rebuild(), "");
  health_->note_damage("again");
  become_in_sync();
  EXPECT_TRUE(has("damaged-s-1/incarnation"));
}

TEST_F(NodeRepairs, KeepsTheOldFilesForGoodAfterAForcedPromotion) {
  EXPECT_EQ(damage_and_rebuild(), "");
  health_->set_standing(true, true);
  become_in_sync();
  restart();
  become_in_sync();
  EXPECT_TRUE(has("damaged-s-1/damaged.kept"));
}

TEST_F(NodeRepairs, StopsAfterThreeRebuildsUntilTheHistoryIsDeleted) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(repairs_->disk_health().is_failing);
    EXPECT_EQ(damage_and_rebuild(), "");
  }
  restart();
  EXPECT_EQ(repairs_->disk_health(), (DiskHealth{3, true}));
  EXPECT_NE(damage_and_rebuild().find("failing"), std::string::npos);
  std::filesystem::remove(base_ + "/repairs");
  EXPECT_EQ(damage_and_rebuild(), "");
}

TEST_F(NodeRepairs, ARebuildWithoutDamageDoesNotCountAgainstTheDisk) {
  EXPECT_EQ(ask_for_rebuild(), "");
  EXPECT_EQ(repairs_->disk_health().recent_repairs, 0U);
  EXPECT_TRUE(has("replaced-s-1"));
  become_in_sync();
  EXPECT_FALSE(has("replaced-s-1"));
}

TEST_F(NodeRepairs, TheHistorySkipsDamagedLinesAndForgetsFutureOnesAfterAWeek) {
  write("repairs", "\xff\xfe\n99999999999 s\n99999999999999999999999 s\n-9223372036854775808 s\n12 s\n");
  tend();
  EXPECT_EQ(repairs_->disk_health().recent_repairs, 1U);
  now_ += std::chrono::weeks(1);
  tend();
  EXPECT_EQ(repairs_->disk_health().recent_repairs, 0U);
}

TEST_F(NodeRepairs, NeedsRoomForASecondCopy) {
  write("shard-s/store/data.mdb", "");
  const std::uintmax_t sparse_bytes = 2 * std::filesystem::space(base_).capacity;
  std::filesystem::resize_file(base_ + "/shard-s/store/data.mdb", sparse_bytes);
  EXPECT_NE(damage_and_rebuild().find("no room"), std::string::npos);
  EXPECT_FALSE(has("damaged-s-1"));
}

}  // namespace
}  // namespace dkv
