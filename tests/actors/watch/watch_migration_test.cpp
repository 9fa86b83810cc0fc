// Watches while slots move, and shards come and go.
#include <map>

#include "tests/actors/watch/watch_kit.hpp"
#include "topology/token_scope.hpp"

namespace dkv::test {
namespace {

/// Slots of the first shard have come to a second one, which began epoch 9 with them.
class WatcherOfTwoShards : public Watcher {
 protected:
  static constexpr ShardId kTaker{2};
  static constexpr const char* kCame = "9;1:3-12";

  WatcherOfTwoShards() {
    learn(two_shards());
    world_.tell(RegisterReach{false});
  }

  static std::shared_ptr<Topology> two_shards() {
    auto topology = std::make_shared<Topology>(*one_shard());
    topology->version = 9;
    topology->shards[0].epoch = Epoch{3};
    topology->shards.push_back({kTaker, "other", 1, kReplicaNode, {}, {}});
    topology->shards[1].epoch = Epoch{9};
    return topology;
  }
  void learn(std::shared_ptr<const Topology> topology) { world_.tell(TopologyChanged{std::move(topology)}); }
  /// The newest question to that shard.
  peer::ChangesRequest asked_of(ShardId shard) {
    while (world_.has_said<peer::ChangesRequest>()) {
      auto question = asked();
      questions_[question.shard] = std::move(question);
    }
    return questions_.at(shard);
  }
  void answer_for(ShardId shard, Position upto, std::string frames = {},
                  peer::PullOutcome outcome = peer::PullOutcome::ok) {
    const auto question = asked_of(shard);
    world_.tell(
        peer::ChangesReply{shard, question.process, question.request, outcome, upto, std::move(frames)});
  }
  /// Of the second shard: how it began its epoch, and a change of "a" there.
  static std::string taken(Position prev) {
    FramePacker packer;
    packer.add({EventType::epoch_start, "", kCame});
    packer.add({EventType::put, "a", "new"});
    return *packer.finish(kTaker, Epoch{9}, prev, {});
  }
  /// Of a watch of "{t}", which is in the first shard.
  static ShardPositions tagged_token() {
    return {{kTokenScopeShard, token_scope({"{t}"})}, {kShard, at(3, 10)}, {kTaker, at(10, 0)}};
  }
  /// After that token, a migration has left `tag` in `owner`.
  void migrate(const std::string& tag, ShardId owner) {
    auto topology = two_shards();
    topology->version = 10;
    topology->shards[owner.value - 1].epoch = topology->shards[owner.value - 1].gained = Epoch{10};
    topology->slots[slot_of(tag).value] = owner;
    learn(topology);
  }

  /// The migration of kCame, or the same in a later epoch. Both shards have slots.
  static std::shared_ptr<Topology> after_migration(std::uint64_t epoch = 9) {
    auto topology = two_shards();
    topology->version = epoch;
    topology->placement = 2;
    topology->slots[slot_of("a").value] = kTaker;
    ShardInfo& taker = topology->shards[1];
    taker.epoch = taker.gained = Epoch{epoch};
    taker.gained_from = kShard;
    taker.gained_upto = at(3, 12);
    return topology;
  }
  /// Returns the token that it opens with.
  ShardPositions resume(std::uint64_t watch, ShardPositions from) {
    world_.tell(OpenWatch{watch, {""}, std::move(from)});
    const auto news = world_.said<WatchNews>();
    EXPECT_EQ(news.kind, WatchNews::Kind::opened);
    return news.positions;
  }
  /// The shard is asked for its newest event, and the answer gives a gap. Returns the token after it.
  ShardPositions gap_at(ShardId shard, Position newest, WatchNews::Kind kind = WatchNews::Kind::too_old) {
    EXPECT_EQ(asked_of(shard).from, Position{});
    answer_for(shard, newest);
    const auto gap = world_.said<WatchNews>();
    EXPECT_EQ(std::tuple(gap.kind, gap.shard, gap.upto), std::tuple(kind, shard, newest));
    return gap.positions;
  }

