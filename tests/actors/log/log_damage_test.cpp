// The seal, and damage in events that the store has already.
#include <gtest/gtest.h>
#include <map>

#include "actors/log/log.hpp"
#include "tests/sim/world/disk.hpp"

namespace dkv {
namespace {

class LogDamage : public testing::Test {
 protected:
  static constexpr ShardId kOurShard{3};
  using Files = std::map<std::string, std::string>;

  static Position at(std::uint64_t seq) { return seq == 0 ? Position{} : Position{Epoch{1}, Seq{seq}}; }
  static FrameBytes frame(std::uint64_t seq) {
    FramePacker packer;
    packer.add({EventType::put, "key-" + std::to_string(100 + seq), "value"});
    return packer.finish(kOurShard, Epoch{1}, at(seq - 1), Seq{0});
  }
  static std::string frames(std::uint64_t after, std::uint64_t last) {
    std::string all;
    for (std::uint64_t seq = after + 1; seq <= last; ++seq) all += *frame(seq);
    return all;
  }

  /// A segment holds four turns.
  Log make_log() {
    return {std::make_unique<sim::SimDisk>(platter_, watch_, random_), {kOurShard, ++process_, 280, 1 << 20}};
  }
  /// The frames above the checkpoint.
  static Result<std::string> open(Log& log, std::uint64_t applied = 0) {
    std::string all;
    auto opened = log.open(at(applied), [&](std::string_view bytes, const FrameView&) { all += bytes; });
    if (!opened) return opened.error();
    return all;
  }
  Result<std::string> reopen(std::uint64_t applied = 0) {
    Log log = make_log();
    return open(log, applied);
  }
  /// One process, which appends up to `last`.
  void run(std::uint64_t last, bool seals = true) {
    Log log = make_log();
    ASSERT_TRUE(open(log));
    for (std::uint64_t seq = log.head().seq.value + 1; seq <= last; ++seq)
      ASSERT_TRUE(log.append({frame(seq)}, at(seq)));
    ASSERT_TRUE(!seals || log.seal());
  }
  LogSurvey verify(std::uint64_t applied) {
    return *make_log().verify(Log::StoreReach{at(applied), at(applied)}, [](std::uint64_t) {});
  }

  Files files() const {
    Files all;
    for (const auto& [name, file] : platter_.files) all[name] = file.content;
    return all;
  }
  void restore(const Files& all) {
    platter_.files.clear();
    for (const auto& [name, bytes] : all) platter_.files[name].content = platter_.files[name].durable = bytes;
  }
  std::string& segment(std::uint64_t number) { return platter_.files.at(segment_name(number)).content; }
  /// An offset in the frame of a segment's nth turn.
  static std::size_t in_turn(std::size_t nth) {
    return kSegmentHeaderBytes + nth * (kMarkerBytes + frame(1)->size()) - 1;
  }

  /// Each file with a flipped bit in each byte, truncated at each byte, and missing.
  std::vector<std::pair<std::string, Files>> damages() const {
    std::vector<std::pair<std::string, Files>> all;
    for (const auto& [name, bytes] : files()) {
      all.emplace_back(name + " missing", files()).second.erase(name);
      for (std::size_t i = 0; i < bytes.size(); ++i) {
        char& byte = all.emplace_back(name + " flipped at " + std::to_string(i), files()).second[name][i];
        byte = static_cast<char>(byte ^ 1 << i % 8);
        all.emplace_back(name + " truncated at " + std::to_string(i), files()).second[name].resize(i);
      }
    }
    return all;
  }

  /// Every read gives the right frames or too_old, and the log takes more.
  void expect_usable(Log& log, std::uint64_t applied, std::uint64_t last) {
    for (std::uint64_t from = 0; from <= last; ++from) {
      const auto read = log.read_after(at(from), 1 << 20);
      ASSERT_TRUE(read) << read.error().message;
      if (read->reach == LogReach::too_old && from < applied) continue;
      ASSERT_EQ(read->reach, LogReach::found) << from;
      ASSERT_EQ(read->frames, frames(from, last));
    }
    ASSERT_TRUE(log.append({frame(last + 1)}, at(last + 1)));
    const auto again = reopen(applied);
    ASSERT_TRUE(again) << again.error().message;
    ASSERT_EQ(*again, frames(applied, last + 1));
  }

