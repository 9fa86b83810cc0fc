#include "actors/replica/parting.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

EpochRange named(std::uint64_t epoch, std::uint64_t first, std::uint64_t last, std::uint64_t name,
                 bool is_cut = false) {
  return {Epoch{epoch}, Seq{first}, Seq{last}, name, is_cut};
}

TEST(Parting, ACopyThatIsOnlyBehindHasProof) {
  const Parting parting =
      find_parting({named(5, 1, 10, 55)}, Seq{10}, {named(5, 1, 20, 55), named(7, 21, 90, 77)});
  EXPECT_EQ(parting.common, (Position{Epoch{5}, Seq{10}}));
  EXPECT_FALSE(parting.lacks_committed);
  EXPECT_EQ(parting.proof, Proof::given);
}

TEST(Parting, AnUncommittedTailHasProofUnlessACutFollows) {
  const std::vector<EpochRange> ours{named(5, 1, 25, 55)};
  EXPECT_EQ(find_parting(ours, Seq{20}, {named(5, 1, 20, 55), named(7, 21, 90, 77)}).proof, Proof::given);
  EXPECT_EQ(find_parting(ours, Seq{20}, {named(5, 1, 20, 55), named(7, 21, 90, 77, true)}).proof,
            Proof::missing);
}

TEST(Parting, ATailThatBeganWithACutHasNoProof) {
  const std::vector<EpochRange> ours{named(5, 1, 20, 55), named(6, 21, 25, 66, true)};
  EXPECT_EQ(find_parting(ours, Seq{20}, {named(5, 1, 20, 55), named(7, 21, 90, 77)}).proof, Proof::missing);
}

TEST(Parting, EpochsWithTheSameNumberAndOtherNamesShareNothing) {
  const Parting parting = find_parting({named(5, 1, 20, 55), named(7, 21, 40, 71)}, Seq{40},
                                       {named(5, 1, 20, 55), named(7, 21, 60, 72)});
  EXPECT_EQ(parting.common, (Position{Epoch{5}, Seq{20}}));
  EXPECT_TRUE(parting.lacks_committed);
}

TEST(Parting, ACommittedEpochThatThePrimaryWouldListIsAConflict) {
  const Parting parting =
      find_parting({named(6, 30, 40, 0)}, Seq{40}, {named(5, 20, 20, 0), named(7, 21, 90, 77)});
  EXPECT_FALSE(parting.common);
  EXPECT_TRUE(parting.lacks_committed);
}

TEST(Parting, ACopyFromBeforeThePrimarysListHasNoProofButNoConflict) {
  const std::vector<EpochRange> theirs{named(300, 900, 900, 0), named(301, 901, 990, 77)};
  const Parting parting = find_parting({named(5, 1, 10, 55)}, Seq{10}, theirs);
  EXPECT_FALSE(parting.lacks_committed);
  EXPECT_EQ(parting.proof, Proof::unknown);
  EXPECT_EQ(find_parting({named(5, 1, 10, 0)}, Seq{10}, theirs).proof, Proof::unnamed);
}

TEST(Parting, EpochsWithoutNamesProveNothing) {
  EXPECT_EQ(find_parting({named(5, 1, 25, 0)}, Seq{20}, {named(5, 1, 20, 0), named(7, 21, 90, 0)}).proof,
            Proof::unnamed);
  EXPECT_TRUE(find_parting({named(5, 1, 25, 0)}, Seq{20}, {}).lacks_committed);
}

}  // namespace
}  // namespace dkv
