#include "gateway/common/folder/folder_files.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <unistd.h>

#include "gateway/common/folder/clock_files.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "tests/gateway/server/node/swapped_parts.hpp"
#include "topology/codec.hpp"
#include "topology/toml.hpp"

namespace dkv {
namespace {

class FolderFiles : public ::testing::Test {
 protected:
  static constexpr const char* kClock = "shard-s/clock";
  static constexpr const char* kIncarnation = "shard-s/incarnation";

  FolderFiles() {
    topology_.layout = topology_.change = 1;  // an unchanged topology is saved only for its addresses
    topology_.keepers.front().incarnation = 1;
    DKV_ASSERT(data_ && data_->shard_folder("s") && save_topology(path_, topology_));
    ClockFiles clocks;
    clocks.open(path_ + "/" + kClock)->learn(5h, then_);
    clocks.keep_all();
  }
  ~FolderFiles() override { std::filesystem::remove_all(path_); }

  std::string read(const std::string& name) const { return **read_small_file(path_ + "/" + name); }
  void write(const std::string& name, const std::string& text) const {
    std::ofstream(path_ + "/" + name) << text;
  }
  std::vector<std::string> repair() const {
    std::vector<std::string> warnings;
    repair_small_files(*data_, [&](const std::string& text) { warnings.push_back(text); });
    return warnings;
  }
  /// All that a node learns from the files.
  std::string meaning() const {
    const auto saved = read_saved_state(path_);
    const auto shard = data_->shard_folder("s");
    if (!saved || !shard || !DataFolder::check(path_, "a", 7)) return "an error";
    return *data_->node_name() + encode(*saved->chosen) + std::to_string(shard->incarnation) +
           std::to_string(ClockFiles().open(path_ + "/" + kClock)->at(then_).count());
  }
  /// Every flipped bit, every truncation, and zeros.
  static std::vector<std::string> damages(const std::string& text) {
    std::vector<std::string> all{std::string(text.size(), '\0')};
    for (std::size_t i = 0; i < text.size(); ++i) {
      all.push_back(text.substr(0, i));
      for (int bit = 0; bit < 8; ++bit) all.emplace_back(text)[i] = static_cast<char>(text[i] ^ 1 << bit);
    }
    return all;
  }

  const TimePoint then_ = machine_time().steady;
  const std::vector<std::string> names_{"node.json", "topology", kIncarnation, kClock};
  const std::string path_ =
      std::filesystem::temp_directory_path() / ("folder-files-" + std::to_string(::getpid()));
  const Result<DataFolder> data_ = DataFolder::take(path_, "a", 7);
  Topology topology_ = *parse_topology(
      "[cluster]\nname = 'c'\n[[node]]\nname = 'a'\nhost = '10.0.0.1'\n[[shard]]\nname = 's'\nprimary = "
      "'a'\n",
      "");
};

TEST_F(FolderFiles, EveryFlippedBitAndTruncationIsFoundAndChangesNothing) {
  const std::string expected = meaning();
  ASSERT_NE(expected, "an error");
  for (const std::string& file : names_) {
    for (const std::string& name : {file, copy_name(file)}) {
      const std::string sound = read(name);
      for (const std::string& damaged : damages(sound)) {
        write(name, damaged);
        ASSERT_EQ(meaning(), expected) << name << ": " << damaged;
        const auto found = *check_small_files(*data_);
        ASSERT_TRUE(found.size() == 1 && found[0].file == name && found[0].is_repairable)
            << name << ": " << damaged;
      }
      const auto warnings = repair();
      ASSERT_EQ(warnings.size(), 1U);
      EXPECT_NE(warnings[0].find(name + " was damaged"), std::string::npos) << warnings[0];
      EXPECT_EQ(read(name), sound);
    }
  }
}

TEST_F(FolderFiles, WhosePartsHaveChangedPlacesAreFoundAndChangeNothing) {
  const std::string expected = meaning();
  for (const std::string& name : names_) {
    const std::string sound = read(name);
    for (const std::string& damaged : with_swapped_parts(sound)) {
      write(name, damaged);
      ASSERT_EQ(meaning(), expected) << name << ": " << damaged;
      ASSERT_EQ(check_small_files(*data_)->size(), damaged == sound ? 0U : 1U) << name << ": " << damaged;
    }
    write(name, sound);
  }
}

TEST_F(FolderFiles, OfAnOlderReleaseGetTheirCopiesSilently) {
  for (const std::string& name : names_) std::filesystem::remove(path_ + "/" + copy_name(name));
  const std::string expected = meaning();
  EXPECT_TRUE(check_small_files(*data_)->empty());
  EXPECT_TRUE(repair().empty());
  for (const std::string& name : names_) write(name, "");
  EXPECT_EQ(meaning(), expected);
}

TEST_F(FolderFiles, ThatAnOlderReleaseHasRewrittenAreKept) {
  ++topology_.version;
  topology_.change = 77;
  topology_.keepers[0].incarnation = 5;
  ASSERT_TRUE(decode_topology(encode(topology_)));
  write("topology", encode(topology_));
  write(kIncarnation, "0123456789abcdef\n");
  write(kClock, "boot 1 2 3\n");
  EXPECT_TRUE(repair().empty());
  EXPECT_EQ(read_saved_state(path_)->chosen->version, topology_.version);
  EXPECT_EQ(data_->shard_folder("s")->incarnation, 0x0123456789abcdefU);
  EXPECT_TRUE(read(copy_name(kClock)).starts_with("boot 1 2 3\n"));
}

TEST_F(FolderFiles, ThatWereDeletedStayDeleted) {
  const std::uint64_t before = data_->shard_folder("s")->incarnation;
  for (const char* name : {"topology", kIncarnation}) std::filesystem::remove(path_ + "/" + name);
  EXPECT_EQ(read_saved_state(path_)->chosen, nullptr);
  EXPECT_NE(data_->shard_folder("s")->incarnation, before);
  EXPECT_TRUE(repair().empty());
  EXPECT_FALSE(std::filesystem::exists(path_ + "/topology.copy"));
}

TEST_F(FolderFiles, WithoutAnIntactCopyAreReportedAndLeftAlone) {
  for (const std::string& name : names_) {
    write(name, "?");
    write(copy_name(name), "?");
  }
  EXPECT_EQ(repair().size(), names_.size());
  const auto found = *check_small_files(*data_);
  ASSERT_EQ(found.size(), names_.size());
  for (const FileDamage& damage : found) EXPECT_EQ(damage.is_repairable, damage.file == kClock);
  EXPECT_EQ(data_->shard_folder("s").error().code, Errc::corrupt);
}

}  // namespace
}  // namespace dkv
