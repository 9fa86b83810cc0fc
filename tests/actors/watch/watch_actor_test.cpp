// Watches of one shard.
#include "actors/watch/watch_actor.hpp"

#include <map>

#include "actors/runtime/transfer_notice.hpp"
#include "messages/limits.hpp"
#include "tests/actors/watch/watch_kit.hpp"
#include "topology/token_mark.hpp"

namespace dkv::test {
namespace {

TEST_F(Watcher, AsksNobodyAnythingWhileNobodyWatches) {
  world_.pass(60s);
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  begin(1, "a", at(3, 10));
  world_.tell(CloseWatch{1});
  world_.pass(60s);
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  EXPECT_EQ(actor_.wake_at(), kNever);
}

TEST_F(Watcher, ProgressNamesAShardThatDoesNotAnswer) {
  world_.tell(RegisterReach{false});
  const auto question = begin(1, "a", at(3, 10));
  world_.pass(3s);
  const auto stalled = world_.said<WatchNews>();
  EXPECT_EQ(stalled.shard, kShard);
  EXPECT_EQ(stalled.shard_name, "city");
  answer(question, at(3, 10));
  world_.pass(1s);
  EXPECT_EQ(world_.said<WatchNews>().shard, ShardId{});
  world_.tell(RegisterReach{true});
  world_.pass(1s);
  EXPECT_EQ(world_.said<WatchNews>().shard_name, "(keepers)");
  world_.pass(1s);
  EXPECT_EQ(world_.said<WatchNews>().shard_name, "(keepers) city");
}

TEST_F(Watcher, AShardWhoseAnswerIsArrivingIsNotUnreachable) {
  world_.tell(RegisterReach{false});
  begin(1, "a", at(3, 10));
  const Envelope notice = transfer_notice(kPrimaryNode, {});
  for (int i = 0; i < 10; ++i) {
    world_.tell(std::get<peer::PullReply>(notice.message), notice.from);
    world_.pass(1s);
    EXPECT_EQ(world_.said<WatchNews>().shard_name, "");
  }
  world_.pass(3s);
  EXPECT_EQ(world_.said<WatchNews>().shard_name, "city");
}

TEST_F(Watcher, TellsWhatBeginsWithThePrefixInOrderFromNowOn) {
  const auto question = begin(1, "a", at(3, 10));
  EXPECT_EQ(world_.last_to(), (Address{kPrimaryNode, Role::member, kShard}));
  EXPECT_EQ(question.from, at(3, 10));
  answer(question, at(3, 14), frame(at(3, 10), 3, {"a1", "b", "a2"}) + frame(at(3, 13), 3, {"a1"}));
  const auto news = world_.said<WatchNews>();
  ASSERT_EQ(news.events.size(), 3U);
  EXPECT_EQ(news.events[0].key, "a1");
  EXPECT_EQ(news.events[0].value, "v:a1");
  EXPECT_EQ(news.events[0].position, at(3, 11));
  EXPECT_EQ(news.events[1].position, at(3, 13));
  EXPECT_EQ(news.events[2].position, at(3, 14));
  EXPECT_EQ(news.upto, at(3, 14));
  EXPECT_EQ(asked().from, at(3, 14));
}

TEST_F(Watcher, SaysThatAWatchIsOpenWhenItHasBegunInEveryShard) {
  open(1, "");
  EXPECT_FALSE(world_.has_said<WatchNews>());
  answer(asked(), at(3, 10));
  const auto news = world_.said<WatchNews>();
  EXPECT_EQ(news.kind, WatchNews::Kind::opened);
  EXPECT_EQ(news.positions, (ShardPositions{{kShard, at(3, 10)}}));
}

TEST_F(Watcher, WhoComesWhileItIsAskedWhereTheHistoryIsWaitsForTheNextAnswer) {
  open(1, "");
  const auto first = asked();
  open(2, "");
  answer(first, at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().watch, 1U);
  EXPECT_FALSE(world_.has_said<WatchNews>());
  world_.forget();
  wait(5s);  // its question was lost with the others
  for (auto question = asked();; question = asked()) {
    if (question.from != Position{}) continue;
    answer(question, at(3, 12));
    break;
  }
  EXPECT_EQ(world_.said<WatchNews>().watch, 2U);
}

TEST_F(Watcher, OverlappingPrefixesGiveEachEventOnce) {
  world_.tell(OpenWatch{1, {"a", "ab", "c"}, {{kShard, at(3, 10)}}});
  world_.said<WatchNews>();
  answer(asked(), at(3, 14), frame(at(3, 10), 3, {"ab1", "b", "c", "a"}));
  EXPECT_EQ(keys(1), (Keys{"ab1", "c", "a"}));
}

TEST_F(Watcher, APutHasTheTimeLeftOnTheShardsClockAndADeleteItsCause) {
  FramePacker packer;
  packer.add({EventType::put, "later", "", 5'300});
  packer.add({EventType::put, "over", "", 4'000});
  packer.add({EventType::put, "permanent", ""});
  packer.add({EventType::remove, "over", "", kExpired});
  packer.add({EventType::remove, "later", ""});
  const auto question = begin(1, "", at(3, 10));
  world_.tell(peer::ChangesReply{kShard, kProcess, question.request, peer::PullOutcome::ok, at(3, 15),
                                 *packer.finish(kShard, Epoch{3}, at(3, 10), {}), 5'000});
  const auto news = world_.said<WatchNews>();
  std::vector<std::pair<std::uint64_t, bool>> seen;
  for (const WatchedEvent& event : news.events) seen.emplace_back(event.ttl_ms, event.expired);
  EXPECT_EQ(seen, (decltype(seen){{300, false}, {1, false}, {0, false}, {0, true}, {0, false}}));
}

TEST_F(Watcher, OpensOnlyOnceItHasPassedWhatWasScanned) {
  world_.tell(OpenWatch{1, {"a"}, {{kShard, at(3, 10)}}, {{kShard, at(3, 11)}, {kShard, at(4, 13)}}});
  answer(asked(), at(4, 12), frame(at(3, 10), 3, {"a"}) + frame(at(3, 11), 4, {""}));
  EXPECT_EQ(keys(1), Keys{"a"});
  EXPECT_FALSE(world_.has_said<WatchNews>());
  answer(asked(), at(4, 13), frame(at(4, 12), 4, {"other"}));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
}

TEST_F(Watcher, AScannedWriteThatAPromotionDiscardedIsAGap) {
  world_.tell(OpenWatch{1, {"a"}, {{kShard, at(3, 10)}}, {{kShard, at(3, 12)}}});
  answer(asked(), at(4, 13), frame(at(3, 10), 3, {"b"}) + frame(at(3, 11), 4, {"", "b"}));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::diverged);
}

TEST_F(Watcher, GoesOnWithinAFrame) {
  open(1, "", at(3, 12));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer(asked(), at(3, 14), frame(at(3, 10), 3, {"a", "b", "c", "d"}));
  EXPECT_EQ(keys(1), (Keys{"c", "d"}));
}

TEST_F(Watcher, AnEpochThatBeginsIsPassedOver) {
  const auto question = begin(1, "", at(3, 10));
  answer(question, at(4, 12), frame(at(3, 10), 4, {"", "a"}));
  EXPECT_EQ(keys(1), Keys{"a"});
  EXPECT_EQ(asked().from, at(4, 12));
}

TEST_F(Watcher, AFrameThatDoesNotFollowIsNotTold) {
  const auto question = begin(1, "", at(3, 10));
  answer(question, at(3, 13), frame(at(3, 12), 3, {"a"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());  // not at once
  world_.pass(1s);
  EXPECT_EQ(asked().from, at(3, 10));
}

TEST_F(Watcher, AnotherHistorysFrameIsNotTold) {
  const auto question = begin(1, "", at(3, 10));
  answer(question, at(4, 12), frame(at(2, 10), 4, {"a", "b"}));
  answer(question, at(4, 12), frame(at(3, 9), 4, {"a", "b"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST_F(Watcher, AsksAgainWhatIsNotAnsweredAndTakesOneAnswer) {
  const auto first = begin(1, "", at(3, 10));
  wait(3s);
  const auto second = asked();
  EXPECT_EQ(second.from, first.from);
  EXPECT_EQ(second.request, first.request);  // so that an answer counts though it took long
  answer(first, at(3, 11), frame(at(3, 10), 3, {"a"}));
  EXPECT_EQ(keys(1), Keys{"a"});
  answer(second, at(3, 11), frame(at(3, 10), 3, {"a"}));  // to the question that was asked again
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST_F(Watcher, AnAnswerToAnEarlierProcessIsNoAnswer) {
  auto question = begin(1, "", at(3, 10));
  --question.process;
  answer(question, at(3, 11), frame(at(3, 10), 3, {"a"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST_F(Watcher, AsksTheNewPrimaryAtOnce) {
  begin(1, "", at(3, 10));
  auto changed = std::make_shared<Topology>(*one_shard());
  changed->version = 9;
  changed->shards[0].primary = kReplicaNode;
  changed->shards[0].replicas = {kPrimaryNode};
  changed->shards[0].epoch = Epoch{9};
  world_.tell(TopologyChanged{changed});
  EXPECT_EQ(asked().from, at(3, 10));
  EXPECT_EQ(world_.last_to(), (Address{kReplicaNode, Role::member, kShard}));
}

TEST_F(Watcher, WhoIsRefusedAsksAgainSoon) {
  const auto question = begin(1, "", at(3, 10));
  answer(question, {}, {}, peer::PullOutcome::refused);
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  world_.pass(100ms);
  EXPECT_EQ(asked().from, at(3, 10));
}

TEST_F(Watcher, WhoComesFromAnotherClusterIsToldSo) {
  open(1, "", at(99, 5));
  world_.forget();
  const auto in_epoch_4 = watched_shard();
  in_epoch_4->shards[0].epoch = Epoch{4};
  // Without an epoch the register is still looking for what all its keepers have lost.
  for (const auto& [isolated, topology] :
       {std::pair(true, TopologyPtr(in_epoch_4)), {false, watched_shard()}, {false, in_epoch_4}}) {
    world_.tell(TopologyChanged{topology});
    world_.tell(RegisterReach{isolated});
    for (int i = 0; i < 300; ++i) {
      world_.pass(50ms);
      if (!world_.has_said<peer::ChangesRequest>()) continue;
      const auto question = asked();
      if (question.from == Position{}) {
        EXPECT_FALSE(isolated);
        EXPECT_EQ(topology, in_epoch_4);
        answer(question, at(3, 10));
        break;
      }
      answer(question, {}, {}, peer::PullOutcome::refused);
    }
  }
  auto news = world_.said<WatchNews>();
  while (news.kind == WatchNews::Kind::progress) news = world_.said<WatchNews>();
  EXPECT_EQ(news.kind, WatchNews::Kind::diverged);
  EXPECT_EQ(news.upto, at(3, 10));
  EXPECT_EQ(asked().from, at(3, 10));
}

TEST_F(Watcher, TellsAGapAndGoesOnBehindIt) {
  for (const auto& [outcome, kind] : {std::pair{peer::PullOutcome::too_old, WatchNews::Kind::too_old},
                                      {peer::PullOutcome::diverged, WatchNews::Kind::diverged}}) {
    const std::uint64_t watch = kind == WatchNews::Kind::too_old ? 1 : 2;
    open(watch, "nothing", at(3, 2));
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
    answer(asked(), at(4, 99), {}, outcome);
    const auto news = world_.said<WatchNews>();
    EXPECT_EQ(news.watch, watch);
    EXPECT_EQ(news.kind, kind);
    EXPECT_EQ(news.upto, at(4, 99));
    world_.tell(CloseWatch{watch});
    world_.forget();
  }
}

TEST_F(Watcher, WhoIsBehindMeetsTheOthersAndSharesTheirQuestionsFromThen) {
  const auto level = begin(1, "", at(3, 14));
  open(2, "", at(3, 12));
  EXPECT_EQ(world_.said<WatchNews>().watch, 2U);
  const auto behind = asked();
  EXPECT_EQ(behind.from, at(3, 12));
  // Its answer reaches beyond where the other one is, and serves both.
  answer(behind, at(3, 16), frame(at(3, 12), 3, {"a", "b"}) + frame(at(3, 14), 3, {"c", "d"}));
  EXPECT_EQ(keys(2), (Keys{"a", "b", "c", "d"}));
  EXPECT_EQ(keys(1), (Keys{"c", "d"}));
  answer(level, at(3, 16), frame(at(3, 14), 3, {"c", "d"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  EXPECT_EQ(asked().from, at(3, 16));
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
}

TEST_F(Watcher, ManyWhoComeBackShareAFewQuestions) {
  constexpr std::uint64_t kWatches = 100;
  for (std::uint64_t watch = 1; watch <= kWatches; ++watch) {
    world_.deliver(OpenWatch{watch, {""}, {{kShard, at(3, watch)}}});
  }
  world_.end_turn();
  std::map<std::uint64_t, Keys> told;
  std::vector<std::string> all;
  for (std::uint64_t seq = 1; seq <= kWatches + 3; ++seq) all.push_back("key-" + std::to_string(seq));
  const std::string history = frame({}, 3, all);
  std::size_t questions = 0;
  while (world_.has_said<peer::ChangesRequest>()) {
    const auto question = asked();
    if (question.from == at(3, kWatches + 3)) break;
    ++questions;
    answer(question, at(3, kWatches + 3), history);
    while (world_.has_said<WatchNews>()) {
      const auto news = world_.said<WatchNews>();
      for (const WatchedEvent& event : news.events) told[news.watch].emplace_back(event.key);
    }
  }
  EXPECT_LE(questions, 9U);
  for (std::uint64_t watch = 1; watch <= kWatches; ++watch) {
    EXPECT_EQ(told[watch], Keys(all.begin() + static_cast<std::ptrdiff_t>(watch), all.end())) << watch;
  }
}

TEST_F(Watcher, WhoTakesNothingIsParkedAndGoesOnWhereItWas) {
  begin(1, "", at(3, 10));
  open(2, "", at(3, 10));
  world_.said<WatchNews>();
  world_.forget();
  wait(3s);
  FramePacker packer;
  const std::string large(WatchActor::kMaxUntakenBytes + 1, 'x');
  packer.add({EventType::put, "k", large});
  answer(asked(), at(3, 11), *packer.finish(kShard, Epoch{3}, at(3, 10), {}));
  const auto news = world_.said<WatchNews>();
  EXPECT_EQ(world_.said<WatchNews>().watch, 2U);
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());  // both are parked
  world_.tell(WatchTaken{1, news.bytes});
  const auto question = asked();
  EXPECT_EQ(question.from, at(3, 11));
  answer(question, at(3, 12), frame(at(3, 11), 3, {"a"}));
  EXPECT_EQ(keys(1), Keys{"a"});
  EXPECT_EQ(asked().from, at(3, 12));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  world_.tell(WatchTaken{2, news.bytes});
  answer(asked(), at(3, 12), frame(at(3, 11), 3, {"a"}));
  EXPECT_EQ(keys(2), Keys{"a"});
}

TEST_F(Watcher, SaysEveryNowAndThenWhereItIs) {
  const auto question = begin(1, "nothing", at(3, 10));
  answer(question, at(3, 12), frame(at(3, 10), 3, {"a", "b"}));
  EXPECT_FALSE(world_.has_said<WatchNews>());
  world_.pass(11s);
  const auto news = world_.said<WatchNews>();
  EXPECT_EQ(news.kind, WatchNews::Kind::progress);
  EXPECT_EQ(news.positions, (ShardPositions{{kShard, at(3, 12)}}));
}

TEST_F(Watcher, TheWatchPortIsToldOnceWhateverItsPrefixes) {
  world_.tell(WatchSubscription{"a", true});
  answer(asked(), at(3, 10));
  world_.tell(WatchSubscription{"ab", true});
  answer(asked(), at(3, 12), frame(at(3, 10), 3, {"abc", "b"}));
  const auto told = world_.said<WatchBroadcast>();
  ASSERT_EQ(told.events.size(), 1U);
  EXPECT_EQ(told.events[0].key, "abc");
  world_.tell(WatchSubscription{"a", false});
  answer(asked(), at(3, 14), frame(at(3, 12), 3, {"ax", "abd"}));
  EXPECT_EQ(world_.said<WatchBroadcast>().events.size(), 1U);
  world_.tell(WatchSubscription{"ab", false});
  world_.forget();
  world_.pass(60s);
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
}

TEST_F(Watcher, WaitsForTheTopology) {
  WatchActor young(kWatcher, kProcess);
  Conversation world(young);
  world.tell(OpenWatch{1, {""}, {}});
  EXPECT_FALSE(world.has_said<peer::ChangesRequest>());
  world.tell(TopologyChanged{one_shard()});
  EXPECT_TRUE(world.has_said<peer::ChangesRequest>());
}

TEST_F(Watcher, ABoundaryOfAnotherClusterIsAGap) {
  world_.tell(RegisterReach{false});
  open(1, "", at(900, 0));
  for (const Duration pause : {Duration{11s}, Duration{1s}}) {
    answer(asked(), at(3, 10));
    world_.forget();
    wait(pause);
  }
  answer(asked(), at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::diverged);
}

TEST_F(Watcher, TheTimeOfIsolationDoesNotCountAgainstAToken) {  // R32
  auto topology = watched_shard();
  topology->shards[0].epoch = Epoch{3};
  world_.tell(TopologyChanged{topology});
  open(1, "", at(99, 5));
  open(2, "", at(900, 0));
  world_.said<WatchNews>();
  world_.said<WatchNews>();
  const auto refuse_for = [&](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      wait(1s);
      std::vector<peer::ChangesRequest> questions;
      while (world_.has_said<peer::ChangesRequest>()) questions.push_back(asked());
      for (const auto& one : questions)
        answer(one, at(3, 10), {}, one.from == Position{} ? peer::PullOutcome::ok : peer::PullOutcome::refused);
    }
  };
  refuse_for(12);
  world_.tell(RegisterReach{false});
  refuse_for(8);
  wait(1s);  // fails at a gap
}

TEST_F(Watcher, ATokenWithTheMarkOfAnotherClusterIsAGap) {
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 5)}, {kTokenMarkShard, token_mark_of(7)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer(asked(), at(3, 10));
  const auto gap = world_.said<WatchNews>();
  EXPECT_EQ(gap.kind, WatchNews::Kind::diverged);
  EXPECT_EQ(gap.positions, (ShardPositions{{kShard, at(3, 10)}}));
}

TEST(TokenMark, IsForeignOnlyIfTheNodeKnowsItsClusterAndNoSuchFounder) {
  const ShardPositions plain{{kShard, at(3, 5)}};
  const auto is_foreign = [&](Position mark, const ClusterIdentity& own) {
    ShardPositions token = plain;
    token.emplace_back(kTokenMarkShard, mark);
    const bool foreign = keep_only_foreign_mark(token, own);
    EXPECT_EQ(token == plain, !foreign);
    return foreign;
  };
  const ClusterIdentity own{{7, 8}, {.keepers = {{kPrimaryNode, 9}}}};
  for (const std::uint64_t known : {7U, 8U, 9U}) EXPECT_FALSE(is_foreign(token_mark_of(known), own));
  EXPECT_FALSE(is_foreign({}, own));
  EXPECT_FALSE(is_foreign(token_mark_of(10), {}));
  EXPECT_TRUE(is_foreign(token_mark_of(10), own));
}

}  // namespace
}  // namespace dkv::test
