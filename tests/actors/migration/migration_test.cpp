// A primary whose slots move: as the one that gives them, and as the one that takes them.
#include "actors/primary/primary_actor.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

constexpr ShardId kOther{2};
constexpr Address kTaker{kReplicaNode, Role::member, kOther};
constexpr std::uint64_t kPlacement = 70;

/// Two shards; the slot of "own" is the second one's, that of "moves" is to be. `here`: under test.
std::shared_ptr<Topology> two_shards(ShardId here) {
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].replicas.clear();
  topology->shards.push_back({kOther, "other", 1, kReplicaNode, {}, {}});
  if (here == kOther) std::swap(topology->shards[0].primary, topology->shards[1].primary);
  topology->version = 9;
  topology->shards[0].change = 60;
  topology->shards[1].change = 61;
  topology->placement = kPlacement;
  topology->slots[slot_of("own").value] = kOther;
  topology->goal = topology->slots;
  topology->goal[slot_of("moves").value] = kOther;
  return topology;
}

struct StoreWithRoom : MemoryStore {
  std::uint64_t room() const override { return bytes; }
  std::uint64_t bytes = UINT64_MAX;
};

/// The primary of one of them, which serves, with nobody else's disk to wait for.
class MovingSlots : public testing::Test {
 protected:
  explicit MovingSlots(ShardId here)
      : topology_(two_shards(here)),
        shard_({kPrimaryNode, Role::member, here},
               {ShardCopy({kPrimaryNode, Role::member, here}, store_, {}), {}, {}, {}, {}, topology_}, {},
               Epoch{9}, {}, made_),
        world_(shard_, std::move(made_)) {
    shard_.set_lease(kNever);
    world_.end_turn();
    commit();
  }

  void commit() {
    while (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
  }
  OperationResult ask(rpc::Request request) {
    world_.tell(ClientRequest{{0, "caller"}, std::move(request)});
    commit();
    return result_of(world_.said<ClientReply>());
  }
  bool is_answered() const { return world_.has_said<ClientReply>(); }
  /// The register has made this of the topology.
  void learn(const std::function<void(Topology&)>& change) {
    auto next = std::make_shared<Topology>(*topology_);
    ++next->version;
    change(*next);
    topology_ = next;
    world_.tell(TopologyChanged{topology_});
  }

  Effects made_;
  std::shared_ptr<StoreWithRoom> store_ = std::make_shared<StoreWithRoom>();
  std::shared_ptr<const Topology> topology_;
  PrimaryActor shard_;
  Conversation world_;
};

class Giver : public MovingSlots {
 protected:
  Giver() : MovingSlots(kShard) {}

  peer::SlotsReply ask_for(peer::SlotsWanted wanted, Position from = {}) {
    world_.tell(peer::SlotsRequest{kShard, 7, ++requests_, kOther, kPlacement, wanted, from, "", 1 << 20},
                kTaker);
    if (world_.has_said<ReadLog>()) {
      const std::uint64_t token = world_.said<ReadLog>().token;
      world_.tell(LogRead{token, LogReach::found, {}, std::exchange(log_, {})});
    }
    return world_.said<peer::SlotsReply>();
  }
  /// Keeps what the log is given, to read it.
  Position write(rpc::Request request) {
    world_.tell(ClientRequest{{0, "caller"}, std::move(request)});
    const AppendFrame frame = world_.said<AppendFrame>();
    log_ += *frame.bytes;
    world_.tell(Durable{frame.last});
    return result_of(world_.said<ClientReply>()).version;
  }

