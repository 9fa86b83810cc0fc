// The backup folder without a cluster. It never decodes frames, so the logs here are plain words.
#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <iterator>
#include <map>
#include <random>
#include <unistd.h>

#include "gateway/recovery/backup/folder/folder_check.hpp"
#include "gateway/recovery/backup/folder/folder_writer.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "messages/peer/records.hpp"
#include "topology/generate.hpp"
#include "topology/toml.hpp"

namespace dkv::backup {
namespace {

constexpr ShardId kBusyShard{1};
constexpr ShardId kIdleShard{2};
constexpr std::uint64_t kFirstPointMs = 1'800'003'590'000;  // ten seconds before a full hour
constexpr std::uint64_t kYearMs = 31'536'000'000;
constexpr std::uint64_t kMinuteMs = 60'000;

class BackupFolder : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string name = ::testing::TempDir() + "backup-XXXXXX";
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    folder_ = name;
    topology_ = std::make_shared<const Topology>(
        *parse_topology(*generate_toml({.shards = 2, .base = "127.0.0.2"}), "test.toml"));
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  void start_run(std::uint64_t keep_ms = 0) {
    writer_.reset();
    writer_ = std::make_unique<FolderWriter>(folder_, keep_ms);
    ASSERT_TRUE(writer_->open());
    const auto ends = writer_->resume({});
    if (ends && !ends->empty()) return;
    for (const ShardId shard : {kBusyShard, kIdleShard}) {
      ASSERT_TRUE(writer_->begin_chain(shard, heads_[shard]));
      add_base(shard);
    }
  }

  /// Three chunks, with the keys a, b and c.
  void add_base(ShardId shard) {
    ASSERT_TRUE(writer_->begin_base(shard, starts_[shard] = heads_[shard]));
    for (const char* key : {"a", "b", "c"}) {
      RecordPacker chunk;
      chunk.add({key, Position{Epoch{1}, Seq{1}}, to_string(heads_[shard]) + ' '});
      ASSERT_TRUE(writer_->add_chunk(shard, chunk.finish()));
    }
    ASSERT_TRUE(writer_->finish_base(shard));
    contents_[shard] = "a" + to_string(heads_[shard]) + " b" + to_string(heads_[shard]) + " c" +
                       to_string(heads_[shard]) + ' ';
  }

  /// Adds an event to the busy shard, and a point a second after the last.
  PointInfo add_point() {
    const std::string event = "event" + std::to_string(++heads_[kBusyShard].seq.value);
    EXPECT_TRUE(writer_->add_frames(kBusyShard, event, heads_[kBusyShard]));
    contents_[kBusyShard] += event;
    const PointInfo info = *writer_->commit(cut(), now_ms_ += 1000);
    expected_[info.time_ms] = contents_[kBusyShard] + contents_[kIdleShard];
    return info;
  }

  /// A minute after the last, with these errors of the machine's clock and of the shards' clocks.
  PointInfo add_timed_point(std::int64_t error_ms = 0, std::int64_t shard_error_ms = 0) {
    true_ms_ += kMinuteMs;
    now_ms_ = true_ms_ + static_cast<std::uint64_t>(error_ms) - 1000;
    shard_ms_ = true_ms_ + static_cast<std::uint64_t>(shard_error_ms);
    return add_point();
  }

  std::uint64_t number_at(std::uint64_t time_ms) const {
    const auto point = open_point(folder_, time_ms, true_ms_);
    return point ? (*point)->info().number : 0;
  }

  RestorePoint cut() {
    return {topology_,
            {{kBusyShard, starts_[kBusyShard], heads_[kBusyShard], shard_ms_},
             {kIdleShard, starts_[kIdleShard], heads_[kIdleShard], shard_ms_}}};
  }

