#include "gateway/common/folder/clock_files.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <unistd.h>

#include "gateway/common/folder/small_file.hpp"
#include "tests/gateway/server/node/swapped_parts.hpp"

namespace dkv {
namespace {

class ClockFile : public ::testing::Test {
 protected:
  ~ClockFile() override {
    for (const char* end : {"", "-own", "-none"}) {
      std::filesystem::remove(file_ + end);
      std::filesystem::remove(copy_name(file_ + end));
    }
  }
  void write(const std::string& text) const { std::ofstream(file_) << text; }

  const std::string file_ =
      std::filesystem::temp_directory_path() / ("distrikv-clock-" + std::to_string(::getpid()));
};

TEST_F(ClockFile, IsRequestedAsSoonAsANewCopyKnowsTheTime) {
  ClockFiles files;
  bool is_woken = false;
  const auto clock = files.open(file_, [&] { is_woken = true; });
  files.keep();
  clock->learn(5h, machine_time().steady);
  EXPECT_TRUE(is_woken);
  EXPECT_FALSE(clock->is_durable());
  files.keep();
  EXPECT_TRUE(clock->is_durable());
  EXPECT_TRUE(ClockFiles().open(file_, [] {})->is_durable());
}

TEST_F(ClockFile, IsSavedAtOnceForTheFirstPrimary) {
  ClockFiles files;
  files.open(file_, [&] { files.keep(); })->lead();
  EXPECT_TRUE(ClockFiles().open(file_)->is_known());
}

TEST_F(ClockFile, IsGoneOnWithByTheNextProcess) {
  const TimePoint then = machine_time().steady;
  {
    ClockFiles first;
    first.open(file_)->learn(5h, then);
    first.keep_all();
  }
  const auto clock = ClockFiles().open(file_);
  EXPECT_TRUE(clock->is_known());
  EXPECT_NEAR(std::chrono::duration<double>(clock->at(then)).count(), 5 * 3600, 0.002);
}

TEST_F(ClockFile, OfAWholeNodeIsHandedDownToItsShardsOnce) {
  const std::string own = file_ + "-own";
  const std::string none = file_ + "-none";
  write("the node's");
  ASSERT_TRUE(write_small_file(own, "its own"));
  hand_down_clock(file_, {own, none, "/no/such/folder/clock"});
  EXPECT_EQ(read_small_file(own).value(), "its own");
  EXPECT_EQ(read_small_file(none).value(), "the node's");
  EXPECT_FALSE(std::filesystem::exists(file_));
}

TEST_F(ClockFile, OfAnotherBootGoesByTheSystemClock) {
  const auto an_hour_ago = std::chrono::duration_cast<std::chrono::milliseconds>(machine_time().system - 1h);
  write("another-boot 1 " + std::to_string(an_hour_ago.count()) + " 7200000\n");
  const auto clock = ClockFiles().open(file_);
  EXPECT_FALSE(clock->is_known());
  EXPECT_GE(clock->at(machine_time().steady), 3h);
}

TEST_F(ClockFile, ThatIsDamagedOrMissingKeepsNobodyFromStarting) {
  for (const char* text : {"", "\n", "boot 1 2", "boot one two three\n"}) {
    write(text);
    EXPECT_FALSE(ClockFiles().open(file_)->is_known()) << text;
  }
  std::filesystem::remove(file_);
  EXPECT_FALSE(ClockFiles().open(file_)->is_known());
}

// A boot id may begin with digits, so that it reads as a time in another position.
TEST_F(ClockFile, WhosePartsHaveChangedPlacesIsReadFromItsCopy) {
  for (std::string steady = "1"; steady.size() <= 12; steady += '7') {
    const std::string sound =
        "42a1c0de-5b1e-4c3d-9e8f-0123456789ab " + steady + " 1799412345678 1799412345677\n";
    ASSERT_TRUE(write_protected(file_, sound));
    for (const std::string& damaged : with_swapped_parts(sound)) {
      write(damaged);
      const auto found = read_protected(file_, kClockFormat);
      ASSERT_EQ(found->state, ProtectedFile::State::damaged) << damaged;
      ASSERT_EQ(found->text, sound);
    }
  }
}

}  // namespace
}  // namespace dkv
