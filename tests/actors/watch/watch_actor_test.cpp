#include "actors/watch/watch_actor.hpp"

#include "actors/runtime/arrival_notice.hpp"
#include "messages/limits.hpp"
#include "tests/actors/conversation.hpp"
#include "topology/token_scope.hpp"

namespace dkv::test {
namespace {

constexpr std::uint64_t kProcess = 77;
constexpr Address kWatcher{kReplicaNode, Role::watcher, {}};

Position at(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }

/// A frame of puts after `prev`, each of its own key as value; an empty key begins an epoch.
std::string frame(Position prev, std::uint64_t epoch, const std::vector<std::string>& keys) {
  FramePacker packer;
  for (const std::string& key : keys)
    packer.add({key.empty() ? EventType::epoch_start : EventType::put, key, key.empty() ? "" : "v:" + key});
  return *packer.finish(kShard, Epoch{epoch}, prev, {});
}

class Watcher : public testing::Test {
 protected:
  Watcher() : actor_(kWatcher, kProcess), world_(actor_) { world_.tell(TopologyChanged{one_shard()}); }

  void open(std::uint64_t watch, const std::string& prefix, Position from = {}) {
    ShardPositions positions;
    if (from != Position{}) positions.emplace_back(kShard, from);
    world_.tell(OpenWatch{watch, {prefix}, positions});
  }
  /// Lets time pass, and drops the heartbeats.
  void wait(Duration time) {
    world_.pass(time);
    while (world_.has_said<WatchNews>()) EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::progress);
  }
  peer::ChangesRequest asked() { return world_.said<peer::ChangesRequest>(); }
  void answer(const peer::ChangesRequest& request, Position upto, std::string frames = {},
              peer::PullOutcome outcome = peer::PullOutcome::ok) {
    world_.tell(
        peer::ChangesReply{kShard, request.process, request.request, outcome, upto, std::move(frames)});
  }
  /// Opens a watch that begins at `position`, whose stream is level with the primary then.
  peer::ChangesRequest begin(std::uint64_t watch, const std::string& prefix, Position position) {
    open(watch, prefix);
    const auto where = asked();
    EXPECT_EQ(where.from, Position{});
    answer(where, position);
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
    return asked();
  }
  /// Keys told next, of that watch.
  std::vector<std::string> keys(std::uint64_t watch) {
    const auto news = world_.said<WatchNews>();
    EXPECT_EQ(news.watch, watch);
    EXPECT_EQ(news.kind, WatchNews::Kind::events);
    std::vector<std::string> keys;
    for (const WatchedEvent& event : news.events) keys.emplace_back(event.key);
    return keys;
  }
  using Keys = std::vector<std::string>;