  /// The point's records and logs as one text, or the error's message.
  std::string restore(std::optional<std::uint64_t> time_ms, std::string_view from_key = {}) const {
    const auto point = open_point(folder_, time_ms);
    if (!point) return point.error().message;
    std::string text;
    for (const ShardCut& shard : (*point)->point().shards) {
      const auto chain = (*point)->chain(shard.shard);
      const auto base = chain->open_base(from_key);
      if (!base) return base.error().message;
      for (auto chunk = (*base)->next(); !chunk || !chunk->empty(); chunk = (*base)->next()) {
        if (!chunk) return chunk.error().message;
        const auto records = decode_records(*chunk);
        for (const RecordView& record : *records) text.append(record.key).append(record.value);
      }
      const auto read = chain->read_log([&](std::string_view frames) -> Result<void> {
        text += frames;
        return {};
      });
      if (!read) return read.error().message;
    }
    return text;
  }

  /// What `backup verify` reports.
  std::string problems() const {
    const auto check = check_folder(folder_, [](std::uint64_t, std::uint64_t) {});
    if (!check) return check.error().message;
    std::string text;
    for (const std::string& problem : check->problems) text += problem + '\n';
    EXPECT_TRUE(!text.empty() || check->restorable == check->points);
    return text;
  }

  void expect_listed_points_restore() {
    const auto points = list_points(folder_);
    for (const PointInfo& point : *points) EXPECT_EQ(restore(point.time_ms), expected_[point.time_ms]);
    EXPECT_EQ(problems(), "");
  }

  std::vector<std::filesystem::path> files() const {
    std::vector<std::filesystem::path> paths;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(folder_)) {
      if (entry.is_regular_file() && entry.file_size() > 0) paths.push_back(entry.path());
    }
    std::sort(paths.begin(), paths.end());
    return paths;
  }

  std::filesystem::path folder_;
  TopologyPtr topology_;
  std::unique_ptr<FolderWriter> writer_;
  std::uint64_t now_ms_ = kFirstPointMs;
  std::uint64_t true_ms_ = kFirstPointMs;
  std::uint64_t shard_ms_ = 0;  // 0: unknown
  std::map<ShardId, Position> heads_, starts_;
  std::map<ShardId, std::string> contents_;
  std::map<std::uint64_t, std::string> expected_;  // by time
};