  std::map<ShardId, peer::ChangesRequest> questions_;
};

TEST_F(WatcherOfTwoShards, ATaggedWatchAsksAnotherShardOnlyOnceThatGainsSlots) {
  open(1, "{t}");
  answer_for(kShard, at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().positions, tagged_token());
  asked_of(kShard);
  EXPECT_FALSE(questions_.contains(kTaker));

  auto topology = two_shards();
  topology->version = 10;
  topology->shards[1].epoch = topology->shards[1].gained = Epoch{10};
  topology->slots[slot_of("{t}").value] = kTaker;
  learn(topology);
  answer_for(kTaker, at(10, 900));
  EXPECT_EQ(asked_of(kTaker).from, at(10, 0));
  FramePacker packer;
  packer.add({EventType::epoch_start, "", "10;1:3-12"});
  packer.add({EventType::put, "{t}new", ""});
  const std::string gained = *packer.finish(kTaker, Epoch{10}, at(9, 800), {});
  answer_for(kTaker, at(10, 900), gained);
  EXPECT_FALSE(world_.has_said<WatchNews>());  // M12
  answer_for(kShard, at(3, 12), frame(at(3, 10), 3, {"{t}old"}));
  EXPECT_EQ(keys(1), Keys{"{t}old"});
  answer_for(kTaker, at(10, 900), gained);
  EXPECT_EQ(keys(1), Keys{"{t}new"});
}

TEST_F(WatcherOfTwoShards, AShardThatATokenOmitsIsFollowedFromItsFirstEvent) {
  world_.tell(OpenWatch{1, {""}, {{kTaker, at(9, 6)}}});
  EXPECT_EQ(asked_of(kShard).from, peer::kBeginning);
}

TEST_F(WatcherOfTwoShards, ATaggedWatchNeedsAnOmittedShardOnlyIfItsSlotMayHaveBeenThere) {
  auto topology = two_shards();
  topology->shards[0].gained = Epoch{3};
  topology->shards[1].since = 2;
  learn(topology);
  world_.tell(OpenWatch{1, {"{t}"}, {{kShard, at(3, 10)}}});
  EXPECT_EQ(world_.said<WatchNews>().positions, tagged_token());
  world_.tell(OpenWatch{2, {"{t}"}, {{kShard, at(2, 5)}}});
  EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(2, 5)}, {kTaker, {}}}));
  world_.pass(3s);
  EXPECT_EQ(world_.said<WatchNews>().shard_name, "city");
  EXPECT_EQ(world_.said<WatchNews>().shard_name, "city other");
}

TEST_F(WatcherOfTwoShards, ABoundaryIsNoPositionInAShardThatHadTheKeys) {
  world_.tell(OpenWatch{1, {""}, {{kShard, at(10, 0)}, {kTaker, at(9, 6)}}});
  answer_for(kShard, at(3, 10));
  EXPECT_EQ(asked_of(kShard).from, peer::kBeginning);
}

TEST_F(WatcherOfTwoShards, TheTokenOfAnotherTagIsAGapIfTheSlotMayHaveMoved) {
  for (const ShardId owner : {kShard, kTaker}) {
    migrate("{u}", owner);
    world_.tell(OpenWatch{owner.value, {"{u}"}, tagged_token()});
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
    gap_at(owner, at(10, 900), WatchNews::Kind::diverged);
    world_.tell(CloseWatch{owner.value});
  }
}

TEST_F(WatcherOfTwoShards, TheTokenOfTheSameTagStaysExactAfterAMigration) {
  migrate("{t}", kTaker);
  world_.tell(OpenWatch{1, {"other/{t}"}, tagged_token()});
  EXPECT_EQ(world_.said<WatchNews>().positions, tagged_token());
  answer_for(kTaker, at(10, 900));
  EXPECT_EQ(asked_of(kTaker).from, at(10, 0));
}

TEST_F(WatcherOfTwoShards, AProbeWaitsOnlyForTheShardsOfItsKeysAndReadsNoEvents) {
  world_.tell(OpenWatch{1, {""}, {}, {}, true});
  answer_for(kShard, at(3, 10));
  world_.tell(OpenWatch{2, {"{t}"}, {}, {}, true});
  answer_for(kShard, at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().watch, 2U);
  EXPECT_FALSE(world_.has_said<WatchNews>());
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
}

TEST_F(WatcherOfTwoShards, TheWatchPortHasAGapIfAShardIsRemovedBeforeItsLastEventsAreRead) {
  world_.tell(WatchSubscription{"a", true});
  answer_for(kShard, at(3, 10));
  answer_for(kTaker, at(4, 5));
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  auto changed = two_shards();
  ++changed->version;
  changed->shards.erase(changed->shards.begin());
  changed->slots.fill(kTaker);
  learn(changed);
  answer_for(kTaker, at(9, 7));
  EXPECT_TRUE(world_.said<WatchBroadcast>().events.empty());
  EXPECT_EQ(asked_of(kTaker).from, at(9, 7));
}

