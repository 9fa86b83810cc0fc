#include "topology/change.hpp"

#include <gtest/gtest.h>

#include "tests/actors/conversation.hpp"
#include "topology/cut.hpp"

namespace dkv {
namespace {

using test::kPrimaryNode;
using test::kReplicaNode;
using test::kShard;

class Change : public testing::Test {
 protected:
  Change() : first_(*test::one_shard()) {
    first_.version = 7;
    first_.id = 1;
    first_.name = "c";
    first_.change = 70;
    first_.keepers = {{kPrimaryNode, 11, 1}};
    first_.shards[0].change = 60;
    first_.shards[0].epoch = Epoch{5};
  }
  TopologyChange change() const { return {80, {{60, first_.shards[0], false}}}; }
  Result<Topology> made(const TopologyChange& change) const {
    Topology next = successor_of(first_, 71);
    if (auto done = make_change(next, change); !done) return done.error();
    return next;
  }
  Topology first_;
};

TEST_F(Change, MakesTheNextVersionAndKeepsTheEpochUnlessThePrimaryBeginsOne) {
  TopologyChange admission = change();
  admission.shards[0].next.in_sync = {kReplicaNode};
  const auto next = made(admission);
  ASSERT_TRUE(next);
  EXPECT_EQ(next->version, 8U);
  EXPECT_EQ(next->change, 71U);
  EXPECT_EQ(next->shards[0].change, 80U);
  EXPECT_EQ(next->shards[0].epoch, Epoch{5});
  EXPECT_EQ(next->shards[0].in_sync, std::vector<NodeId>{kReplicaNode});
}

TEST_F(Change, ACutIsRememberedThroughLaterEpochs) {
  TopologyChange start = change();
  start.shards[0].begins_epoch = true;
  EXPECT_FALSE(may_hold_lost_writes(*made(start), kShard, Epoch{5}));
  start.shards[0].cuts_history = true;
  first_ = *made(start);
  first_ = *made({90, {{80, first_.shards[0], true}}});
  ASSERT_EQ(first_.shards[0].epoch, Epoch{9});
  first_.last_shard = ShardId{99};
  for (const ShardId shard : {kShard, ShardId{99}}) {  // the second has been removed
    EXPECT_TRUE(may_hold_lost_writes(first_, shard, Epoch{5}));
    EXPECT_FALSE(may_hold_lost_writes(first_, shard, Epoch{8}));
  }
  EXPECT_TRUE(may_hold_lost_writes(first_, kShard, Epoch{10})) << "the register has forgotten that epoch";
}

TEST_F(Change, VersionsThatARestartSkipsAfterAnImportAreNoCut) {
  const Epoch imported{kFirstRaisedVersion};
  first_.format_8 = true;
  first_.shards[0].epoch = Epoch{imported.value + 999};
  EXPECT_TRUE(may_hold_lost_writes(first_, kShard, imported));
  first_.format_9 = true;
  EXPECT_FALSE(may_hold_lost_writes(first_, kShard, imported));
}

TEST_F(Change, RaisingTheFormatDistrustsEarlierEpochs) {
  const Topology next = in_newest_format(first_);
  EXPECT_TRUE(may_hold_lost_writes(next, kShard, Epoch{4}));
  EXPECT_FALSE(may_hold_lost_writes(next, kShard, Epoch{5}));
}

TEST_F(Change, RaisingTheFormatKeepsTheVerdictOfErasIfAllFoldersAreRegistered) {
  first_.version = 510;
  first_.shards[0].epoch = Epoch{505};
  first_.shards[0].folders = {{kPrimaryNode, 1}, {kReplicaNode, 2}};
  const Topology next = in_newest_format(first_);
  EXPECT_TRUE(may_hold_lost_writes(next, kShard, Epoch{499}));
  EXPECT_FALSE(may_hold_lost_writes(next, kShard, Epoch{500}));
}

TEST_F(Change, AStartOfThePrimaryIsAnEpoch) {
  TopologyChange start = change();
  start.shards[0].begins_epoch = true;
  EXPECT_EQ(made(start)->shards[0].epoch, Epoch{8});
}

TEST_F(Change, AnotherPrimaryIsAnEpochWithoutBeingAsked) {
  TopologyChange takeover = change();
  takeover.shards[0].next.primary = kReplicaNode;
  takeover.shards[0].next.replicas = {kPrimaryNode};
  takeover.shards[0].next.epoch = Epoch{99};  // not its to say
  EXPECT_EQ(made(takeover)->shards[0].epoch, Epoch{8});
}

TEST_F(Change, FitsOnlyTheStateThatItWasMadeFrom) {
  EXPECT_EQ(fit_of(first_, change()), Fit::fits);
  EXPECT_EQ(fit_of(*made(change()), change()), Fit::made);
  TopologyChange later = change();
  later.id = 81;
  EXPECT_EQ(fit_of(*made(change()), later), Fit::overtaken);
  // The same members again are not the same state.
  EXPECT_EQ(made(change())->shards[0].in_sync, first_.shards[0].in_sync);
}

TEST_F(Change, OfTheLayoutGivesANodeAndASeat) {
  first_ = in_newest_format(first_);
  TopologyChange change{80, {}, 0, LayoutEdit{0, first_.nodes, {{kPrimaryNode, kReplicaNode, 12}}}};
  const NodeInfo added{NodeId{1025}, "pune", "h:1", "h:2", "h:3", "h:4", "h:5"};
  change.layout->nodes.push_back(added);
  EXPECT_EQ(fit_of(first_, change), Fit::fits);
  const auto next = made(change);
  ASSERT_TRUE(next);
  EXPECT_EQ(next->nodes.back(), added);
  EXPECT_EQ(next->layout, 80U);
  EXPECT_EQ(next->keepers, (std::vector<Keeper>{{kReplicaNode, 12, 8}}));
  EXPECT_EQ(next->shards, first_.shards);
  EXPECT_EQ(fit_of(*next, change), Fit::made);
  change.id = 81;
  EXPECT_EQ(fit_of(*next, change), Fit::overtaken);
}

class MovingSlotsChange : public Change {
 protected:
  MovingSlotsChange() {
    first_.shards.push_back({kOther, "other", 1, kReplicaNode, {}, {}});
    first_.shards[1].change = 61;
  }
  /// Some slots are to go to the other shard.
  static std::shared_ptr<PlacementEdit> some_to_other() {
    auto edit = std::make_shared<PlacementEdit>();
    edit->goal.fill(kShard);
    edit->goal[5] = edit->goal[6] = kOther;
    return edit;
  }
  static TopologyChange with(std::shared_ptr<const PlacementEdit> edit, std::uint64_t id = 80) {
    TopologyChange change{id, {}};
    change.placement = std::move(edit);
    return change;
  }
  /// What the other shard's primary asks for when it has them.
  TopologyChange owning(std::uint64_t id = 90) const {
    TopologyChange change{id, {{60, first_.shards[0], false}, {61, first_.shards[1], true}}};
    change.owners = OwnerEdit{first_.placement, kShard, kOther};
    return change;
  }
  static constexpr ShardId kOther{2};
};

TEST_F(MovingSlotsChange, SlotsGoWhereTheyAreToBeAndBeginAnEpochThere) {
  first_ = *made(with(some_to_other()));
  EXPECT_EQ(first_.slots[5], kShard);
  ASSERT_EQ(fit_of(first_, owning()), Fit::fits);
  const auto next = made(owning());
  ASSERT_TRUE(next) << next.error().message;
  EXPECT_EQ(next->slots, next->goal);
  EXPECT_EQ(next->shards[1].epoch, Epoch{next->version});
  EXPECT_EQ(next->shards[1].gained, next->shards[1].epoch);
  EXPECT_EQ(next->shards[0].epoch, first_.shards[0].epoch);
  EXPECT_EQ(fit_of(*next, owning()), Fit::made);
}

TEST_F(MovingSlotsChange, SlotsChangeTheirOwnerOnlyInTheStateThatTheyWereHeldIn) {  // M1
  first_ = *made(with(some_to_other()));
  const TopologyChange late = owning();
  first_.shards[0].change = 62;
  EXPECT_EQ(fit_of(first_, late), Fit::overtaken);
  first_.shards[0].change = 60;
  auto stays = std::make_shared<PlacementEdit>();
  stays->expected = 80;
  stays->goal = first_.slots;
  EXPECT_EQ(fit_of(*made(with(stays, 81)), late), Fit::overtaken);
}

TEST_F(MovingSlotsChange, AShardIsAddedEmptiedAndRemovedAndItsIdIsNotUsedAgain) {
  ShardInfo third = first_.shards[1];
  third.id = ShardId{3};
  third.name = "third";
  auto edit = some_to_other();
  edit->added = {third};
  edit->weights = {{kOther, 0}};
  first_ = *made(with(edit));
  EXPECT_EQ(first_.shards[2].name, "third");
  EXPECT_EQ(first_.shards[1].weight, 0U);
  edit = some_to_other();
  edit->expected = 80;
  edit->removed = {third.id};
  first_ = *made(with(edit, 81));
  EXPECT_EQ(first_.shards.size(), 2U);
  edit = some_to_other();
  edit->added = {third};
  EXPECT_FALSE(made(with(edit, 82)));
  edit = some_to_other();
  edit->removed = {kShard};
  EXPECT_FALSE(made(with(edit, 82))) << "it has slots";
}

TEST_F(MovingSlotsChange, SlotsGoToNoOtherKindOfStore) {
  first_.shards[1].store = StoreKind::memory;
  EXPECT_FALSE(made(with(some_to_other())));
}

TEST_F(Change, DoesNotTakeANodeAwayThatHasACopyOrASeat) {
  const TopologyChange change{80, {}, 0, LayoutEdit{0, {first_.nodes[0]}, {}}};
  EXPECT_FALSE(made(change));
}

TEST_F(Change, ThatBreaksARuleIsRefusedAndChangesNothing) {
  Topology next = successor_of(first_, 71);
  const Topology before = next;
  std::vector<TopologyChange> bad(6, change());
  bad[0].id = 0;
  bad[1].shards.clear();
  bad[2].shards[0].next.id = ShardId{9};
  bad[3].shards[0].next.name = "other";
  bad[4].shards[0].next.in_sync = {kPrimaryNode};
  bad[5].shards[0].next.primary = NodeId{9};
  for (const TopologyChange& one : bad) {
    const auto done = make_change(next, one);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, Errc::bad_request);
    EXPECT_EQ(next, before);
  }
}

}  // namespace
}  // namespace dkv