TEST_F(BackupFolder, KeepsTheOrderOfLogBlocksWhoeverCompressesThem) {
  start_run();
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  // The large block exceeds what may wait for the compressor's thread.
  for (const std::size_t size : {10U, 600'000U, 700'000U, 20U, 9'000'000U, 600'000U, 30U}) {
    std::string frames(size, '\0');
    for (char& byte : frames) byte = static_cast<char>('a' + random() % 26);
    ++heads_[kBusyShard].seq.value;
    ASSERT_TRUE(writer_->add_frames(kBusyShard, frames, heads_[kBusyShard]));
    contents_[kBusyShard] += frames;
  }
  const PointInfo point = add_point();
  EXPECT_TRUE(restore(point.time_ms) == expected_[point.time_ms]);
  EXPECT_EQ(problems(), "");
}

TEST(IdleCompressor, GathersEachStreamIntoLargeBlocks) {
  const std::filesystem::path folder = ::testing::TempDir();
  const std::string name = "blocks-" + std::to_string(::getpid());
  // With 40 streams, the limit on memory closes blocks before they are full.
  for (const auto& [streams, expected_blocks] : {std::pair{2U, 32U}, {40U, 80U}}) {
    std::map<std::uint64_t, std::string> added;
    BlockWriter file(folder / (name + ".new"));
    IdleCompressor compressor;
    for (unsigned i = 0; i < 1600; ++i) {
      const std::string bytes = std::to_string(i) + std::string(10'000, '.');
      added[i % streams] += bytes;
      compressor.add(i % streams, bytes);
      ASSERT_TRUE(compressor.write_some(file));
    }
    ASSERT_TRUE(compressor.write_all(file));
    ASSERT_TRUE(file.publish(folder, name));
    const auto reader = BlockReader::open(folder, name);
    std::filesystem::remove(folder / name);
    std::map<std::uint64_t, std::string> stored;
    unsigned blocks = 0;
    ASSERT_TRUE(reader->for_each([&](const BlockReader::Block& block) -> Result<void> {
      stored[block.stream] += *reader->read(block);
      ++blocks;
      return {};
    }));
    EXPECT_TRUE(stored == added);
    EXPECT_EQ(blocks, expected_blocks);
  }
}

TEST_F(BackupFolder, EveryPointKeepsItsContentsOverRunsBasesAndChains) {
  start_run();
  const PointInfo first = add_point();
  start_run();
  add_point();
  add_base(kBusyShard);
  add_point();
  ASSERT_TRUE(writer_->add_frames(kBusyShard, "of the old chain", {Epoch{}, Seq{99}}));
  ASSERT_TRUE(writer_->begin_chain(kBusyShard, heads_[kBusyShard]));
  add_base(kBusyShard);
  add_point();
  EXPECT_EQ(list_points(folder_)->size(), 4U);
  expect_listed_points_restore();
  EXPECT_EQ(restore(first.time_ms + 999), "a0-0 b0-0 c0-0 event1a0-0 b0-0 c0-0 ");
  EXPECT_EQ(restore(first.time_ms, "bb"), "c0-0 event1c0-0 ");
  EXPECT_NE(restore(first.time_ms - 1).find("range from " + utc_text(first.time_ms)), std::string::npos);
  EXPECT_EQ((*open_point(folder_, std::nullopt))->base_records(), 6U);
}

TEST_F(BackupFolder, TimesRiseWhenTheClockGoesBack) {
  start_run();
  const PointInfo first = add_point();
  EXPECT_TRUE(writer_->is_unchanged(cut()));
  start_run();
  now_ms_ -= 86'400'000;
  EXPECT_EQ(add_point(), (PointInfo{2, first.time_ms + 1}));
}

TEST_F(BackupFolder, AClockThatIsAheadMisdatesOnlyItsOwnPoints) {
  start_run();
  add_timed_point();
  EXPECT_EQ(writer_->clock_lead_ms(), 0);
  add_timed_point(kYearMs);
  EXPECT_EQ(writer_->clock_lead_ms(), kYearMs);
  add_timed_point(kYearMs);
  EXPECT_EQ(number_at(true_ms_), 3U);
  start_run();
  EXPECT_EQ(add_timed_point(), (PointInfo{4, kFirstPointMs + 4 * kMinuteMs}));
  EXPECT_EQ(writer_->clock_lead_ms(), 0);
  EXPECT_EQ(restore(std::nullopt), expected_[true_ms_]);
  for (std::uint64_t number = 1; number <= 4; ++number) {
    EXPECT_EQ(number_at(kFirstPointMs + number * kMinuteMs - 1), number - 1);
    EXPECT_EQ(number_at(kFirstPointMs + number * kMinuteMs + 1), number);
    EXPECT_EQ((*open_numbered_point(folder_, number))->info().number, number);
  }
  expect_listed_points_restore();
  std::ifstream format(folder_ / kFormatFile);
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(format), {}), kUnorderedFormatLine);
}

TEST_F(BackupFolder, AMisdatedFirstPointIsFoundByItsTrueTime) {
  start_run();
  add_timed_point(kYearMs);
  EXPECT_EQ(writer_->clock_lead_ms(), kYearMs);
  EXPECT_EQ(number_at(true_ms_), 1U);
  EXPECT_EQ(add_timed_point().time_ms, kFirstPointMs + 2 * kMinuteMs);
  EXPECT_EQ(number_at(true_ms_ - 1), 1U);
}

TEST_F(BackupFolder, AClockThatIsBehindDatesNoPointBeforeItsWrites) {
  start_run();
  add_timed_point();
  for (const std::int64_t error_ms : {-30'000, -90'000, -86'400'000}) {
    const PointInfo point = add_timed_point(error_ms);
    EXPECT_EQ(point.time_ms, true_ms_);
    EXPECT_EQ(writer_->clock_lead_ms(), error_ms);
  }
}

TEST_F(BackupFolder, ShardClocksThatAreOffChangeNoTimeAndWarnOnce) {
  for (const std::int64_t shard_error_ms : {86'400'000, -86'400'000}) {
    std::filesystem::remove_all(folder_);
    start_run();
    for (const std::int64_t lead_ms : {-shard_error_ms, std::int64_t{0}}) {
      const PointInfo point = add_timed_point(0, shard_error_ms);
      EXPECT_EQ(point.time_ms, true_ms_);
      EXPECT_EQ(writer_->clock_lead_ms(), lead_ms);
    }
    add_timed_point(kYearMs, shard_error_ms);
    const PointInfo corrected = add_timed_point(0, shard_error_ms);
    EXPECT_EQ(corrected.time_ms, true_ms_);
  }
}