  sim::Platter platter_;
  sim::Stopwatch watch_;
  sim::Random random_{1};
  std::uint64_t process_ = 0;
};

TEST_F(LogDamage, AGarbledEndAfterACrashIsReportedOnce) {
  run(3, false);
  segment(1).replace(in_turn(1) + 1, 100, 100, 'x');
  for (const std::size_t warnings : {1U, 0U}) {
    Log log = make_log();
    EXPECT_EQ(*open(log), frames(0, 1));
    EXPECT_EQ(log.take_warnings().size(), warnings);
  }
}

TEST_F(LogDamage, AReadErrorThatMayPassChangesNothing) {
  run(11);
  const Files before = files();
  for (const auto& [name, bytes] : before) {
    restore(before);
    platter_.files.at(name).bad_sector = 0;
    EXPECT_EQ(reopen(11).error().code, Errc::io_error) << name;
    EXPECT_EQ(files(), before);
  }
}

TEST_F(LogDamage, ALastingReadErrorIsDamageOnlyInEventsThatTheStoreLacks) {
  run(11, false);
  platter_.on_failed_read = [](auto&&...) { return true; };
  platter_.files.at(segment_name(3)).bad_sector = in_turn(3);
  EXPECT_EQ(reopen(8).error().code, Errc::corrupt);
  EXPECT_EQ(verify(8).problems.count, 1U);
  restore(files());
  platter_.files.at(segment_name(1)).bad_sector = in_turn(2);
  segment(3).resize(8192);
  platter_.files.at(segment_name(3)).bad_sector = 5000;
  const std::string last = segment(3);
  Log log = make_log();
  EXPECT_EQ(*open(log, 8), frames(8, 11));
  expect_usable(log, 8, 11);
  EXPECT_EQ(segment(3), last);
}

TEST_F(LogDamage, ASealedLogOpensWholeOrIsCorruptAndVerifyAgrees) {
  constexpr std::uint64_t kLast = 11;
  run(kLast);
  ASSERT_EQ(platter_.files.size(), 4U);
  for (const auto& [what, damaged] : damages()) {
    for (const std::uint64_t applied : {0U, 4U, 6U, 10U, 11U}) {
      SCOPED_TRACE(what + ", checkpoint " + std::to_string(applied));
      restore(damaged);
      const LogSurvey survey = verify(applied);
      Log log = make_log();
      const auto replayed = open(log, applied);
      ASSERT_EQ(survey.problems.count == 0, replayed.has_value());
      if (replayed) {
        ASSERT_EQ(*replayed, frames(applied, kLast));
        ASSERT_NO_FATAL_FAILURE(expect_usable(log, applied, kLast));
        continue;
      }
      ASSERT_EQ(replayed.error().code, Errc::corrupt);
      ASSERT_EQ(files(), damaged) << "opening has changed the log";
      ASSERT_LT(applied, kLast) << "no event was needed";
      ASSERT_FALSE(what.starts_with(kSealFile));
      ASSERT_FALSE(what.starts_with(segment_name(1)) && applied >= 4) << "that segment was not needed";
    }
  }
}

TEST_F(LogDamage, ADamagedLastTurnIsTornOnlyWithoutASeal) {
  run(3);
  segment(1)[in_turn(3)] ^= 1;
  EXPECT_EQ(reopen().error().code, Errc::corrupt);
  platter_.files.erase(kSealFile);
  EXPECT_EQ(*reopen(), frames(0, 2));
}

TEST_F(LogDamage, TheCheckpointedFrontOfTheReplayedSegmentIsNotNeededAfterACrashEither) {
  run(7, false);
  segment(2)[in_turn(2)] ^= 1;
  EXPECT_EQ(reopen(5).error().code, Errc::corrupt);
  EXPECT_EQ(verify(6).harmless.count, 1U);
  Log log = make_log();
  EXPECT_EQ(*open(log, 6), frames(6, 7));
  EXPECT_EQ(log.take_warnings().size(), 1U);
  EXPECT_EQ(log.epochs().front().first, Seq{6});
  expect_usable(log, 6, 7);
}

TEST_F(LogDamage, AnOldSegmentsHeaderIsNotNeededWithoutASeal) {
  run(11, false);
  segment(2).clear();
  EXPECT_EQ(reopen(7).error().code, Errc::corrupt);
  Log log = make_log();
  EXPECT_EQ(*open(log, 8), frames(8, 11));
  EXPECT_EQ(platter_.files.size(), 1U);
  expect_usable(log, 8, 11);
}

TEST_F(LogDamage, TheSealRestoresAHeader) {
  run(7);
  const Files sound = files();
  segment(2).replace(0, kSegmentHeaderBytes, kSegmentHeaderBytes, '\0');
  EXPECT_EQ(verify(0).harmless.count, 1U);
  EXPECT_EQ(*reopen(), frames(0, 7));
  EXPECT_EQ(files(), sound);
}

TEST_F(LogDamage, AReadOfDamageFailsOnlyUntilTheCheckpointHasPassedIt) {
  run(11);
  Log log = make_log();
  ASSERT_TRUE(open(log));
  segment(2)[in_turn(2)] ^= 1;
  log.note_checkpoint(Seq{5});
  EXPECT_EQ(log.read_after(at(0), 1 << 20).error().code, Errc::corrupt);
  log.note_checkpoint(Seq{6});
  EXPECT_EQ(log.read_after(at(0), 1 << 20)->reach, LogReach::too_old);
  EXPECT_EQ(log.read_after(at(5), 1 << 20)->reach, LogReach::too_old);
  EXPECT_EQ(log.read_after(at(6), 1 << 20)->frames, frames(6, 11));
  EXPECT_EQ(log.take_warnings().size(), 1U);
}

TEST_F(LogDamage, AfterAnAppendTheSealIsOnlyALowerBound) {
  run(1);
  run(3, false);
  const Files crashed = files();
  segment(1).resize(in_turn(3));
  EXPECT_EQ(*reopen(), frames(0, 2)) << "a torn turn";
  restore(crashed);
  segment(1).resize(in_turn(1));
  EXPECT_EQ(reopen().error().code, Errc::corrupt);
  EXPECT_EQ(reopen(1).error().code, Errc::corrupt) << "events after the seal may be lost";
}

TEST_F(LogDamage, ASealThatAnOlderReleaseHasLeftStopsNothing) {
  run(7);
  const Files sealed = files();
  const std::vector<std::function<Result<void>(Log&)>> changes = {
      [](Log& log) { return log.append({frame(8)}, at(8)); }, [](Log& log) { return log.cut(at(2)); },
      [](Log& log) { return log.cut(at(6)); }, [](Log& log) { return log.reset(at(0)); }};
  for (const auto& change : changes) {
    restore(sealed);
    platter_.files.erase(kSealFile);
    Log older = make_log();
    ASSERT_TRUE(open(older) && change(older));
    platter_.files[kSealFile].content = sealed.at(kSealFile);
    EXPECT_EQ(verify(0).problems.count + verify(0).harmless.count, 0U);
    EXPECT_EQ(*reopen(), frames(0, older.head().seq.value));
  }
  platter_.files.clear();
  run(2, false);
  platter_.files[kSealFile].content = sealed.at(kSealFile);
  EXPECT_EQ(*reopen(), frames(0, 2)) << "the seal of another log";
}

TEST_F(LogDamage, AMissingSegmentDoesNotUndoACut) {
  run(3);
  Log log = make_log();
  ASSERT_TRUE(open(log) && log.cut(at(2)) && log.seal());
  platter_.files.erase(segment_name(2));
  EXPECT_EQ(reopen().error().code, Errc::corrupt);
  EXPECT_EQ(*reopen(2), "");
  EXPECT_EQ(*reopen(2), "");
}

TEST_F(LogDamage, AFullDiskLeavesNoPartialSealAndOverwritesAnOldOne) {
  run(2, false);
  Log log = make_log();
  ASSERT_TRUE(open(log));
  platter_.capacity = platter_.size() + 10;
  EXPECT_EQ(log.seal().error().code, Errc::disk_full);
  EXPECT_FALSE(platter_.files.contains(kSealFile));
  platter_.capacity = SIZE_MAX;
  ASSERT_TRUE(log.seal() && log.append({frame(3)}, at(3)));
  platter_.capacity = platter_.size();
  ASSERT_TRUE(log.seal());
  EXPECT_TRUE(verify(0).is_sealed);
}

TEST_F(LogDamage, ACrashAtAnyStepOfDroppingTheLogLosesNothing) {
  run(7);
  segment(2).clear();
  const Files damaged = files();
  for (std::uint64_t step = 0, crashes = 0; step == crashes; ++step) {
    restore(damaged);
    platter_.fails_at_step = platter_.steps + step;
    try {
      ASSERT_TRUE(reopen(7));
    } catch (const sim::PowerLoss&) {
      ++crashes;
    }
    platter_.fails_at_step = UINT64_MAX;
    watch_.now += 1s;
    platter_.crash(watch_.now, random_);
    Log log = make_log();
    ASSERT_TRUE(open(log, 7)) << step;
    expect_usable(log, 7, 7);
  }
}

}  // namespace
}  // namespace dkv