TEST_F(WatcherOfTwoShards, TheWatchPortRestartsInAllShardsIfAGapSkipsAMigration) {  // M17
  world_.tell(WatchSubscription{"a", true});
  answer_for(kShard, at(3, 10));
  answer_for(kTaker, at(4, 5));
  learn(after_migration());
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  for (const auto& [shard, newest] : {std::pair{kTaker, at(9, 7)}, {kShard, at(3, 20)}}) {
    answer_for(shard, newest);
    EXPECT_TRUE(world_.said<WatchBroadcast>().events.empty());
    EXPECT_EQ(asked_of(shard).from, newest);
  }
}

TEST_F(WatcherOfTwoShards, AKeysChangesAreToldInOrderWhenItHasMoved) {  // M12
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  answer_for(kShard, at(3, 12), frame(at(3, 10), 3, {"a", "a"}));
  EXPECT_EQ(keys(1), (Keys{"a", "a"}));
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  const auto news = world_.said<WatchNews>();
  ASSERT_EQ(news.events.size(), 1U);
  EXPECT_EQ(news.events[0].value, "new");
  EXPECT_EQ(news.positions, (ShardPositions{{kShard, at(3, 12)}, {kTaker, at(9, 7)}})) << "for the event's id";
}

TEST_F(WatcherOfTwoShards, ShardsThatHaveExchangedSlotsAndRestartedEmptyDoNotWaitForEachOther) {
  const auto new_log = [](ShardId shard, const char* came) {
    FramePacker packer;
    packer.add({EventType::epoch_start, "", came});
    packer.add({EventType::put, "a", "new"});
    return *packer.finish(shard, Epoch{9}, {}, {});
  };
  world_.tell(OpenWatch{1, {""}, {{kShard, {}}, {kTaker, {}}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer_for(kTaker, at(9, 2), new_log(kTaker, "5;1:3-12"));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  answer_for(kShard, at(9, 2), new_log(kShard, "7;2:5-40"));
  EXPECT_EQ(keys(1), Keys{"a"});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::progress);
  answer_for(kTaker, at(9, 2), new_log(kTaker, "5;1:3-12"));
  EXPECT_EQ(keys(1), Keys{"a"});
}

TEST_F(WatcherOfTwoShards, WaitsForAScannedShardThatItDoesNotKnowYetButNotForARemovedOne) {
  const ShardPositions from{{kShard, at(3, 10)}, {kTaker, at(4, 5)}};
  world_.tell(OpenWatch{1, {""}, from, {{ShardId{9}, at(10, 4)}}});
  EXPECT_FALSE(world_.has_said<WatchNews>());
  world_.tell(OpenWatch{2, {""}, from, {{ShardId{9}, at(8, 4)}, {kTaker, at(10, 0)}}});
  EXPECT_EQ(world_.said<WatchNews>().watch, 2U);
}

TEST_F(WatcherOfTwoShards, WhoIsNotBehindWaitsForNobody) {
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}});
  world_.tell(OpenWatch{2, {""}, {{kShard, at(3, 12)}, {kTaker, at(4, 5)}}});
  world_.said<WatchNews>();
  world_.said<WatchNews>();
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  EXPECT_EQ(keys(2), Keys{"a"});
  EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(3, 12)}, {kTaker, at(9, 7)}}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST_F(WatcherOfTwoShards, AWatchAsksAgainIfSlotsMoveWhileItOpens) {  // M17
  open(1, "");
  answer_for(kShard, at(3, 10));
  learn(after_migration(10));
  answer_for(kTaker, at(10, 6));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  answer_for(kShard, at(3, 13));
  EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(3, 13)}, {kTaker, at(10, 6)}}));
}

TEST_F(WatcherOfTwoShards, ThatIsAGapIfItHasReportedEvents) {  // M17
  open(1, "");
  answer_for(kShard, at(3, 10));
  answer_for(kShard, at(3, 11), frame(at(3, 10), 3, {"a"}));
  EXPECT_EQ(keys(1), Keys{"a"});
  learn(after_migration(10));
  answer_for(kTaker, at(10, 6));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  gap_at(kTaker, at(10, 6));
  gap_at(kShard, at(3, 13));
}