  std::uint64_t requests_ = 0;
  std::string log_;
};

TEST_F(Giver, TellsTheRecordsOfSlotsThatAreToGoWithTheirVersions) {
  const Position version = write(put("moves", "1"));
  write(put("stays", "2"));
  const auto told = ask_for(peer::SlotsWanted::records);
  EXPECT_EQ(world_.last_to(), kTaker);
  EXPECT_EQ(told.shard, kOther);
  EXPECT_EQ(told.next_key, "");
  const auto events = decode_frame(told.events)->events;
  ASSERT_EQ(events.size(), 1U);
  EXPECT_EQ(events[0].key, "moves");
  EXPECT_EQ(events[0].version, version);
}

TEST_F(Giver, SendsOnlyTheLatestChunkOnceItIsCommitted) {  // M11
  world_.tell(ClientRequest{{0, "caller"}, put("moves", "1")});
  for (const std::uint64_t number : {1U, 2U, 2U}) {
    world_.tell(
        peer::SlotsRequest{
            kShard, 7, number, kOther, kPlacement, peer::SlotsWanted::records, {}, "", 1 << 20},
        kTaker);
  }
  EXPECT_FALSE(world_.has_said<peer::SlotsReply>());
  commit();
  EXPECT_EQ(world_.said<peer::SlotsReply>().request, 2U);
  EXPECT_FALSE(world_.has_said<peer::SlotsReply>());
}

TEST_F(Giver, TellsWhatHasHappenedToThemSince) {
  write(put("stays", "2"));
  const Position version = write(put("moves", "1"));
  const Position last = write(remove("moves"));
  const auto told = ask_for(peer::SlotsWanted::changes, {Epoch{9}, Seq{1}});
  EXPECT_EQ(told.at, last);
  EXPECT_EQ(told.held, 0U);
  const auto events = decode_frame(told.events)->events;
  ASSERT_EQ(events.size(), 2U);
  EXPECT_EQ(events[0].version, version);
  EXPECT_EQ(events[1].type, EventType::remove);
  EXPECT_TRUE(events[1].is_of_move());
}

TEST_F(Giver, KeepsTheLogThatATakerHasYetToFollow) {
  const Position followed = write(put("moves", "1"));
  const Position last = write(put("moves", "2"));
  const auto trim = [&] {
    world_.tell(CheckpointWritten{last});
    return world_.said<TrimLog>();
  };
  ask_for(peer::SlotsWanted::changes, followed);
  world_.forget();
  const TrimLog asked = trim();
  EXPECT_EQ(asked.upto, last.seq);
  EXPECT_EQ(asked.followed, followed.seq);
  world_.pass(11s);
  world_.forget();
  EXPECT_GE(trim().followed, last.seq) << "the taker has gone";
}

TEST_F(Giver, AnswersNothingAboutSlotsThatItHoldsUntilTheyHaveAnOwner) {  // M2
  write(put("moves", "1"));
  const auto told = ask_for(peer::SlotsWanted::rest, {Epoch{9}, Seq{1}});
  EXPECT_EQ(told.held, 60U) << "the state that the slots can be taken from";
  EXPECT_EQ(told.last, told.at);
  world_.tell(ClientRequest{{0, "caller"}, get("moves")});
  EXPECT_FALSE(is_answered());
  EXPECT_EQ(ask(get("stays")).code, Errc::not_found);
  learn([](Topology& next) {
    next.slots = next.goal;
    next.shards[0].change = next.shards[1].change = 80;
    next.shards[1].epoch = next.shards[1].gained = Epoch{next.version};
  });
  const OperationResult moved = result_of(world_.said<ClientReply>());
  ASSERT_EQ(moved.code, Errc::moved);
  EXPECT_EQ(moved.moved->shard, kOther);
  EXPECT_EQ(moved.moved->node_name, "beta");
}

TEST_F(Giver, GoesOnOnlyWhenTheStateThatItToldIsNoMore) {  // M3
  write(put("moves", "1"));
  ask_for(peer::SlotsWanted::rest, {Epoch{9}, Seq{1}});
  EXPECT_FALSE(shard_.is_hold_overdue(world_.now()));
  world_.tell(ClientRequest{{0, "caller"}, get("moves")});
  world_.pass(10s);
  EXPECT_TRUE(shard_.is_hold_overdue(world_.now()));
  EXPECT_FALSE(is_answered());
  learn([](Topology& next) { next.shards[0].change = 80; });
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "1");
  EXPECT_FALSE(shard_.is_hold_overdue(world_.now()));
}

TEST_F(Giver, RemovesWhatItHasGivenAndTellsNobody) {
  write(put("moves", "1"));
  world_.pass(20ms);
  learn([](Topology& next) { next.slots = next.goal; });
  const AppendFrame frame = world_.said<AppendFrame>();
  const auto events = decode_frame(*frame.bytes)->events;
  ASSERT_EQ(events.size(), 3U);
  EXPECT_EQ(events[0].key, kSlotsKey);
  EXPECT_EQ(SlotsNote::of(events[0].value).moved_by, topology_->version) << "so that every copy knows";
  EXPECT_EQ(SlotsNote::of(events[0].value).only, "");
  EXPECT_EQ(events[1].type, EventType::remove);
  EXPECT_EQ(events[1].key, "moves");
  EXPECT_EQ(events[1].version.epoch.value, topology_->version);
  EXPECT_EQ(events[2].key, kSlotsKey);
  EXPECT_EQ(SlotsNote::of(events[2].value).moved_by, topology_->version);
  EXPECT_NE(SlotsNote::of(events[2].value).only, "") << "the shard has nothing but its own slots";
}

