#include "topology/last_moves.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

/// The shard had the epochs 2 and 5, and lost its last slots at 5-30.
class LastMoves : public ::testing::Test {
 protected:
  static constexpr ShardId kSource{1};

  LastMoves() {
    topology_.format_9 = true;
    topology_.version = 6;
    topology_.shards.emplace_back().id = kSource;
    first_.add({Epoch{2}, 20, {}});
    second_ = after(first_, {Epoch{5}, 50, event(2, 10)});
    record_move(topology_, kSource, event(5, 30), second_.encode());
  }

  static Position event(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }
  static EpochList after(EpochList list, const NamedEpoch& next) {
    list.add(next);
    return EpochList::decode(list.encode());
  }
  bool may_delete(Position head, const EpochList& epochs) const {
    return were_writes_moved(topology_, kSource, head, head, epochs);
  }
  void add_and_remove_shards(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      ++next_.value;
      topology_.shards.emplace_back().id = next_;
      record_move(topology_, next_, event(2, 1), first_.encode());
      topology_.shards.pop_back();
    }
  }

  Topology topology_;
  EpochList first_;
  EpochList second_;
  ShardId next_ = kSource;
};

TEST_F(LastMoves, AFailoverKeepsThem) {
  EXPECT_TRUE(has_same_moves(topology_, kSource, event(5, 30), second_));
  EXPECT_TRUE(has_same_moves(topology_, kSource, event(900, 40),
                             after(second_, {Epoch{900}, 9, event(5, 30), false, Epoch{6}})));
}

TEST_F(LastMoves, AHistoryThatPartedAtTheSameEventLacksThem) {
  const EpochList other = after(second_, {Epoch{900}, 9, event(5, 30)});
  EXPECT_FALSE(has_same_moves(topology_, kSource, event(900, 40), other));
  EXPECT_FALSE(may_delete(event(900, 40), other));
  EXPECT_FALSE(may_delete(event(900, 40), {})) << "an unreadable list proves nothing";
}

TEST_F(LastMoves, AGainThatTheTopologyLacksIsNoticed) {
  const EpochList gained = after(second_, {Epoch{7}, 70, event(5, 35), false, Epoch{7}});
  EXPECT_FALSE(has_same_moves(topology_, kSource, event(7, 40), gained));
  EXPECT_FALSE(may_delete(event(7, 40), gained));
  topology_.version = 7;
  record_move(topology_, kSource, event(5, 34));
  EXPECT_TRUE(has_same_moves(topology_, kSource, event(7, 40), gained));
}

TEST_F(LastMoves, AStaleCopyGoesOnlyIfTheSourceHadItsCommittedEvents) {
  EXPECT_TRUE(may_delete(event(2, 10), first_));
  EXPECT_TRUE(were_writes_moved(topology_, kSource, event(2, 12), event(2, 10), first_));
  EXPECT_FALSE(may_delete(event(2, 11), first_));
  EXPECT_FALSE(may_delete(event(5, 20), after(first_, {Epoch{5}, 51, event(2, 10)})));
}

TEST_F(LastMoves, OnlyTheNewestKeepTheirEpochs) {
  add_and_remove_shards(kMaxLastMovesWithEpochs - 1);
  EXPECT_TRUE(may_delete(event(2, 10), first_));
  add_and_remove_shards(1);
  EXPECT_FALSE(may_delete(event(2, 10), first_));
}

TEST_F(LastMoves, RemovedShardsMakeWayFirst) {
  add_and_remove_shards(kMaxLastMoves);
  EXPECT_EQ(topology_.last_moves.size(), kMaxLastMoves);
  EXPECT_EQ(topology_.last_moves.front().shard, kSource);
}

TEST_F(LastMoves, RecentEpochsFitTheirLimit) {
  EpochList list;
  for (std::uint64_t large = UINT64_MAX - 100; large < UINT64_MAX; ++large)
    list.add({Epoch{large + 1}, large, event(large, large), false, Epoch{large}});
  EXPECT_GT(list.encode().size(), EpochList::kMaxRecentBytes);
  EXPECT_LE(list.recent().encode().size(), EpochList::kMaxRecentBytes);
  EXPECT_NE(list.recent().name_of(Epoch{UINT64_MAX}), 0U);
}

}  // namespace
}  // namespace dkv
