#include "gateway/server/node/shard_storage.hpp"

#include <filesystem>
#include <gtest/gtest.h>

#include "actors/log/log.hpp"
#include "actors/store/memtable.hpp"
#include "messages/frame.hpp"

namespace dkv {
namespace {

/// A shard's folder with three events, the first two of them in the store.
class ShardStorage : public ::testing::Test {
 protected:
  ShardStorage() {
    std::string pattern = (std::filesystem::temp_directory_path() / "shard-storage-XXXXXX").string();
    DKV_ASSERT(::mkdtemp(pattern.data()) != nullptr);
    base_ = pattern;
    shard_.id = ShardId{1};
    shard_.name = "delhi";
    auto data = DataFolder::take(base_ + "/data", "delhi", 1);
    DKV_ASSERT(data.has_value());
    data_.emplace(std::move(*data));
  }
  ~ShardStorage() override { std::filesystem::remove_all(base_); }

  MemberStorage open() {
    auto storage = open_shard_storage(*data_, shard_,
                                      [this](LogLevel, std::string_view text) { said_.emplace_back(text); });
    EXPECT_TRUE(storage) << (storage ? "" : storage.error().message);
    return storage ? std::move(*storage) : MemberStorage{};
  }

  /// The log begins after `begin`.
  std::uint64_t fill(Position begin) {
    MemberStorage storage = open();
    LogOptions options;
    options.shard = shard_.id;
    Log log(std::move(storage.log), options);
    EXPECT_TRUE(log.open({}, [](std::string_view, const FrameView&) {}));
    if (begin != Position{}) {
      EXPECT_TRUE(log.reset(begin));
    }
    FramePacker packer;
    packer.add({EventType::put, "key", "value"});
    const Position last{Epoch{2}, Seq{begin.seq.value + 1}};
    EXPECT_TRUE(log.append({packer.finish(shard_.id, Epoch{2}, begin, {})}, last));
    EXPECT_TRUE(storage.store->write(Memtable(), last));
    return storage.incarnation;
  }

  std::string folder() const { return base_ + "/data/shard-delhi"; }
  void lose_log() const {
    for (const auto& entry : std::filesystem::directory_iterator(folder())) {
      if (entry.path().filename().string().starts_with("log-")) std::filesystem::remove(entry.path());
    }
  }
  bool was_set_aside() const { return std::filesystem::exists(base_ + "/data/damaged-delhi-1"); }

  std::string base_;
  ShardInfo shard_;
  std::optional<DataFolder> data_;
  std::vector<std::string> said_;
};

TEST_F(ShardStorage, IsTheSameAgainWhenNothingIsMissing) {
  const std::uint64_t incarnation = fill({Epoch{1}, Seq{7}});
  EXPECT_EQ(open().incarnation, incarnation);
  EXPECT_FALSE(was_set_aside());
  EXPECT_TRUE(said_.empty());
}

TEST_F(ShardStorage, AShardThatWasAddedHasNothingOfAnEarlierOneOfItsName) {
  fill({});
  shard_.id = ShardId{5};
  const auto mistaken = open_shard_storage(*data_, shard_, [](LogLevel, std::string_view) {});
  ASSERT_FALSE(mistaken);  // by a file that was changed
  EXPECT_EQ(mistaken.error().code, Errc::in_use);
  shard_.since = 9;
  EXPECT_EQ(open().store->applied(), Position{});
}

TEST_F(ShardStorage, AForeignStoreBesideItsOwnLogIsDamageAndDeletesNothing) {
  shard_.since = 9;
  fill({});
  std::filesystem::remove_all(folder() + "/store");
  std::filesystem::create_directory(folder() + "/store");
  ASSERT_TRUE(LmdbStore::open(folder() + "/store", ShardId{5}));
  const auto storage = open_shard_storage(*data_, shard_, [](LogLevel, std::string_view) {});
  ASSERT_FALSE(storage);
  EXPECT_EQ(storage.error().code, Errc::corrupt);
  EXPECT_EQ(logged_shard(*data_, shard_.name), shard_.id);
}

TEST_F(ShardStorage, BeginsAnewWithoutItsLog) {
  const std::uint64_t incarnation = fill({});
  lose_log();
  const MemberStorage storage = open();
  EXPECT_NE(storage.incarnation, incarnation);
  EXPECT_EQ(storage.store->applied(), Position{});
  EXPECT_TRUE(was_set_aside());
  ASSERT_EQ(said_.size(), 1U);
  EXPECT_NE(said_[0].find("its log is missing"), std::string::npos) << said_[0];
}

TEST_F(ShardStorage, BeginsAnewWithoutTheStoreThatItsLogFollows) {
  const std::uint64_t incarnation = fill({Epoch{1}, Seq{7}});
  std::filesystem::remove_all(folder() + "/store");
  EXPECT_NE(open().incarnation, incarnation);
  EXPECT_TRUE(was_set_aside());
}

TEST_F(ShardStorage, NeedsNoStoreWhenItsLogHasEverything) {
  const std::uint64_t incarnation = fill({});
  std::filesystem::remove_all(folder() + "/store");
  EXPECT_EQ(open().incarnation, incarnation);
  EXPECT_FALSE(was_set_aside());
}

TEST_F(ShardStorage, IsAnotherOneWhenOnlyItsNumberIsLeft) {
  const std::uint64_t incarnation = fill({});
  lose_log();
  std::filesystem::remove_all(folder() + "/store");
  EXPECT_NE(open().incarnation, incarnation);
}

TEST_F(ShardStorage, LeavesNothingBehindAfterACrashWhileItWasCreated) {
  const std::uint64_t incarnation = data_->shard_folder(shard_.name)->incarnation;
  EXPECT_NE(open().incarnation, incarnation);
  EXPECT_FALSE(was_set_aside());
}

TEST_F(ShardStorage, OfAnIdleNewMemberLacksNothing) {
  const std::uint64_t incarnation = open().incarnation;
  EXPECT_EQ(open().incarnation, incarnation);
  EXPECT_TRUE(said_.empty());
}

}  // namespace
}  // namespace dkv