TEST_F(Giver, RefusesAPendingRequestWhenThePlacementChanges) {  // M13
  write(put("moves", "1"));
  world_.tell(
      peer::SlotsRequest{
          kShard, 7, 1, kOther, kPlacement, peer::SlotsWanted::changes, {Epoch{9}, Seq{1}}, "", 1 << 20},
      kTaker);
  const std::uint64_t token = world_.said<ReadLog>().token;
  learn([](Topology& next) {
    ++next.placement;
    next.goal = next.slots;
  });
  world_.tell(LogRead{token, LogReach::found, {}, log_});
  EXPECT_EQ(world_.said<peer::SlotsReply>().outcome, peer::PullOutcome::refused);
  EXPECT_FALSE(world_.has_said<peer::SlotsReply>());
}

class Taker : public MovingSlots {
 protected:
  Taker() : MovingSlots(kOther) {
    world_.pass(20ms);
    commit();
  }

  peer::SlotsRequest question() { return world_.said<peer::SlotsRequest>(); }
  static peer::SlotsReply answer_to(const peer::SlotsRequest& asked, peer::PullOutcome outcome) {
    peer::SlotsReply reply;
    reply.shard = kOther;
    reply.process = asked.process;
    reply.request = asked.request;
    reply.outcome = outcome;
    return reply;
  }
  void answer(const peer::SlotsRequest& asked, std::vector<Event> events, Position at,
              std::uint64_t held = 0) {
    FramePacker packer;
    for (const Event& event : events) packer.add(event);
    peer::SlotsReply reply = answer_to(asked, peer::PullOutcome::ok);
    reply.at = reply.last = at;
    reply.held = held;
    reply.time_ms = 1'000;
    reply.events = *packer.finish(kOther, at.epoch, at, {});
    world_.tell(std::move(reply));
  }
  /// Up to where it has all, and may ask for it.
  void take_all() {
    const Position version{Epoch{5}, Seq{500}};
    answer(question(), {{EventType::put, "moves", "1", 0, version}}, {Epoch{5}, Seq{501}});
    for (const std::uint64_t held : {0U, 60U}) {
      commit();
      answer(question(), {}, {Epoch{5}, Seq{502}}, held);
    }
  }
  std::string problem() {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status.problem;
  }
  bool has_copied() { return shard_.copy().records().get("moves")->has_value(); }
  void expect_removal_once_owned() {
    world_.pass(1s);
    EXPECT_TRUE(has_copied());
    world_.forget();
    learn([](Topology& next) {
      next.slots = next.goal;
      next.shards[1].gained = Epoch{next.version};
    });
    world_.pass(200ms);
    EXPECT_FALSE(has_copied());
  }
  /// In the epoch that begins with them.
  ShardInfo shard_with_slots() const {
    ShardInfo shard = topology_->shards[1];
    shard.epoch = shard.gained = Epoch{10};
    shard.gained_from = kShard;
    shard.gained_upto = {Epoch{5}, Seq{502}};
    return shard;
  }
};

TEST_F(Taker, AsksForRecordsThenForWhatHasHappenedAndThenForTheRest) {
  const auto first = question();
  EXPECT_EQ(first.shard, kShard);
  EXPECT_EQ(first.taker, kOther);
  EXPECT_EQ(first.wanted, peer::SlotsWanted::records);
  answer(first, {}, {Epoch{5}, Seq{501}});
  const auto second = question();
  EXPECT_EQ(second.wanted, peer::SlotsWanted::changes);
  EXPECT_EQ(second.from, (Position{Epoch{5}, Seq{501}}));
  answer(second, {}, {Epoch{5}, Seq{502}});
  EXPECT_EQ(question().wanted, peer::SlotsWanted::rest);
}