TEST_F(WatcherOfTwoShards, AWatchThatBeganWhileIsolatedReplaysNoMigrationThatItLearnsOf) {  // R32
  world_.tell(RegisterReach{true});
  open(1, "");
  answer_for(kShard, at(3, 13));
  answer_for(kTaker, at(9, 1));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  world_.tell(RegisterReach{false});
  learn(after_migration(10));
  gap_at(kTaker, at(10, 6));
}

TEST_F(WatcherOfTwoShards, AGapThatSkipsAMigrationIsOneInAllShardsAtAnyNode) {  // M17
  learn(after_migration());
  resume(1, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}});
  const auto old_question = asked_of(kShard);
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  answer(old_question, at(3, 12), frame(at(3, 10), 3, {"a", "a"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  const ShardPositions token = gap_at(kTaker, at(9, 7));
  EXPECT_EQ(token, (ShardPositions{{kShard, pending_gap(Epoch{9})}, {kTaker, at(9, 7)}}));
  EXPECT_EQ(asked_of(kTaker).from, at(9, 7)) << "it does not wait for the other shard";

  world_.tell(CloseWatch{1});
  EXPECT_EQ(resume(2, token), token);
  EXPECT_EQ(gap_at(kShard, at(3, 20)), (ShardPositions{{kShard, at(3, 20)}, {kTaker, at(9, 7)}}));
}

TEST_F(WatcherOfTwoShards, AWatchReopensAgainIfSlotsMoveBetweenTheAnswers) {  // M17
  learn(after_migration(10));
  resume(1, {{kShard, at(3, 10)}, {kTaker, pending_gap(Epoch{9})}});
  answer_for(kTaker, at(10, 6));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  gap_at(kShard, at(3, 20));
  gap_at(kTaker, at(10, 7));
}

TEST_F(WatcherOfTwoShards, AGapThatSkipsNoMigrationStaysInItsShard) {
  learn(after_migration());
  resume(1, {{kShard, at(3, 12)}, {kTaker, at(9, 2)}});
  answer_for(kTaker, at(10, 5), {}, peer::PullOutcome::too_old);
  EXPECT_FALSE(world_.has_said<WatchNews>()) << "epoch 10 may have begun with a migration";
  wait(100ms);
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(3, 12)}, {kTaker, at(9, 6)}}));
}

TEST_F(WatcherOfTwoShards, AWatchThatReopensUnderAnOldTopologyDoesNotGoBackToItsBoundary) {
  auto emptied = after_migration();
  emptied->slots.fill(kTaker);
  learn(emptied);
  resume(1, {{kShard, at(12, 30)}, {kTaker, at(4, 5)}});
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  EXPECT_TRUE(is_pending_gap(gap_at(kTaker, at(9, 6)).front().second));
}

TEST_F(WatcherOfTwoShards, AScannedWatchThatReopensGetsItsGapFirst) {
  auto emptied = after_migration();
  emptied->slots.fill(kTaker);
  learn(emptied);
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}, {{kShard, at(3, 11)}}});
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  gap_at(kTaker, at(9, 6));
}

// Its slots may have come from any shard before: what is older than the gap may still be there.
TEST_F(WatcherOfTwoShards, AGapOfAShardThatIsGoneIsOneInAllShards) {
  constexpr ShardId kThird{3};
  auto three = two_shards();
  ++three->version;
  three->shards.push_back({kThird, "third", 1, kReplicaNode, {}, {}});
  learn(three);
  resume(1, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}, {kThird, at(5, 1)}});
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  auto changed = std::make_shared<Topology>(*three);
  ++changed->version;
  changed->shards.erase(changed->shards.begin());
  changed->slots.fill(kTaker);
  learn(changed);
  gap_at(kTaker, at(9, 7));
  // Who goes on elsewhere from here is not told of the gap once more.
  EXPECT_EQ(gap_at(kThird, at(5, 9)), (ShardPositions{{kShard, at(3, 12)}, {kTaker, at(9, 7)}, {kThird, at(5, 9)}}));
}

TEST_F(WatcherOfTwoShards, AShardThatIsAddedIsFollowedFromItsFirstEvent) {
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  world_.forget();
  auto changed = two_shards();
  ++changed->version;
  constexpr ShardId kAdded{3};
  changed->shards.push_back({kAdded, "added", 1, kReplicaNode, {}, {}});
  changed->shards.back().epoch = Epoch{10};
  changed->shards.back().since = changed->version;
  learn(changed);
  const auto news = world_.said<WatchNews>();  // so that it names the shard when it comes back
  EXPECT_EQ(news.kind, WatchNews::Kind::progress);
  EXPECT_EQ(news.positions.back(), (std::pair{kAdded, Position{}}));
  EXPECT_EQ(asked_of(kAdded).from, peer::kBeginning);
  // Who was elsewhere then does not name it, and misses nothing either.
  world_.tell(OpenWatch{2, {""}, {{kShard, at(3, 10)}, {kTaker, at(9, 6)}}});
  EXPECT_EQ(world_.said<WatchNews>().positions.back(), (std::pair{kAdded, Position{}}));
}