TEST_F(BackupFolder, APointExpiresOnlyWhenBothClocksSaySo) {
  start_run(3 * kMinuteMs);
  for (std::uint64_t number = 1; number <= 14; ++number) {
    if (writer_->wants_new_bases(now_ms_)) add_base(kBusyShard);
    add_timed_point(number == 5 || number == 6 ? kYearMs : 0);
    ASSERT_TRUE(writer_->prune(100));
    EXPECT_LE(list_points(folder_)->front().number, std::max<std::uint64_t>(number, 4) - 3);
    expect_listed_points_restore();
  }
  EXPECT_EQ(list_points(folder_)->front().number, 11U);
  EXPECT_GT(all_point_files(folder_)->front().number, 6U);
  ASSERT_TRUE(writer_->abandon_and_expire(true_ms_ + kYearMs));
  EXPECT_EQ(list_points(folder_)->front().number, 11U);
}

TEST_F(BackupFolder, TheWriterNoticesEveryNeededFileThatIsDeletedOrWrittenTo) {
  // Two bases, a topology and three point files follow FORMAT.
  for (std::size_t trial = 0; trial < 12; ++trial) {
    std::filesystem::remove_all(folder_);
    start_run();
    for (int i = 0; i < 3; ++i) add_point();
    EXPECT_FALSE(writer_->has_lost_files(SIZE_MAX));
    const std::filesystem::path path = files().at(1 + trial / 2);
    SCOPED_TRACE(path.string());
    if (trial % 2 == 0) {
      std::filesystem::remove(path);
    } else {
      const auto written = std::filesystem::last_write_time(path);
      std::fstream(path, std::ios::in | std::ios::out) << "damage";
      std::filesystem::last_write_time(path, written + std::chrono::seconds(1));  // file times are coarse
    }
    EXPECT_TRUE(writer_->has_lost_files(1) || writer_->has_lost_files(1) || writer_->has_lost_files(1));
    const auto resumed = writer_->resume({});
    ASSERT_FALSE(resumed);
    EXPECT_NE(resumed.error().message.find(path), std::string::npos);
    EXPECT_TRUE(writer_->has_lost_files(0));
  }
  std::filesystem::remove(folder_ / kFormatFile);
  EXPECT_EQ(writer_->resume({}).error().code, Errc::io_error);
}

TEST_F(BackupFolder, MergedFoldersAreRefusedUnlessAPointIsNamedByItsTime) {
  start_run();
  add_point();
  const PointInfo abandoned = add_point();
  std::filesystem::rename(folder_ / point_file(abandoned), folder_ / "elsewhere");
  start_run();
  const PointInfo current = add_point();
  writer_.reset();
  std::filesystem::rename(folder_ / "elsewhere", folder_ / point_file(abandoned));
  EXPECT_NE(problems().find("the same number"), std::string::npos);
  EXPECT_NE(restore(std::nullopt).find("the same number"), std::string::npos);
  EXPECT_FALSE(open_numbered_point(folder_, 2));
  EXPECT_FALSE(FolderWriter(folder_, 0).open());
  for (const PointInfo& point : {abandoned, current})
    EXPECT_EQ((*open_point(folder_, point.time_ms))->info(), point);
}

TEST_F(BackupFolder, TheNextRunDeletesWhatAnInterruptedCommitLeft) {
  start_run();
  add_point();
  const auto before = files();
  add_base(kBusyShard);
  std::filesystem::remove(folder_ / point_file(add_point()));
  std::ofstream(folder_ / "unfinished/7") << "half a file";
  expect_listed_points_restore();
  start_run();
  EXPECT_EQ(files(), before);
}