// Those that know no placement yet would show what comes.
TEST_F(Taker, TellsItsCopiesByWhichTopologyRecordsCome) {  // M6
  EXPECT_EQ(shard_.copy().reserved().moved_by(), topology_->version);
}

TEST_F(Taker, CanOwnTheSlotsOnceAllOfThemIsCommitted) {  // M4
  answer(question(), {}, {Epoch{5}, Seq{501}});
  answer(question(), {}, {Epoch{5}, Seq{502}});
  answer(question(), {{EventType::put, "moves", "1", 0, {Epoch{5}, Seq{503}}}}, {Epoch{5}, Seq{503}}, 60);
  EXPECT_FALSE(shard_.arrived());
  commit();
  ASSERT_TRUE(shard_.arrived());
  EXPECT_EQ(shard_.arrived()->from, kShard);
  EXPECT_EQ(shard_.arrived()->change, 60U);
}

TEST_F(Taker, AnswersForThemOnlyWhenTheyAreItsOwnWithTheVersionsThatTheyHad) {  // M6
  take_all();
  const OperationResult before = ask(get("moves"));
  EXPECT_EQ(before.code, Errc::moved);
  Effects out;
  shard_.enter(shard_with_slots(), out);
  learn([](Topology& next) {
    next.slots = next.goal;
    next.shards[1].epoch = next.shards[1].gained = Epoch{next.version};
  });
  world_.end_turn();
  commit();
  const OperationResult after = ask(get("moves"));
  EXPECT_EQ(after.value, "1");
  EXPECT_EQ(after.version, (Position{Epoch{5}, Seq{500}}));
  EXPECT_GT(ask(put("moves", "2")).version, after.version);
}