  WatchActor actor_;
  Conversation world_;
};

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
  const Envelope notice = arrival_notice(kPrimaryNode, {});
  for (int i = 0; i < 10; ++i) {
    world_.tell(std::get<peer::ChangesReply>(notice.message), notice.from);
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
  const auto in_epoch_4 = std::make_shared<Topology>(*one_shard());
  in_epoch_4->shards[0].epoch = Epoch{4};
  // Without an epoch the register is still looking for what all its keepers have lost.
  for (const auto& [isolated, topology] :
       {std::pair(true, TopologyPtr(in_epoch_4)), {false, one_shard()}, {false, in_epoch_4}}) {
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

class FilteringWatcher : public Watcher {
 protected:
  FilteringWatcher() {
    auto topology = std::make_shared<Topology>(*one_shard());
    topology->resilience = true;
    world_.tell(TopologyChanged{std::move(topology)});
  }
  void resume(std::uint64_t watch, const std::string& prefix, Position from) {
    open(watch, prefix, from);
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  }
};

TEST_F(Watcher, NamesNoPrefixesToPrimariesThatMayBeOlder) {
  EXPECT_EQ(begin(1, "a", at(3, 10)).prefixes, Keys{});
}

TEST_F(FilteringWatcher, PassesWhatThePrimaryHasLeftOut) {
  const auto question = begin(1, "a", at(3, 10));
  EXPECT_EQ(question.prefixes, Keys{"a"});
  answer(question, at(4, 30),
         frame(at(3, 12), 3, {"a1"}) + frame(at(3, 20), 4, {""}) + frame(at(4, 24), 4, {"a2"}));
  const auto news = world_.said<WatchNews>();
  ASSERT_EQ(news.events.size(), 2U);
  EXPECT_EQ(news.events[0].position, at(3, 13));
  EXPECT_EQ(news.events[1].position, at(4, 25));
  EXPECT_EQ(news.upto, at(4, 30));
  answer(asked(), at(4, 40));
  EXPECT_EQ(asked().from, at(4, 40));
}

TEST_F(FilteringWatcher, TakesNoAnswerThatMayLackANewPrefix) {
  const auto first = begin(1, "a", at(3, 10));
  resume(2, "ab", at(3, 10));
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  resume(3, "b", at(3, 10));
  EXPECT_EQ(asked().prefixes, (Keys{"a", "b"}));
  answer(first, at(3, 11));
  resume(4, "c", at(3, 10));
  const auto for_all = asked();
  EXPECT_EQ(for_all.prefixes, Keys{});
  resume(5, "d", at(3, 10));
  world_.tell(CloseWatch{1});
  answer(for_all, at(3, 11), frame(at(3, 10), 3, {"d"}));
  EXPECT_EQ(keys(5), Keys{"d"});
  EXPECT_EQ(asked().prefixes, (Keys{"ab", "b", "c", "d"}));
}

TEST_F(FilteringWatcher, CursorsMeetAmongWhatWasLeftOut) {
  resume(1, "a", at(3, 10));
  const auto behind = asked();
  resume(2, "a", at(3, 15));
  const auto ahead = asked();
  answer(behind, at(3, 20), frame(at(3, 17), 3, {"a"}));
  EXPECT_EQ(asked().from, at(3, 20));
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  answer(ahead, at(3, 20), frame(at(3, 17), 3, {"a"}));
  EXPECT_EQ(world_.said<WatchNews>().events.size() + world_.said<WatchNews>().events.size(), 2U);
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST(PrefixFilter, ShortensPrefixesUntilTheyFit) {
  PrefixFilter filter;
  for (int i = 1000; i < 2000; ++i) filter.add("app/" + std::to_string(i) + "/");
  filter.add("\xff");
  EXPECT_EQ(filter.prefixes()->size(), 11U);
  EXPECT_EQ(filter.prefixes()->front(), "app/10");
  filter.add("");
  EXPECT_EQ(filter.prefixes(), nullptr);
  filter.remove("");
  EXPECT_EQ(filter.prefixes()->back(), "\xff");
}

/// Slots of the first shard have come to a second one, which began epoch 9 with them.
class WatcherOfTwoShards : public Watcher {
 protected:
  static constexpr ShardId kTaker{2};
  static constexpr const char* kCame = "9;1:3-12";

  WatcherOfTwoShards() { learn(two_shards()); }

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
    topology->resilience = true;
    topology->version = 10;
    topology->shards[owner.value - 1].epoch = topology->shards[owner.value - 1].gained = Epoch{10};
    topology->slots[slot_of(tag).value] = owner;
    learn(topology);
  }

  std::map<ShardId, peer::ChangesRequest> questions_;
};

TEST_F(WatcherOfTwoShards, ATaggedWatchAsksAnotherShardOnlyOnceThatGainsSlots) {
  auto topology = two_shards();
  topology->resilience = true;
  learn(topology);
  open(1, "{t}");
  answer_for(kShard, at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().positions, tagged_token());
  asked_of(kShard);
  EXPECT_FALSE(questions_.contains(kTaker));

  topology = std::make_shared<Topology>(*topology);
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
  topology->resilience = true;
  topology->shards[0].gained = Epoch{3};
  learn(topology);
  world_.tell(RegisterReach{false});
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
    EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(3, 10)}, {kTaker, {}}}));
    answer_for(kTaker, at(10, 900));
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::diverged);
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
  EXPECT_TRUE(world_.said<WatchBroadcast>().events.empty());
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  EXPECT_EQ(world_.said<WatchBroadcast>().events.size(), 1U);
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

TEST_F(WatcherOfTwoShards, WhoBeginsDuringAMoveIsToldInOrder) {  // M12
  auto changed = two_shards();
  ++changed->version;
  changed->shards[1].gained = Epoch{9};
  changed->shards[1].gained_from = kShard;
  changed->shards[1].gained_upto = at(3, 12);
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {}});
  answer_for(kShard, at(3, 10));  // before the last event there
  answer_for(kTaker, at(9, 6));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  world_.forget();
  answer_for(kShard, at(3, 12), frame(at(3, 10), 3, {"a", "a"}));
  EXPECT_EQ(keys(1), (Keys{"a", "a"}));
  EXPECT_EQ(asked_of(kTaker).from, at(9, 6));
}

