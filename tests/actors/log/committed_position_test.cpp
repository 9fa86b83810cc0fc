// What LogHistory concludes from the readable frames of a removed copy's log.
#include <gtest/gtest.h>

#include "actors/log/log_history.hpp"

namespace dkv {
namespace {

Position position(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }

/// One event, which is committed. `epochs` must outlive the frame.
FrameView frame_after(Position prev, std::uint64_t epoch, std::string_view epochs = {}) {
  const Event event{EventType::put, epochs.empty() ? "key" : kEpochsKey, epochs};
  return {ShardId{1}, Epoch{epoch}, prev, Seq{prev.seq.value + 1}, {event}};
}

LogSurvey survey_up_to(Position end) {
  LogSurvey survey;
  survey.begin = position(2, 9);
  survey.end = end;
  return survey;
}

class CommittedPosition : public testing::Test {
 protected:
  CommittedPosition() {
    list_.add({Epoch{3}, 77, position(2, 10)});
    history_.add(frame_after(position(2, 9), 2));
    history_.add(frame_after(position(2, 10), 3, list_.encode()));
  }

  EpochList list_;
  LogHistory history_;
};

TEST_F(CommittedPosition, IsInTheEpochOfItsEvent) {
  history_.add(frame_after(position(3, 11), 3));
  EXPECT_EQ(history_.committed(survey_up_to(position(3, 12))), position(3, 12));
  EXPECT_EQ(history_.committed(survey_up_to(position(2, 10))), position(2, 10));
  EXPECT_EQ(history_.epochs(), list_);
}

// Found by distrikv-sim --everything --seed 81000385.
TEST_F(CommittedPosition, IsInItsEpochAlsoIfTheStartOfThatIsUnreadable) {
  history_.add(frame_after(position(4, 20), 4));
  EXPECT_EQ(history_.committed(survey_up_to(position(4, 21))), position(4, 21));
  EXPECT_TRUE(history_.epochs().empty());
}

}  // namespace
}  // namespace dkv