TEST_F(Taker, GoesOnWithWhatWaitsWhenItBeginsAnEpochWithThem) {  // M5
  world_.tell(ClientRequest{{0, "caller"}, put("own", "1")});
  const AppendFrame frame = world_.said<AppendFrame>();
  Effects out;
  shard_.enter(shard_with_slots(), out);
  EXPECT_FALSE(is_answered());
  world_.tell(Durable{frame.last});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(Taker, WhatWasHeldByAnotherPlacementIsAskedForAgain) {  // M3
  take_all();
  ASSERT_TRUE(shard_.arrived());
  learn([](Topology& next) { next.placement = kPlacement + 1; });
  EXPECT_FALSE(shard_.arrived());
  EXPECT_EQ(question().placement, kPlacement + 1);
}

TEST_F(Taker, SaysInItsHistoryWhereTheSlotsWereAndUntilWhen) {  // M12
  take_all();
  EXPECT_EQ(shard_.arrived()->last, (Position{Epoch{5}, Seq{502}}));
  world_.forget();
  Effects out;
  shard_.enter(shard_with_slots(), out);
  world_.end_turn();
  const auto frame = decode_frame(*world_.said<AppendFrame>().bytes);
  EXPECT_EQ(frame->epoch, Epoch{10});
  ASSERT_EQ(frame->events[0].type, EventType::epoch_start);
  EXPECT_EQ(frame->events[0].value, "10;1:5-502");
}

TEST_F(Taker, GivesRecordsAsLongToLiveAsTheyHadLeft) {
  const std::uint64_t left = 30'000;
  answer(question(), {{EventType::put, "moves", "1", 1'000 + left, {Epoch{5}, Seq{500}}}},
         {Epoch{5}, Seq{501}});
  const auto event = decode_frame(*world_.said<AppendFrame>().bytes)->events.at(0);
  EXPECT_EQ(event.expires_ms, 1'000'000 + 20 + left) << "by this shard's clock";
}

TEST_F(Taker, ALateReplyDoesNotExtendATtl) {  // M15
  answer(question(), {}, {Epoch{5}, Seq{501}});
  const auto asked = question();
  world_.pass(8s);
  answer(asked, {{EventType::put, "moves", "1", 31'000, {Epoch{5}, Seq{502}}}}, {Epoch{5}, Seq{502}});
  EXPECT_EQ(
      shard_.copy().clock().ttl_ms(shard_.copy().records().get("moves")->value().expires_ms, world_.now()),
      22'000U);
}

TEST_F(Taker, ASlowLinkDoesNotStopAMove) {  // M15
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(has_copied());
    const auto asked = question();
    world_.pass(300ms);
    answer(asked, {{EventType::put, "moves", "1", 0, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  }
  EXPECT_TRUE(has_copied());
}

TEST_F(Taker, FetchesALargeFirstChunkOnceAndKeepsItsTtl) {  // M15
  const std::string value(100'000, 'v');
  const auto asked = question();
  world_.pass(8s);
  world_.forget();
  answer(asked, {{EventType::put, "moves", value, 31'000, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  EXPECT_FALSE(has_copied());
  const auto probe = question();
  EXPECT_GT(probe.from_key, "moves");
  for (int i = 0; i < 2; ++i) answer(probe, {}, {Epoch{5}, Seq{600}});
  ASSERT_TRUE(has_copied());
  const std::uint64_t expires_ms = shard_.copy().records().get("moves")->value().expires_ms;
  EXPECT_EQ(shard_.copy().clock().ttl_ms(expires_ms, world_.now()), 30'000U);
  commit();
  EXPECT_EQ(question().from, (Position{Epoch{5}, Seq{501}}));  // M8
}

TEST_F(Taker, ExpiresARecordOnlyWhenItOwnsIt) {  // M14
  answer(question(), {{EventType::put, "moves", "1", 1'100, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  expect_removal_once_owned();
}

TEST_F(Taker, ExpiresACheckpointedRecordOnlyWhenItOwnsIt) {  // M14
  answer(question(), {{EventType::put, "moves", "1", 1'100, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  commit();
  world_.pass(1s);
  store_->bytes = 1;  // causes a checkpoint
  world_.pass(1s);
  const auto [memtable, last] = world_.said<WriteCheckpoint>();
  ASSERT_TRUE(store_->write(*memtable, last).has_value());
  store_->bytes = UINT64_MAX;
  world_.tell(CheckpointWritten{last});
  expect_removal_once_owned();
}

TEST_F(Taker, RestartsWhenItMayHaveMissedAPlacement) {  // M13
  take_all();
  learn([](Topology& next) {
    ++next.version;
    ++next.placement;
  });
  world_.pass(40ms);
  EXPECT_FALSE(has_copied());
  EXPECT_EQ(question().wanted, peer::SlotsWanted::records);
}

TEST_F(Taker, PausesWhileItsDiskIsNearlyFull) {
  store_->bytes = 3 << 20;
  world_.pass(200ms);
  answer(question(), {{EventType::put, "moves", "1", 0, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  world_.pass(2s);
  EXPECT_FALSE(has_copied());
  EXPECT_FALSE(world_.has_said<peer::SlotsRequest>());
  EXPECT_NE(problem().find("node alpha is nearly full"), std::string::npos);
  EXPECT_EQ(ask(put("own", "1")).code, Errc::ok);
  store_->bytes = UINT64_MAX;
  world_.pass(400ms);
  world_.end_turn();
  world_.pass(400ms);
  EXPECT_TRUE(world_.has_said<peer::SlotsRequest>());
  EXPECT_EQ(problem(), "");
}

TEST_F(Taker, PausesUntilAReplicaNoLongerReportsAFullDisk) {
  learn([](Topology& next) { next.shards[1].replicas = {kReplicaNode}; });
  world_.tell(peer::ReplicaRoom{kOther, 0}, kTaker);
  world_.forget();
  world_.pass(5s);
  EXPECT_FALSE(world_.has_said<peer::SlotsRequest>());
  EXPECT_NE(problem().find("node beta is nearly full"), std::string::npos);
  world_.tell(peer::ReplicaAck{kOther, Epoch{9}, {}}, kTaker);
  world_.pass(200ms);
  EXPECT_TRUE(world_.has_said<peer::SlotsRequest>());
}

TEST_F(Taker, BeginsAnewWhenTheGiversLogNoLongerReachesBack) {
  answer(question(), {{EventType::put, "moves", "1", 0, {Epoch{5}, Seq{500}}}}, {Epoch{5}, Seq{501}});
  commit();
  world_.tell(answer_to(question(), peer::PullOutcome::too_old));
  world_.pass(20ms);
  const auto removed = decode_frame(*world_.said<AppendFrame>().bytes)->events.at(0);
  EXPECT_EQ(removed.type, EventType::remove);  // M9
  world_.pass(20ms);
  EXPECT_EQ(question().wanted, peer::SlotsWanted::records);
}

}  // namespace
}  // namespace dkv::test