TEST_F(WatcherOfTwoShards, AGapThatSkipsAMoveStillWaitsForTheSource) {  // M12
  auto changed = two_shards();
  ++changed->version;
  changed->shards[1].gained = Epoch{9};
  changed->shards[1].gained_from = kShard;
  changed->shards[1].gained_upto = at(3, 12);
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer_for(kTaker, at(9, 6), {}, peer::PullOutcome::too_old);
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::too_old);
  EXPECT_EQ(asked_of(kTaker).from, at(4, 5)) << "it has asked for changes that follow those of the source";
  answer_for(kShard, at(3, 12), frame(at(3, 10), 3, {"a", "a"}));
  EXPECT_EQ(keys(1), (Keys{"a", "a"}));
  EXPECT_EQ(asked_of(kTaker).from, at(9, 6));
}

TEST_F(WatcherOfTwoShards, WhereTheShardIsGoneWithWhatWasNotToldThatIsAGap) {
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  auto changed = two_shards();
  ++changed->version;
  changed->shards.erase(changed->shards.begin());
  changed->slots.fill(kTaker);
  learn(changed);
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::too_old);
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  EXPECT_EQ(keys(1), Keys{"a"});
  world_.pass(11s);
  // Who goes on elsewhere from here is not told of the gap once more.
  EXPECT_EQ(world_.said<WatchNews>().positions, (ShardPositions{{kShard, at(3, 12)}, {kTaker, at(9, 7)}}));
}

// Its slots may have come from any shard before: what is older than the gap may still be there.
TEST_F(WatcherOfTwoShards, AGapOfAShardThatIsGoneIsOneInAllShards) {
  constexpr ShardId kThird{3};
  auto three = two_shards();
  ++three->version;
  three->shards.push_back({kThird, "third", 1, kReplicaNode, {}, {}});
  learn(three);
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(4, 5)}, {kThird, at(5, 1)}}});
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  EXPECT_EQ(asked_of(kThird).from, at(5, 1));
  answer_for(kTaker, at(9, 7), taken(at(4, 5)));
  auto changed = std::make_shared<Topology>(*three);
  ++changed->version;
  changed->shards.erase(changed->shards.begin());
  changed->slots.fill(kTaker);
  learn(changed);
  EXPECT_EQ(world_.said<WatchNews>().shard, kTaker);
  answer_for(kThird, at(5, 9));  // where it is
  const auto news = world_.said<WatchNews>();
  EXPECT_EQ(news.kind, WatchNews::Kind::too_old);
  EXPECT_EQ(news.shard, kThird);
  EXPECT_EQ(news.upto, at(5, 9));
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
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::too_old);
}

TEST_F(WatcherOfTwoShards, AWatchThatResumesAheadOfTheSourceWaitsForIt) {  // M12
  auto changed = two_shards();
  changed->shards[1].gained = Epoch{9};
  changed->shards[1].gained_from = kShard;
  changed->shards[1].gained_upto = at(3, 12);
  learn(changed);
  world_.tell(OpenWatch{1, {""}, {{kShard, at(3, 10)}, {kTaker, at(9, 6)}}});
  asked_of(kShard);
  EXPECT_FALSE(questions_.contains(kTaker));
  answer_for(kShard, at(3, 12), frame(at(3, 10), 3, {"a", "a"}));
  EXPECT_EQ(asked_of(kTaker).from, at(9, 6));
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
  FramePacker earlier;
  earlier.add({EventType::epoch_start, "", "4;7:2-5"});  // slots of a shard that is gone
  earlier.add({EventType::put, "old", "v"});
  answer_for(kTaker, at(9, 4), *earlier.finish(kTaker, Epoch{4}, {}, {}) + taken(at(4, 2)));
  EXPECT_EQ(keys(1), Keys{"a"});
}

TEST_F(Watcher, ABoundaryOfAnotherClusterIsAGap) {
  open(1, "", at(900, 0));
  for (const Duration pause : {Duration{11s}, Duration{1s}}) {
    answer(asked(), at(3, 10));
    world_.forget();
    wait(pause);
  }
  answer(asked(), at(3, 10));
  EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::diverged);
}

}  // namespace
}  // namespace dkv::test
