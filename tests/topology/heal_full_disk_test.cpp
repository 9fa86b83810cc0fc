// Healing of copies and stand-ins whose disks are full.
#include "tests/topology/healing.hpp"

namespace dkv {
namespace {

/// Only the shard s, with copies on a and b. The disk of b is full.
class HealingOfFullCopies : public Healing {
 protected:
  HealingOfFullCopies() {
    now_.shards.pop_back();
    now_.slots.fill(now_.shards[0].id);
    now_.shards[0].replicas = now_.shards[0].in_sync = {id('b')};
    for (auto& [node, facts] : nodes_) facts.low_bytes = 300;
    leave_free("b", 0);
  }

  void leave_free(const std::string& names, std::uint64_t bytes) {
    for (const char name : names) {
      nodes_.at(id(name)).free_bytes = bytes;
      nodes_.at(id(name)).is_full = bytes == 0;
    }
  }
};

TEST_F(HealingOfFullCopies, WaitsForTheDelayAndKeepsTheStandInUntilThereIsSpace) {
  age_ -= std::chrono::seconds(1);
  EXPECT_EQ(heal(), "waiting: the disk of b is full");
  age_ += std::chrono::seconds(1);
  EXPECT_EQ(heal(), "shard s gets a stand-in on c for its copy on b, because the disk of b is full");
  heal_all();
  EXPECT_EQ(heal(), "covered: ");
  EXPECT_EQ(members(0), "abC");
  leave_free("b", kDiskBytes);
  heal_all();
  EXPECT_EQ(members(0), "ab");
}

TEST_F(HealingOfFullCopies, ChoosesAPlaceThatLetsThePrimaryDropTheFullCopy) {
  set_zones("xyxxxx");
  EXPECT_EQ(heal(), "blocked: the copies with free space would all be in one zone");
  set_zones("xyxzzx");
  leave_free("d", 380);  // the copy would leave a quarter, but too little to count
  nodes_.at(id('e')).failed_stand_ins = 1;
  heal_all();
  EXPECT_EQ(members(0), "abE");
}

TEST_F(HealingOfFullCopies, AddsNoStandInUnlessThereAreNodesForAllThatWritesNeed) {
  leave_free("adef", 0);
  EXPECT_EQ(heal(),
            "blocked: writes need 2 copies with free space, and too few nodes can take one: d has too little "
            "free space, e has too little free space, f has too little free space");
  leave_free("f", kDiskBytes);
  heal_all();
  EXPECT_EQ(members(0), "abCF");
}

TEST_F(HealingOfFullCopies, KeepsTheStandInOfALowDiskThatHovers) {
  for (const std::uint64_t bytes : {290U, 310U, 290U, 590U}) {
    leave_free("a", bytes);
    heal_all();
    EXPECT_EQ(members(0), "abCD") << bytes;
  }
  leave_free("a", 600);
  heal_all();
  EXPECT_EQ(members(0), "abC");
}

TEST_F(HealingOfFullCopies, ReplacesAStandInThatHasFailedOrIsLow) {
  heal();
  kill(id('c'));
  heal_all();
  EXPECT_EQ(members(0), "abD");
  leave_free("d", 290);
  heal_all();
  EXPECT_EQ(members(0), "abE");
}

/// The copies on b and c are lost. Both shards have their only other current copy on d, whose disk is full.
class HealingOfNeededCopies : public Healing {
 protected:
  HealingOfNeededCopies() {
    now_.drained = {id('e'), id('f')};
    kill(id('c'));
    heal_all();
    kill(id('b'));
    nodes_[id('d')].free_bytes = 0;
    nodes_[id('d')].is_full = true;
  }
};

TEST_F(HealingOfNeededCopies, TheSecondCurrentCopyStaysOnAFullDisk) {
  heal_all();
  EXPECT_EQ(members(0) + " " + members(1), "abcD abcD");
}

TEST_F(HealingOfNeededCopies, AsManyStayAsMinInSyncAsksFor) {
  start(id('b'));
  now_.min_in_sync = 3;
  heal_all();
  EXPECT_EQ(members(0) + " " + members(1), "abcD abcD");
  now_.min_in_sync = 2;
  EXPECT_EQ(heal(), "shard s drops its copy on d, which is short of space");
}

TEST_F(HealingOfNeededCopies, ItStaysWhileItsNodeRestarts) {
  for (ShardInfo& shard : now_.shards) {
    shard.in_sync.clear();
    shard.new_copies.clear();
  }
  EXPECT_TRUE(plan().changes.empty());
}

TEST_F(HealingOfNeededCopies, ItGetsASuccessorAtOnceIfItHasFallenBehind) {
  for (ShardInfo& shard : now_.shards) {
    shard.in_sync.clear();
    shard.new_copies.clear();
  }
  now_.drained.clear();
  age_ = std::chrono::seconds(1);
  ASSERT_EQ(heal(), "shard s gets a stand-in on e for its copy on c, because d is short of space");
  heal();
  EXPECT_EQ(members(0), "abcDE");
  now_.shards[0].in_sync = {id('e')};
  heal();
  heal();
  EXPECT_EQ(members(0), "abcE");
}

TEST_F(HealingOfNeededCopies, ItsSuccessorMayBeOnANodeWhoseStandInHasFailed) {
  for (ShardInfo& shard : now_.shards) {
    shard.in_sync.clear();
    shard.new_copies.clear();
  }
  now_.drained = {id('f')};
  nodes_.at(id('e')).failed_stand_ins = 1;
  age_ = std::chrono::seconds(1);
  EXPECT_EQ(heal(), "shard s gets a stand-in on e for its copy on c, because d is short of space");
}

TEST_F(HealingOfNeededCopies, ItGoesOnceASpareNodeHasItsData) {
  now_.drained.clear();
  heal_all();
  for (const ShardInfo& shard : now_.shards) {
    EXPECT_FALSE(is_member(shard, id('d')));
    EXPECT_EQ(copies_in_sync(shard), 3U);
  }
}

TEST_F(HealingOfNeededCopies, TheGuardRefusesItsDeletionButNotThatOfAStaleCopy) {
  const auto is_refused = [&](char node) {
    return deletes_needed_copy(now_, {}, {0, {without_copy(now_.shards[0], id(node))}});
  };
  EXPECT_TRUE(is_refused('d'));
  EXPECT_FALSE(is_refused('b'));
  start(id('b'));
  catch_up();
  EXPECT_FALSE(is_refused('d'));
}

}  // namespace
}  // namespace dkv