TEST_F(BackupFolder, RetentionBoundsTheFolderAndKeepsEveryListedPointWhole) {
  constexpr std::uint64_t kKeepMs = 4000;
  start_run(kKeepMs);
  for (int second = 1; second <= 30; ++second) {
    if (second % 7 == 0) start_run(kKeepMs);
    if (writer_->wants_new_bases(now_ms_)) add_base(kBusyShard);
    add_point();
    ASSERT_TRUE(writer_->prune(2));
    expect_listed_points_restore();
    EXPECT_EQ(list_points(folder_)->front().time_ms, std::max(now_ms_ - kKeepMs, kFirstPointMs + 1000));
    EXPECT_LE(files().size(), 16U);
  }
  EXPECT_EQ(names_in(folder_ / kPointsFolder)->size(), 1U);
}

TEST_F(BackupFolder, AReaderPostponesDeletion) {
  start_run(1000);
  const PointInfo first = add_point();
  auto reader = open_point(folder_, std::nullopt);
  for (int i = 0; i < 3; ++i) {
    add_base(kBusyShard);
    add_point();
    ASSERT_TRUE(writer_->prune(100));
  }
  EXPECT_EQ(restore(first.time_ms), expected_[first.time_ms]);
  reader->reset();
  ASSERT_TRUE(writer_->prune(100));
  EXPECT_EQ(open_point(folder_, first.time_ms).error().code, Errc::not_found);
}

TEST_F(BackupFolder, PointsCanExpireWithoutANewCut) {
  start_run();
  const PointInfo first = add_point();
  add_base(kBusyShard);
  const PointInfo second = add_point();
  start_run(1000);
  add_base(kBusyShard);
  EXPECT_TRUE(*writer_->abandon_and_expire(now_ms_ + 1000));
  EXPECT_FALSE(std::filesystem::exists(folder_ / base_file(first, kBusyShard)));
  EXPECT_EQ(restore(std::nullopt), expected_[second.time_ms]);
  EXPECT_EQ(problems(), "");
}

TEST_F(BackupFolder, ExpiryFreesNothingWhileTheNewestPointNeedsAllFiles) {
  start_run();
  for (int i = 0; i < 3; ++i) add_point();
  start_run(1000);
  EXPECT_FALSE(*writer_->abandon_and_expire(now_ms_ + 1000));
  EXPECT_EQ(restore(std::nullopt), expected_[now_ms_]);
}

TEST_F(BackupFolder, ADamagedLastPointIsNotBuiltOn) {
  start_run();
  const PointInfo first = add_point();
  add_point();
  std::filesystem::resize_file(folder_ / point_file(first), 20);
  start_run();
  const PointInfo full = add_point();
  EXPECT_EQ(restore(std::nullopt), expected_[full.time_ms]);
}

TEST_F(BackupFolder, EveryMissingTruncatedOrFlippedFileIsNamed) {
  start_run();
  add_point();
  add_point();
  add_base(kBusyShard);
  add_point();
  const std::filesystem::path newest = folder_ / point_file(add_point());
  std::mt19937 random(30);
  for (const std::filesystem::path& path : files()) {
    std::ifstream in(path, std::ios::binary);
    const std::string intact(std::istreambuf_iterator<char>(in), {});
    for (int trial = path == newest ? 1 : 0; trial < 24; ++trial) {
      std::string bytes = intact;
      const std::size_t at = trial == 1 ? 0 : random() % bytes.size();
      bytes[at] = static_cast<char>(bytes[at] ^ (1 << random() % 8));
      std::ofstream(path, std::ios::binary) << (trial % 4 == 1 ? bytes.substr(0, at) : bytes);
      if (trial == 0) std::filesystem::remove(path);
      SCOPED_TRACE(path.string() + ", trial " + std::to_string(trial));
      EXPECT_NE(problems().find(path), std::string::npos) << problems();
      for (const auto& [time_ms, contents] : expected_) {
        const std::string restored = restore(time_ms);
        const bool was_first = trial == 0 && restored.find("no restore point") != std::string::npos;
        EXPECT_TRUE(restored == contents || restored.find(path) != std::string::npos || was_first)
            << restored;
        const auto point = open_point(folder_, time_ms);
        EXPECT_TRUE(!point || !(*point)->verify({}) || restored == contents);
      }
    }
    std::ofstream(path, std::ios::binary) << intact;
  }
  expect_listed_points_restore();
}

}  // namespace
}  // namespace dkv::backup
