#include "actors/member/copy_survey.hpp"

#include <gtest/gtest.h>

namespace dkv::test {
namespace {

using Epochs = std::vector<EpochRange>;

EpochRange range(std::uint64_t epoch, std::uint64_t first, std::uint64_t last) {
  return {Epoch{epoch}, Seq{first}, Seq{last}};
}

const Epochs kOwn{range(0, 0, 0), range(1, 1, 5), range(3, 6, 9)};

TEST(HasUpTo, AllOfAHistoryThatEndsWithinIt) {
  EXPECT_TRUE(has_up_to(Seq{9}, kOwn, {}));
  EXPECT_TRUE(has_up_to(Seq{9}, kOwn, {range(0, 0, 0)}));
  EXPECT_TRUE(has_up_to(Seq{5}, kOwn, {range(0, 0, 0), range(1, 1, 5)}));
  EXPECT_TRUE(has_up_to(Seq{9}, kOwn, kOwn));
}

TEST(HasUpTo, WhereTheOtherWentOnElsewhere) {
  const Epochs other{range(0, 0, 0), range(1, 1, 7)};
  EXPECT_TRUE(has_up_to(Seq{5}, kOwn, other));
  EXPECT_FALSE(has_up_to(Seq{6}, kOwn, other));
  EXPECT_FALSE(has_up_to(Seq{1}, {range(0, 0, 0)}, kOwn));
}

TEST(HasUpTo, AllOfOneThatEndsBeforeWhatIsStillKnown) {
  const Epochs trimmed{range(3, 7, 9)};
  EXPECT_TRUE(has_up_to(Seq{5}, trimmed, {range(0, 0, 0), range(1, 1, 5)}));
  EXPECT_FALSE(has_up_to(Seq{8}, trimmed, {range(0, 0, 0), range(1, 1, 8)}));
}

class Survey : public testing::Test {
 protected:
  Survey() { survey_.take_own(kOwn); }
  void says(std::uint32_t node, Epochs epochs, peer::CopyPart part = peer::CopyPart::follows) {
    survey_.take(NodeId{node}, {ShardId{1}, 7, 1, part, Seq{7}, std::move(epochs)});
  }
  bool allows(Standing standing, bool passes_over_silent = false) const {
    return survey_.allows({NodeId{2}, NodeId{3}}, standing, Epoch{4}, passes_over_silent);
  }
  CopySurvey survey_{1, TimePoint{}};
};

TEST_F(Survey, WaitsForAllUnlessTheSilentArePassedOver) {
  says(2, {range(1, 1, 5)});
  EXPECT_FALSE(allows(Standing::reaching));
  EXPECT_TRUE(allows(Standing::reaching, true));
  says(3, kOwn);
  EXPECT_TRUE(allows(Standing::reaching));
  EXPECT_TRUE(allows(Standing::unnamed));
}

TEST_F(Survey, AllowsNobodyBesideALeaderOrALongerCopy) {
  says(2, {}, peer::CopyPart::leads);
  EXPECT_FALSE(allows(Standing::reaching, true));
  says(2, {range(3, 6, 10)});
  EXPECT_FALSE(allows(Standing::reaching, true));
  says(2, {}, peer::CopyPart::opening);
  EXPECT_FALSE(allows(Standing::reaching, true));
}

TEST_F(Survey, OfACopyThatTheRegisterDoesNotNameAsksForAllThatOthersHave) {
  says(2, {range(1, 1, 5), range(2, 6, 7)});  // older, with committed events that are not here
  says(3, kOwn);
  EXPECT_TRUE(allows(Standing::reaching));
  EXPECT_FALSE(allows(Standing::named));
  EXPECT_FALSE(allows(Standing::unnamed));
}

/// It was made primary, and ended before it began its epoch. The one before has more, which was never
/// committed.
TEST_F(Survey, OfACopyThatHasNotBegunItsEpochAsksForWhatIsCommitted) {
  says(2, {range(1, 1, 5), range(3, 6, 12)});
  says(3, kOwn);
  EXPECT_FALSE(allows(Standing::unnamed));
  EXPECT_TRUE(allows(Standing::named));
  says(2, {range(1, 1, 5), range(3, 6, 12), range(4, 13, 13)});  // it has begun
  EXPECT_FALSE(allows(Standing::named));
}

TEST_F(Survey, IsSurpassedOnceAllHaveToldAndOneHasAllOfItAndMore) {
  const std::vector<NodeId> others = {NodeId{2}, NodeId{3}};
  Epochs longer = kOwn;
  longer.back().last = Seq{longer.back().last.value + 1};
  says(2, longer);
  EXPECT_FALSE(survey_.is_surpassed(others, {NodeId{1}})) << "one has not told";
  says(3, {});
  EXPECT_TRUE(survey_.is_surpassed(others, {NodeId{1}}));
  EXPECT_FALSE(survey_.is_surpassed(others, {NodeId{1}, NodeId{2}})) << "that one can lead itself";
  says(3, {range(3, 7, 7)}, peer::CopyPart::partial);
  EXPECT_TRUE(survey_.is_surpassed(others, {NodeId{1}})) << "an unfinished snapshot is not awaited";
  says(3, {}, peer::CopyPart::partial);
  EXPECT_FALSE(survey_.is_surpassed(others, {NodeId{1}})) << "an unreadable copy is";
  says(3, kOwn, peer::CopyPart::leads);
  EXPECT_FALSE(survey_.is_surpassed(others, {NodeId{1}}));
  says(3, kOwn);
  says(2, {range(1, 1, 5), range(4, 6, 30)});
  EXPECT_FALSE(survey_.is_surpassed(others, {NodeId{1}})) << "it lacks what is here";
}

TEST_F(Survey, IgnoresAnswersToAnotherQuestion) {
  survey_.take(NodeId{2}, {ShardId{1}, 7, 2, peer::CopyPart::follows, {}, kOwn});
  EXPECT_FALSE(allows(Standing::reaching));
}

}  // namespace
}  // namespace dkv::test
