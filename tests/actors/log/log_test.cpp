// Replaying, reading and trimming a log.
#include "actors/log/log.hpp"

#include <set>

#include "tests/actors/log/log_kit.hpp"

namespace dkv::log_kit {
namespace {

// R2: after a failed sync the kernel still shows what it did not write, and would never write it.
TEST_F(LogTest, WhatAFailedSyncLeftInTheCacheIsMadeDurableAtTheNextStart) {
  {
    Log log = make_log();
    ASSERT_TRUE(open(log).has_value());
    fill(log, 1, 2);
    platter_.sync_fails = true;
    EXPECT_EQ(log.append({frame(3)}, at(3)).error().code, Errc::io_error);
    platter_.sync_fails = false;
  }
  {
    Log log = make_log();  // the process was started again, the machine was not
    EXPECT_EQ(*open(log), upto(3));
    fill(log, 4, 4);
  }
  watch_.now += 1s;
  platter_.crash(watch_.now, 512, [](std::size_t, std::size_t) { return false; });
  Log log = make_log();
  const auto found = open(log);
  ASSERT_TRUE(found.has_value()) << found.error().message;
  EXPECT_EQ(*found, upto(4));
}

TEST_F(LogTest, ReplaysWhatWasAppended) {
  {
    Log log = make_log();
    EXPECT_TRUE(open(log)->empty());
    fill(log, 1, 5);
    EXPECT_EQ(log.head(), at(5));
  }
  Log log = make_log();
  EXPECT_EQ(*open(log), upto(5));
  EXPECT_EQ(log.head(), at(5));
  fill(log, 6, 7);
  Log again = make_log();
  EXPECT_EQ(*open(again), upto(7));
}

TEST_F(LogTest, ReplaysOnlyWhatIsAboveTheCheckpoint) {
  Log log = make_log(200);
  (void)open(log);
  fill(log, 1, 20);
  EXPECT_GT(platter_.files.size(), 3U);
  for (std::uint64_t applied = 0; applied <= 20; ++applied) {
    Log again = make_log(200);
    EXPECT_EQ(*open(again, at(applied)), upto(20, applied + 1)) << applied;
  }
}

TEST_F(LogTest, ALogThatEndsBeforeTheCheckpointIsReported) {
  Log log = make_log();
  (void)open(log);
  fill(log, 1, 3);
  Log again = make_log();
  EXPECT_EQ(open(again, at(4)).error().code, Errc::corrupt);
}

TEST_F(LogTest, CutsATailTornAtAnyByte) {
  std::size_t synced = 0;
  {
    Log log = make_log();
    (void)open(log);
    fill(log, 1, 3);
    synced = turns_end();
    ASSERT_TRUE(log.append({frame(4), frame(5), frame(6)}, at(6)).has_value());
  }
  const std::string whole = only_file();
  const std::size_t end = turns_end();
  for (std::size_t size = synced; size <= whole.size(); ++size) {
    only_file() = whole.substr(0, size);
    Log log = make_log();
    const auto found = open(log);
    ASSERT_TRUE(found.has_value()) << "cut at " << size << ": " << found.error().message;
    // A turn counts as a whole.
    ASSERT_EQ(*found, upto(size >= end ? 6 : 3)) << "cut at " << size;
    // And the log goes on from there.
    fill(log, found->size() + 1, found->size() + 2);
    Log again = make_log();
    ASSERT_EQ(*open(again), upto(found->size() + 2)) << "cut at " << size;
  }
}

TEST_F(LogTest, CutsATailThatHasHolesAnywhere) {
  std::size_t synced = 0;
  {
    Log log = make_log();
    (void)open(log);
    fill(log, 1, 3);
    synced = turns_end();
    ASSERT_TRUE(log.append({frame(4), frame(5), frame(6)}, at(6)).has_value());
  }
  const std::string whole = only_file();
  const std::size_t end = turns_end();
  for (std::size_t hole = synced; hole < end; ++hole) {
    only_file() = whole;
    for (std::size_t i = hole; i < std::min(hole + 16, whole.size()); ++i) only_file()[i] = '\0';
    Log log = make_log();
    const auto found = open(log);
    ASSERT_TRUE(found.has_value()) << "hole at " << hole << ": " << found.error().message;
    ASSERT_EQ(*found, upto(3)) << "hole at " << hole;
    fill(log, 4, 5);
    Log again = make_log();
    ASSERT_EQ(*open(again), upto(5)) << "hole at " << hole;
  }
}

TEST_F(LogTest, ReportsEveryBadByteInWhatWasSynced) {
  std::size_t synced = 0;
  {
    Log log = make_log();
    (void)open(log);
    fill(log, 1, 3);
    synced = turns_end();
    fill(log, 4, 4);
  }
  const std::string whole = only_file();
  for (std::size_t at_byte = 0; at_byte < synced; ++at_byte) {
    only_file() = whole;
    only_file()[at_byte] = static_cast<char>(only_file()[at_byte] ^ 0x40);
    Log log = make_log();
    const auto found = open(log);
    ASSERT_FALSE(found.has_value()) << "byte " << at_byte;
    ASSERT_EQ(found.error().code, Errc::corrupt) << "byte " << at_byte;
    ASSERT_NE(found.error().message.find("offset"), std::string::npos);
    ASSERT_NE(found.error().message.find("log-"), std::string::npos);
    ASSERT_EQ(only_file().size(), whole.size()) << "a corrupt log was cut";
  }
}

TEST_F(LogTest, AValueThatLooksLikeAMarkerIsNone) {
  {
    Log log = make_log();
    (void)open(log);
    ASSERT_TRUE(log.append({frame(1)}, at(1)).has_value());
    // Somebody who knows the format, but not the salt.
    std::string bait;
    for (std::uint64_t offset = 0; offset < 400; ++offset)
      bait += encode_marker(offset, kSalt + 1, {frame(3)});
    ASSERT_TRUE(log.append({frame(2, bait)}, at(2)).has_value());
  }
  only_file()[turns_end() - 1] = '?';
  Log log = make_log();
  EXPECT_EQ(*open(log), upto(1));
}

TEST_F(LogTest, AMissingSegmentIsReported) {
  Log log = make_log(200);
  (void)open(log);
  fill(log, 1, 20);
  ASSERT_GT(platter_.files.size(), 3U);
  platter_.files.erase(std::next(platter_.files.begin(), 2));
  Log again = make_log(200);
  EXPECT_EQ(open(again).error().code, Errc::corrupt);
}

TEST_F(LogTest, APositionBeforeItsBeginningIsTooOld) {
  Log log = make_log();
  ASSERT_TRUE(log.reset(at(10)).has_value());
  EXPECT_EQ(log.read_after(at(10), 100)->reach, LogReach::found);
  fill(log, 11, 15);
  EXPECT_EQ(log.read_after(at(9), 100)->reach, LogReach::too_old);
  EXPECT_EQ(log.read_after({}, 100)->reach, LogReach::too_old);
  EXPECT_EQ(log.read_after({Epoch{9}, Seq{10}}, 100)->reach, LogReach::unknown);
  EXPECT_EQ(log.read_after(at(16), 100)->reach, LogReach::unknown);
  const auto read = log.read_after(at(10), 1);
  EXPECT_EQ(read->reach, LogReach::found);
  EXPECT_EQ(read->frames, *frame(11));
}

/// Whoever has an event in the middle of this log's frame has another one. That is an answer also where the
/// frame is the last of a segment that was opened without being read, behind which zeros stand.
TEST_F(LogTest, APositionWithinAFrameIsUnknown) {
  {
    Log log = make_log(200);
    (void)open(log);
    fill(log, 1, 2);
    FramePacker packer;
    for (const char* key : {"a", "b"}) packer.add({EventType::put, key, std::string(200, 'v')});
    const Position last{Epoch{2}, Seq{4}};
    ASSERT_TRUE(log.append({packer.finish(kShard, Epoch{2}, at(2), Seq{0})}, last).has_value());
    ASSERT_TRUE(log.append({frame(5, "value", 2, 2)}, {Epoch{2}, Seq{5}}).has_value());
    EXPECT_EQ(log.read_after(at(3), 1000)->reach, LogReach::unknown);
  }
  Log log = make_log(200);
  ASSERT_TRUE(log.open({Epoch{2}, Seq{5}}, [](std::string_view, const FrameView&) {}).has_value());
  const auto read = log.read_after(at(3), 1000);
  ASSERT_TRUE(read.has_value()) << read.error().message;
  EXPECT_EQ(read->reach, LogReach::unknown);
  EXPECT_EQ(log.read_after(at(2), 1000)->reach, LogReach::found);
}

TEST_F(LogTest, WhoReadsEventsMayBeginWithinAFrameOfTheSameEpoch) {
  Log log = make_log(200);
  (void)open(log);
  fill(log, 1, 2);
  FramePacker packer;
  for (const char* key : {"a", "b", "c"}) packer.add({EventType::put, key, std::string(200, 'v')});
  const FrameBytes three = packer.finish(kShard, Epoch{2}, at(2), Seq{0});
  ASSERT_TRUE(log.append({three}, {Epoch{2}, Seq{5}}).has_value());
  ASSERT_TRUE(log.append({frame(6, "value", 2, 2)}, {Epoch{2}, Seq{6}}).has_value());
  const auto read = [&](std::uint64_t epoch, std::uint64_t seq) {
    return *log.read_after({Epoch{epoch}, Seq{seq}}, 1, Log::From::event);
  };
  for (const std::uint64_t seq : {3U, 4U}) {
    EXPECT_EQ(read(2, seq).reach, LogReach::found) << seq;
    EXPECT_EQ(read(2, seq).frames, *three) << seq;
    EXPECT_EQ(read(1, seq).reach, LogReach::unknown) << seq;
  }
  EXPECT_EQ(read(1, 2).frames, *three);
  EXPECT_EQ(read(2, 5).frames, *frame(6, "value", 2, 2));
  EXPECT_EQ(read(2, 2).reach, LogReach::unknown);
  EXPECT_EQ(read(2, 6).reach, LogReach::found);
}

TEST_F(LogTest, TrimRemovesTheOldestSegmentsThatNobodyNeeds) {
  for (std::uint64_t upto_seq = 0; upto_seq <= 30; ++upto_seq) {
    platter_ = {};
    Log log = make_log(200, 0);
    (void)open(log);
    fill(log, 1, 30);
    ASSERT_TRUE(log.trim(Seq{upto_seq}).has_value());
    // What is above is still there, and not much more: at most the segment that it begins in.
    EXPECT_EQ(log.read_after(at(upto_seq), 1 << 20)->reach, LogReach::found) << upto_seq;
    const bool has_gone = upto_seq >= 5;
    EXPECT_EQ(log.read_after(at(has_gone ? upto_seq - 5 : upto_seq), 100)->reach,
              has_gone ? LogReach::too_old : LogReach::found);
    fill(log, 31, 33);
    Log again = make_log(200, 0);
    ASSERT_EQ(*open(again, at(upto_seq)), upto(33, upto_seq + 1));
    ASSERT_EQ(again.read_after(at(upto_seq), 1 << 20)->reach, LogReach::found);
  }
}

TEST_F(LogTest, TrimLeavesABoundedAmountForFollowers) {
  Log log = make_log(200, 1000);
  (void)open(log);
  fill(log, 1, 100);
  const auto bytes = [&] {
    std::size_t sum = 0;
    for (const auto& [name, file] : platter_.files)
      sum += segment_number(name) != 0 ? file.content.size() : 0;
    return sum;
  };
  const std::size_t before = bytes();
  ASSERT_TRUE(log.trim(Seq{2}).has_value());
  EXPECT_EQ(bytes(), before);  // less than the budget
  ASSERT_TRUE(log.trim(Seq{100}).has_value());
  EXPECT_GT(bytes(), 1000U);
  EXPECT_LT(bytes(), 1700U);
  // The budget counts what nobody must have: what somebody must is kept beside it.
  fill(log, 101, 200);
  ASSERT_TRUE(log.trim(Seq{100}).has_value());
  EXPECT_EQ(log.read_after(at(95), 100)->reach, LogReach::found);
  EXPECT_EQ(log.read_after(at(50), 100)->reach, LogReach::too_old);
}

TEST_F(LogTest, MakesRoomOfItsLastSegmentTooWhenNobodyNeedsIt) {
  Log log = make_log(100'000, 1000);
  (void)open(log);
  fill(log, 1, 100);
  const std::size_t before = platter_.size();
  ASSERT_TRUE(log.trim(Seq{99}, true).has_value());
  EXPECT_EQ(platter_.size(), before) << "somebody needs the last event";
  ASSERT_TRUE(log.trim(Seq{100}, true).has_value());
  EXPECT_LT(platter_.size(), before / 10);
  fill(log, 101, 103);
  Log again = make_log(100'000, 1000);
  EXPECT_EQ(*open(again, at(100)), upto(103, 101));
}

TEST_F(LogTest, ACrashAtAnyStepOfATrimLeavesALogWithoutAGap) {
  Log full = make_log(200, 0);
  (void)open(full);
  fill(full, 1, 30);
  const sim::Platter before = platter_;
  std::set<std::ptrdiff_t> freed;
  bool done = false;
  for (std::uint64_t step = 0; !done; ++step) {
    platter_ = before;
    platter_.fails_at_step = platter_.steps + step;
    Log log = make_log(200, 0);
    try {
      (void)open(log, at(25));
      ASSERT_TRUE(log.trim(Seq{25}).has_value());
      done = true;
    } catch (const sim::PowerLoss&) {
    }
    freed.insert(spares());
    platter_.fails_at_step = UINT64_MAX;
    platter_.crash(watch_.now + watch_.spent, random_);
    Log again = make_log(200, 0);
    ASSERT_EQ(*open(again, at(25)), upto(30, 26));
    fill(again, 31, 32);
  }
  EXPECT_GT(freed.size(), 3U);
}

TEST_F(LogTest, FreedSegmentsAreWrittenOverAgain) {
  Log log = make_log(200, 0);
  (void)open(log);
  std::size_t most_files = 0;
  for (std::uint64_t seq = 1; seq <= 200; ++seq) {
    fill(log, seq, seq);
    const std::uint64_t freed = seq - seq % 5;
    if (seq == freed) {
      ASSERT_TRUE(log.trim(Seq{seq - 2}).has_value());
    }
    most_files = std::max(most_files, platter_.files.size());
    Log again = make_log(200, 0);
    const std::uint64_t applied = freed == 0 ? 0 : freed - 2;
    ASSERT_EQ(*open(again, at(applied)), upto(seq, applied + 1));
    ASSERT_EQ(again.read_after(at(applied), 1 << 20)->frames, log.read_after(at(applied), 1 << 20)->frames);
    ASSERT_EQ(again.read_after(at(applied), 1 << 20)->reach, LogReach::found);
  }
  EXPECT_LT(most_files, 8U);
}

TEST_F(LogTest, WhatAnEarlierLifeLeftIsNeverTakenForMore) {
  // The worst that can be left: turns that would follow, of the same length, at the same place.
  std::string later;
  {
    Log log = make_log();
    ASSERT_TRUE(log.reset(at(2)).has_value());
    fill(log, 3, 6);
    later = only_file().substr(kSegmentHeaderBytes);
    platter_ = {};
  }
  Log log = make_log();
  ASSERT_TRUE(log.reset(at(1)).has_value());
  platter_.files["spare-7"].content = std::string(kSegmentHeaderBytes, '?') + later + later;
  platter_.files["spare-7"].durable = platter_.files["spare-7"].content;
  ASSERT_TRUE(log.reset(at(2)).has_value());
  fill(log, 3, 3);
  EXPECT_GT(only_file().size(), later.size());
  Log again = make_log();
  EXPECT_EQ(*open(again, at(2)), upto(3, 3));
}

TEST_F(LogTest, ALogThatBeginsAfterTheCheckpointIsReported) {
  Log log = make_log(200);
  (void)open(log);
  fill(log, 1, 20);
  platter_.files.erase(platter_.files.begin());
  Log again = make_log(200);
  EXPECT_EQ(open(again).error().code, Errc::corrupt);
}

TEST_F(LogTest, WritesOverAsManyFilesAsACheckpointFrees) {
  Log log = make_log(200, 0);
  (void)open(log);
  fill(log, 1, 40);
  ASSERT_TRUE(log.trim(Seq{40}, false).has_value());
  const auto freed = spares();
  EXPECT_GT(freed, 5);
  fill(log, 41, 60);
  EXPECT_LT(spares(), freed);
  ASSERT_TRUE(log.trim(Seq{40}, true).has_value());  // the disk is full
  EXPECT_EQ(spares(), 0);
}

TEST_F(LogTest, ReadsAfterAnyPosition) {
  Log log = make_log(300);
  (void)open(log);
  fill(log, 1, 30);
  for (std::uint64_t from = 0; from <= 30; ++from) {
    const auto read = log.read_after(at(from), 1 << 20);
    ASSERT_TRUE(read.has_value());
    ASSERT_EQ(read->reach, LogReach::found) << from;
    std::string expected;
    for (std::uint64_t seq = from + 1; seq <= 30; ++seq) expected += *frame(seq);
    ASSERT_EQ(read->frames, expected) << from;
  }
  const auto little = log.read_after(at(5), 1);
  EXPECT_EQ(little->frames, *frame(6));
}

TEST_F(LogTest, ReadsAfterAnyPositionInALogOpenedLate) {
  {
    Log log = make_log(300);
    (void)open(log);
    fill(log, 1, 30);
  }
  Log log = make_log(300);
  (void)open(log, at(29));  // the earlier segments have not been scanned
  for (std::uint64_t from = 0; from <= 30; ++from) {
    const auto read = log.read_after(at(from), 1 << 20);
    ASSERT_TRUE(read.has_value() && read->reach == LogReach::found) << from;
  }
}

TEST_F(LogTest, APositionThatIsNotInTheLogIsAnAnswer) {
  Log log = make_log();
  (void)open(log);
  fill(log, 1, 5);
  EXPECT_EQ(log.read_after(at(6), 100)->reach, LogReach::unknown);
  EXPECT_EQ(log.read_after({Epoch{9}, Seq{3}}, 100)->reach, LogReach::unknown);
  EXPECT_EQ(log.read_after({Epoch{9}, Seq{5}}, 100)->reach, LogReach::unknown);
  EXPECT_EQ(log.read_after({Epoch{1}, Seq{0}}, 100)->reach, LogReach::unknown);
}

TEST_F(LogTest, AnotherShardsLogIsRefused) {
  Log log = make_log();
  (void)open(log);
  fill(log, 1, 2);
  Log other(std::make_unique<sim::SimDisk>(platter_, watch_, random_), {ShardId{4}, kSalt, 1 << 20, 1 << 20});
  EXPECT_EQ(open(other).error().code, Errc::in_use);
}

}  // namespace
}  // namespace dkv::log_kit