TEST_F(WatcherOfTwoShards, GoesOnWhereItWasInAShardThatThisNodeHearsOfLater) {
  constexpr ShardId kAdded{3};
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}, {kAdded, at(10, 4)}}});
  auto changed = two_shards();
  ++changed->version;
  changed->shards.push_back({kAdded, "added", 1, kReplicaNode, {}, {}});
  changed->shards.back().epoch = Epoch{10};
  changed->shards.back().since = changed->version;
  learn(changed);
  EXPECT_EQ(asked_of(kAdded).from, at(10, 4));
}

TEST_F(WatcherOfTwoShards, ARemovedShardThatAWatchNeverSawIsAGap) {  // M16
  auto changed = two_shards();
  changed->shards.erase(changed->shards.begin());
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {{kTaker, at(4, 5)}}});
  world_.said<WatchNews>();
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  gap_at(kTaker, at(9, 7));
}

TEST_F(WatcherOfTwoShards, ATokenThatIsAheadOfASourceIsAGap) {  // M18
  constexpr ShardId kEarlierSource{3};
  auto topology = after_migration();
  topology->shards.push_back({kEarlierSource, "third", 1, kReplicaNode, {}, {}});
  topology->last_moves = {{kEarlierSource, at(2, 5), Epoch{6}}};
  learn(topology);
  std::uint64_t watch = 0;
  const auto has_gap = [&](const ShardPositions& token) { return is_pending_gap(resume(++watch, token)[1].second); };
  EXPECT_FALSE(has_gap({{kShard, at(3, 12)}, {kTaker, at(9, 6)}, {kEarlierSource, at(2, 5)}}));
  EXPECT_FALSE(has_gap({{kShard, at(3, 10)}, {kTaker, at(4, 5)}, {kEarlierSource, at(2, 4)}}));
  EXPECT_TRUE(has_gap({{kShard, at(3, 11)}, {kTaker, at(9, 6)}, {kEarlierSource, at(2, 5)}}));
  EXPECT_TRUE(has_gap({{kShard, at(3, 12)}, {kTaker, at(9, 6)}, {kEarlierSource, at(2, 4)}}));
  EXPECT_TRUE(has_gap({{kShard, at(3, 10)}, {kTaker, at(6, 5)}}));
}

TEST_F(WatcherOfTwoShards, AShardWithoutSlotsDelaysNoWatch) {
  auto changed = two_shards();
  changed->placement = 1;
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {}});
  answer_for(kShard, at(3, 10));
  const auto news = world_.said<WatchNews>();
  EXPECT_EQ(news.kind, WatchNews::Kind::opened);
  EXPECT_EQ(news.positions.back(), (std::pair{kTaker, at(10, 0)}));
  answer_for(kTaker, at(9, 7));
  EXPECT_EQ(asked_of(kTaker).from, at(9, 7)) << "its old log is not needed";
}

TEST_F(WatcherOfTwoShards, AWatchDoesNotStartInAnEpochThatMayHideAMove) {  // M12
  auto changed = two_shards();
  changed->placement = 1;
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {}});
  answer_for(kShard, at(10, 20));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  changed = std::make_shared<Topology>(*changed);
  changed->shards[0].epoch = Epoch{++changed->version};
  learn(changed);
  answer_for(kShard, at(10, 20));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
}

TEST_F(WatcherOfTwoShards, AWatchFromABoundaryGetsExactlyTheLaterEpochs) {
  auto changed = two_shards();
  changed->shards[1].gained = Epoch{9};
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 12)}, {kTaker, at(8, 0)}}});
  world_.said<WatchNews>();
  answer_for(kTaker, at(9, 4));
  EXPECT_EQ(asked_of(kTaker).from, at(8, 0));
  answer_for(kTaker, at(9, 4), taken(at(4, 2)));
  EXPECT_EQ(keys(1), Keys{"a"});
}

}  // namespace
}  // namespace dkv::test
