#include "messages/reserved/epoch_list.hpp"

#include <gtest/gtest.h>

#include "messages/reserved/kinds.hpp"

namespace dkv {
namespace {

Position event_at(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }

/// Epoch 3 has no name, and ends at 10. Epoch 5 ends at 20, and 9 began with a cut.
EpochList two_named_epochs() {
  EpochList list;
  list.add({Epoch{5}, 55, event_at(3, 10), false});
  list.add({Epoch{9}, 99, event_at(5, 20), true});
  return list;
}

TEST(EpochList, SurvivesItsEncoding) {
  EXPECT_EQ(EpochList::decode(two_named_epochs().encode()), two_named_epochs());
}

TEST(EpochList, RemembersALostMoveThroughLaterEpochs) {
  EpochList list = two_named_epochs();
  EXPECT_FALSE(list.has_other_moves_after({}));
  list.add({Epoch{11}, 111, event_at(9, 40), true, Epoch{10}, true});
  EXPECT_FALSE(list.has_other_moves_after(event_at(9, 40)));
  list.add({Epoch{12}, 122, event_at(11, 50)});
  EXPECT_EQ(EpochList::decode(list.encode()), list);
  EXPECT_TRUE(list.has_other_moves_after(event_at(9, 39)));
  EXPECT_TRUE(list.has_other_moves_after(event_at(9, 40)));
  EXPECT_FALSE(list.has_other_moves_after(event_at(11, 41)));
}

TEST(EpochList, IsEmptyIfItsBytesAreMalformed) {
  const std::string bytes = two_named_epochs().encode();
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_TRUE(EpochList::decode(bytes.substr(0, size)).empty()) << size;
  EXPECT_TRUE(EpochList::decode(bytes + 'x').empty());
}

TEST(EpochList, ExcludesWhatFollowsTheEndOfAnEpoch) {
  const EpochList list = two_named_epochs();
  EXPECT_FALSE(list.excludes(event_at(3, 10), 0));
  EXPECT_TRUE(list.excludes(event_at(3, 11), 0));
  EXPECT_FALSE(list.excludes(event_at(5, 20), 55));
  EXPECT_TRUE(list.excludes(event_at(5, 21), 55));
  EXPECT_FALSE(list.excludes(event_at(9, 1000), 99)) << "the last epoch has no end yet";
}

TEST(EpochList, ExcludesOtherEpochsButNotOlderOnes) {
  const EpochList list = two_named_epochs();
  EXPECT_TRUE(list.excludes(event_at(5, 15), 56)) << "another name";
  EXPECT_TRUE(list.excludes(event_at(7, 15), 0));
  EXPECT_TRUE(list.excludes(event_at(10, 30), 0));
  EXPECT_FALSE(list.excludes(event_at(2, 5), 0));
}

TEST(EpochList, ExtendsALogByTheEpochsThatItHasTrimmed) {
  const std::vector<EpochRange> expected{
      {Epoch{3}, Seq{10}, Seq{10}}, {Epoch{5}, Seq{11}, Seq{20}, 55}, {Epoch{9}, Seq{21}, Seq{40}, 99, true}};
  EXPECT_EQ(two_named_epochs().history_with({{Epoch{9}, Seq{30}, Seq{40}}}), expected);
}

TEST(EpochList, AddsNothingToALogThatLacksItsEpochs) {
  for (const Epoch epoch : {Epoch{2}, Epoch{12}}) {
    const std::vector<EpochRange> log{{epoch, Seq{30}, Seq{40}}};
    EXPECT_EQ(two_named_epochs().history_with(log), log);
  }
}

TEST(EpochList, RestartsAfterAnEpochThatItHasMissed) {
  EpochList list = two_named_epochs();
  list.add({Epoch{20}, 7, event_at(12, 50), false});
  EXPECT_EQ(list.name_of(Epoch{9}), 0U);
  EXPECT_EQ(list.name_of(Epoch{20}), 7U);
}

TEST(EpochList, KeepsOnlyTheNewestEpochs) {
  EpochList list;
  for (std::uint64_t epoch = 1; epoch <= EpochList::kMaxEpochs + 1; ++epoch)
    list.add({Epoch{epoch}, epoch, event_at(epoch - 1, 2 * (epoch - 1)), false});
  list = EpochList::decode(list.encode());
  EXPECT_EQ(list.name_of(Epoch{1}), 0U);
  EXPECT_EQ(list.name_of(Epoch{2}), 2U);
}

TEST(EpochList, StaysWithItsShard) {
  EXPECT_EQ(record_kind(kEpochsKey), RecordKind::epoch_list);
  EXPECT_FALSE(traits_of_key(kEpochsKey).migrates);
  EXPECT_LT(kEpochsKey, reserved_key(0));
}

}  // namespace
}  // namespace dkv
