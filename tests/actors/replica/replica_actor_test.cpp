#include "actors/replica/replica_actor.hpp"

#include "actors/store/memory_store.hpp"
#include "messages/reserved/values.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

constexpr std::uint64_t kProcess = 77;

class Replica : public testing::Test {
 protected:
  Replica()
      : replica_({kReplicaNode, Role::member, kShard}, std::make_shared<MemoryStore>(), {.share = share_},
                 {kProcess, {}}),
        world_(replica_) {}

  static FrameBytes frame_of(Epoch epoch, Position prev, Seq commit,
                             std::vector<std::pair<std::string, std::string>> puts) {
    FramePacker packer;
    for (const auto& [key, value] : puts) packer.add({EventType::put, key, value});
    return packer.finish(kShard, epoch, prev, commit);
  }

  /// Up to its first pull.
  peer::PullRequest start(Position log_head = {}) {
    world_.tell(TopologyChanged{one_shard()});
    world_.said<OpenLog>();
    world_.tell(LogOpened{log_head});
    return world_.said<peer::PullRequest>();
  }

  peer::PullReply answer_to(const peer::PullRequest& request, Epoch epoch, Position head, Seq commit,
                            const std::string& frames = {}) {
    return {kShard, request.process, request.request, peer::PullOutcome::ok, epoch, head, commit, frames};
  }

  /// Subscribed, and aligned in epoch 1 with nothing in the log yet.
  void align() {
    const auto pull = start();
    world_.deliver(EventFrame{frame_of(Epoch{1}, {}, Seq{}, {})});
    world_.tell(answer_to(pull, Epoch{1}, {}, Seq{}));
  }

  Errc read(const std::string& key) {
    rpc::Request request = get(key);
    request.read = ReadMode::replica;
    world_.tell(ClientRequest{{0, "reader"}, std::move(request)});
    return result_of(world_.said<ClientReply>()).code;
  }

  std::shared_ptr<MemoryShare> share_ = std::make_shared<MemoryShare>();
  ReplicaActor replica_;
  Conversation world_;
};

TEST_F(Replica, SubscribesBeforeItAsks) {
  start();
  EXPECT_EQ(world_.subscribed(), std::vector<NodeId>{kPrimaryNode});
}

TEST_F(Replica, PollsInEachEpochUntilItsSubscriptionDelivers) {
  auto pull = start();
  for (const Epoch epoch : {Epoch{1}, Epoch{2}}) {
    for (int poll = 0; poll < 3; ++poll) {
      world_.tell(answer_to(pull, epoch, {}, Seq{}));
      world_.pass(50ms);
      pull = world_.said<peer::PullRequest>();
    }
    world_.tell(EventFrame{frame_of(epoch, {}, Seq{}, {})});
  }
  world_.tell(answer_to(pull, Epoch{2}, {}, Seq{}));
  world_.pass(1s);
  EXPECT_FALSE(world_.has_said<peer::PullRequest>());
}

TEST_F(Replica, AppendsNothingBeforeItIsAligned) {  // R3
  const auto pull = start();
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{1}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_FALSE(world_.has_said<peer::ReplicaAck>());
  world_.tell(answer_to(pull, Epoch{1}, {}, Seq{}));
  EXPECT_EQ(world_.said<AppendFrame>().last, (Position{Epoch{1}, Seq{1}}));  // it had been kept
}

TEST_F(Replica, AppliesOnlyWhatIsCommittedAndOnItsDisk) {  // R17
  align();
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}})});
  const auto append = world_.said<AppendFrame>();
  world_.tell(Durable{append.last});
  EXPECT_EQ(read("k"), Errc::not_found);
  world_.tell(EventFrame{frame_of(Epoch{1}, append.last, Seq{1}, {})});  // a heartbeat commits it
  EXPECT_EQ(read("k"), Errc::ok);
}

TEST_F(Replica, ForgetsCommitsBeyondItsLogInANewEpoch) {  // R17, after a forced promotion
  world_.tell(answer_to(start(), Epoch{1}, {Epoch{1}, Seq{9}}, Seq{9}));
  world_.pass(100ms);
  const Position head{Epoch{2}, Seq{1}};
  world_.tell(answer_to(world_.said<peer::PullRequest>(), Epoch{2}, head, Seq{},
                        *frame_of(Epoch{2}, {}, Seq{}, {{"k", "v"}})));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  EXPECT_EQ(replica_.commit(), Seq{});
  EXPECT_EQ(read("k"), Errc::not_found);
}

TEST_F(Replica, HandsOverNoCommitPositionBeyondItsLog) {  // for a forced promotion
  world_.tell(
      answer_to(start(), Epoch{1}, {Epoch{1}, Seq{9}}, Seq{9}, *frame_of(Epoch{1}, {}, Seq{}, {{"k", "v"}})));
  ASSERT_EQ(replica_.commit(), Seq{9});
  Effects said;
  EXPECT_EQ(replica_.hand_over(said).commit, Seq{1});
}

/// Slots that have moved: a replica's log and its topology may each be behind the other.
class ReplicaOfMovedSlots : public Replica {
 protected:
  ReplicaOfMovedSlots() {
    topology_.placement = 70;
    topology_.goal = topology_.slots;
    align();
  }
  void learn(const std::function<void(Topology&)>& change) {
    ++topology_.version;
    change(topology_);
    world_.tell(TopologyChanged{std::make_shared<const Topology>(topology_)});
  }
  void commit(const Event& event) {
    FramePacker packer;
    packer.add(event);
    const Position last{Epoch{1}, Seq{head_.seq.value + 1}};
    world_.tell(EventFrame{packer.finish(kShard, Epoch{1}, head_, last.seq)});
    world_.tell(Durable{last});
    head_ = last;
  }
  /// What waits for a while is sent to the primary.
  Errc read_in_the_end(const std::string& key) {
    rpc::Request request = get(key);
    request.read = ReadMode::replica;
    world_.tell(ClientRequest{{0, "reader"}, std::move(request)});
    world_.pass(1s);
    return result_of(world_.said<ClientReply>()).code;
  }
  Topology topology_ = *one_shard();
  Position head_;
};

TEST_F(ReplicaOfMovedSlots, AnswersOnceItsLogHasWhatTheShardHasGained) {  // M6
  commit({EventType::put, "k", "v"});
  EXPECT_EQ(read_in_the_end("k"), Errc::ok);
  learn([](Topology& next) { next.shards[0].gained = Epoch{2}; });
  EXPECT_EQ(read_in_the_end("k"), Errc::moved);
}

TEST_F(ReplicaOfMovedSlots, DoesNotMissWhatOnlyItsTopologyDoesNotKnowToBeElsewhere) {  // M6
  commit({EventType::put, "k", "v"});
  commit({EventType::remove, "k", {}, 0, {Epoch{topology_.version + 1}, {}}});
  EXPECT_EQ(read_in_the_end("k"), Errc::moved);
  learn([](Topology&) {});
  EXPECT_EQ(read("k"), Errc::not_found);
}

/// It may hold records of other shards, and has just won an epoch long after its own.
class ElectedReplica : public ReplicaOfMovedSlots {
 protected:
  ElectedReplica() {
    EpochList epochs;
    epochs.add({Epoch{1}, 11, {}});
    commit({EventType::put, kEpochsKey, epochs.encode()});
    learn([](Topology& next) {
      next.format_8 = next.format_9 = true;
      next.version = 20;
      next.shards[0].epoch = Epoch{20};
    });
  }
};

TEST_F(ElectedReplica, SetsNothingAsideForMissedEpochs) {  // N8
  EXPECT_TRUE(replica_.prepare_to_lead(world_.now()));
}

TEST_F(ElectedReplica, SetsRecordsAsideAfterACutOnlyIfTheRegisterWasRebuilt) {  // N8
  learn([](Topology& next) { next.shards[0].cut = Epoch{10}; });
  EXPECT_TRUE(replica_.prepare_to_lead(world_.now()));
  learn([](Topology& next) { next.is_rebuilt = true; });
  EXPECT_FALSE(replica_.prepare_to_lead(world_.now()));
}

// The next process may begin with the topology of before, and finds no removal in the log.
TEST(ReplicaStart, KnowsWhatHasLeftItsShard) {  // M6
  const auto store = std::make_shared<MemoryStore>();
  Memtable written;
  written.set(kSlotsKey, {{Epoch{1}, Seq{1}}, false, SlotsNote{"", 80}.text()});
  written.seal();
  ASSERT_TRUE(store->write(written, {Epoch{1}, Seq{1}}).has_value());
  ReplicaActor replica({kReplicaNode, Role::member, kShard}, store, {},
                       {kProcess, {}, kSnapshotChunkBytes, 5});
  Conversation world(replica);
  Topology topology = *one_shard();
  topology.shards[0].folders = {{kReplicaNode, 5}};
  const auto read_by = [&](std::uint64_t version) {
    topology.version = version;
    world.tell(TopologyChanged{std::make_shared<const Topology>(topology)});
    if (version == 79) world.tell(LogOpened{world.said<OpenLog>().applied});
    rpc::Request request = get("k");
    request.read = ReadMode::replica;
    world.tell(ClientRequest{{0, "reader"}, std::move(request)});
    world.pass(1s);
    return result_of(world.said<ClientReply>()).code;
  };
  EXPECT_EQ(read_by(79), Errc::moved);
  EXPECT_EQ(read_by(80), Errc::not_found);
}

/// As a crash in the middle of a checkpoint up to event 2 leaves it: with "a" written, "b" not.
class CutShort : public MemoryStore {
 public:
  CutShort() {
    Memtable written;
    written.set("a", {{Epoch{1}, Seq{1}}, false, "new"});
    written.seal();
    EXPECT_TRUE(write(written, {}).has_value());
  }
  Position reached() const override { return {Epoch{1}, Seq{2}}; }
};

// What has been checkpointed was committed, whatever the log knows: without its other half a reader would see
// a state that never was.
TEST(ReplicaStart, ShowsAllOfACheckpointThatWasCutShort) {  // R17
  ReplicaActor replica({kReplicaNode, Role::member, kShard}, std::make_shared<CutShort>(), {},
                       {kProcess, {}, kSnapshotChunkBytes, 5});
  Conversation world(replica);
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].folders = {{kReplicaNode, 5}};
  world.tell(TopologyChanged{topology});
  const auto open = world.said<OpenLog>();
  EXPECT_EQ(open.applied, Position{});
  EXPECT_EQ(open.reached, (Position{Epoch{1}, Seq{2}}));
  FramePacker packer;
  packer.add({EventType::put, "a", "new"});
  packer.add({EventType::put, "b", "new"});
  world.tell(LogRecovered{{packer.finish(kShard, Epoch{1}, {}, Seq{0})}});
  world.tell(LogOpened{open.reached});
  for (const char* key : {"a", "b"}) {
    rpc::Request request = get(key);
    request.read = ReadMode::replica;
    world.tell(ClientRequest{{0, "reader"}, std::move(request)});
    EXPECT_EQ(result_of(world.said<ClientReply>()).value, "new") << key;
  }
}

TEST_F(Replica, AcknowledgesOnlyWhatIsOnItsDisk) {  // R2
  align();
  world_.forget();
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<peer::ReplicaAck>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  const auto ack = world_.said<peer::ReplicaAck>();
  EXPECT_EQ(ack.durable, (Position{Epoch{1}, Seq{1}}));
  EXPECT_EQ(ack.epoch, Epoch{1});
}

TEST_F(Replica, PullsWhatWasLost) {
  align();
  world_.pass(60ms);
  const auto one = frame_of(Epoch{1}, {}, Seq{0}, {{"a", "1"}});
  const auto two = frame_of(Epoch{1}, {Epoch{1}, Seq{1}}, Seq{1}, {{"b", "2"}});
  world_.tell(EventFrame{two});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  const auto pull = world_.said<peer::PullRequest>();
  EXPECT_EQ(pull.from, Position{});
  world_.tell(answer_to(pull, Epoch{1}, {Epoch{1}, Seq{1}}, Seq{1}, *one));
  EXPECT_EQ(world_.said<AppendFrame>().last.seq, Seq{1});
  EXPECT_EQ(world_.said<AppendFrame>().last.seq, Seq{2});  // the live one that had waited
}

TEST_F(Replica, NoticesTheLossOfTheLastEvent) {
  align();
  world_.pass(60ms);
  world_.forget();
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{5}}, Seq{5}, {})});
  EXPECT_TRUE(world_.has_said<peer::PullRequest>());
}

TEST_F(Replica, PullsAFrameThatWasAnnouncedDuringAPull) {
  align();
  world_.pass(60ms);
  world_.forget();
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{1}}, Seq{0}, {})});
  const auto pull = world_.said<peer::PullRequest>();
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{2}}, Seq{0}, {})});
  world_.tell(
      answer_to(pull, Epoch{1}, {Epoch{1}, Seq{1}}, Seq{0}, *frame_of(Epoch{1}, {}, Seq{0}, {{"a", "1"}})));
  EXPECT_EQ(world_.said<peer::PullRequest>().from.seq, Seq{1});
}

TEST_F(Replica, RepeatsItsQuestionUntilThereIsAnAnswerHoweverLate) {
  const auto first = start();
  world_.pass(350ms);
  EXPECT_EQ(world_.said<peer::PullRequest>(), first);
  world_.pass(500ms);
  EXPECT_FALSE(world_.has_said<peer::PullRequest>());  // it backs off
  world_.pass(200ms);
  EXPECT_EQ(world_.said<peer::PullRequest>(), first);
  world_.tell(answer_to(first, Epoch{1}, {}, Seq{}, *frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}})));
  EXPECT_TRUE(world_.has_said<AppendFrame>());
}

TEST_F(Replica, AnAnswerToAnEarlierQuestionDoesNotCount) {  // R5
  align();
  world_.pass(60ms);
  const auto one = frame_of(Epoch{1}, {}, Seq{0}, {{"a", "1"}});
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{2}}, Seq{0}, {{"c", "3"}})});
  const auto first = world_.said<peer::PullRequest>();
  world_.tell(EventFrame{one});  // it had only been late
  world_.said<AppendFrame>();
  world_.pass(350ms);
  const auto second = world_.said<peer::PullRequest>();
  EXPECT_NE(second.request, first.request);
  world_.tell(
      answer_to(first, Epoch{1}, {}, Seq{}, *frame_of(Epoch{1}, {Epoch{1}, Seq{1}}, Seq{0}, {{"b", "2"}})));
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Replica, AlignsOnlyByTheHeadThatItAskedAbout) {  // R3
  align();
  world_.pass(60ms);
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{4}}, Seq{0}, {{"e", "5"}})});
  const auto pull = world_.said<peer::PullRequest>();
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{0}, {{"a", "1"}})});  // the head moves
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.forget();
  world_.tell(answer_to(pull, Epoch{2}, {}, Seq{}));
  world_.pass(100ms);
  EXPECT_FALSE(world_.has_said<peer::ReplicaAck>());
  EXPECT_EQ(world_.said<peer::PullRequest>().from, (Position{Epoch{1}, Seq{1}}));
}

TEST_F(Replica, TakesNoMoreThanItsDiskCanFollow) {
  align();
  const std::string megabyte(1 << 20, 'x');
  Position prev;
  int taken = 0;
  for (int i = 0; i < 100; ++i) {
    world_.tell(EventFrame{frame_of(Epoch{1}, prev, Seq{0}, {{"k", megabyte}})});
    if (!world_.has_said<AppendFrame>()) break;
    prev = world_.said<AppendFrame>().last;
    ++taken;
  }
  EXPECT_EQ(taken, 64);
  world_.forget();
  world_.pass(10s);
  EXPECT_FALSE(world_.has_said<peer::PullRequest>());  // nor does it ask for what it could not take
  EXPECT_EQ(replica_.wake_at() > world_.now(), true);  // nor spin
  world_.tell(EventFrame{frame_of(Epoch{1}, prev, prev.seq, {})});
  world_.tell(Durable{prev});
  world_.tell(EventFrame{frame_of(Epoch{1}, {Epoch{1}, Seq{100}}, Seq{100}, {})});
  world_.pass(60ms);
  EXPECT_EQ(world_.said<peer::PullRequest>().from, prev);
}

TEST_F(Replica, BorrowsMemoryForUncommittedWritesBeyondItsShare) {
  share_->uncommitted.set(1000);
  align();
  const FrameBytes frame = frame_of(Epoch{1}, {}, Seq{0}, {{"k", std::string(5000, 'x')}});
  world_.tell(EventFrame{frame});
  world_.tell(Durable{replica_.head()});
  EXPECT_EQ(share_->replica_work->used(), frame->size() - 1000);
  world_.tell(EventFrame{frame_of(Epoch{1}, replica_.head(), Seq{1}, {})});
  EXPECT_EQ(share_->replica_work->used(), 0U);
}

TEST_F(Replica, AnAnswerToAnEarlierProcessDoesNotCount) {  // R5
  auto pull = start();
  pull.process = kProcess - 1;
  world_.tell(answer_to(pull, Epoch{1}, {}, Seq{}, *frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}})));
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Replica, DropsFramesOfAnEarlierEpoch) {  // R4
  world_.tell(answer_to(start(), Epoch{3}, {}, Seq{}));
  world_.tell(EventFrame{frame_of(Epoch{2}, {}, Seq{0}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Replica, ANewEpochIsAlignedAnew) {
  align();
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}})});
  const auto append = world_.said<AppendFrame>();
  world_.pass(60ms);
  world_.tell(EventFrame{frame_of(Epoch{2}, append.last, Seq{1}, {{"k", "w"}})});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  const auto pull = world_.said<peer::PullRequest>();
  EXPECT_EQ(pull.from, append.last);
  world_.tell(answer_to(pull, Epoch{2}, append.last, Seq{1}));
  EXPECT_EQ(world_.said<AppendFrame>().last, (Position{Epoch{2}, Seq{2}}));
}

TEST_F(Replica, DropsDuplicates) {
  align();
  const auto frame = frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}});
  world_.tell(EventFrame{frame});
  world_.said<AppendFrame>();
  world_.tell(EventFrame{frame});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Replica, IgnoresGarbage) {
  align();
  world_.forget();
  std::string broken = *frame_of(Epoch{1}, {}, Seq{0}, {{"k", "v"}});
  broken.back() = static_cast<char>(broken.back() ^ 1);
  world_.tell(EventFrame{std::make_shared<const std::string>(broken)});
  world_.tell(EventFrame{std::make_shared<const std::string>("garbage")});
  world_.tell(EventFrame{std::make_shared<const std::string>()});
  FramePacker packer;
  packer.add({EventType::put, "k", "v"});
  world_.tell(EventFrame{packer.finish(ShardId{9}, Epoch{1}, {}, Seq{1})});  // another shard's
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

/// With two events of epoch 3 on its disk, of which it knows the first one to be committed. The primary of
/// epoch 4 does not have the second.
class DivergedReplica : public Replica {
 protected:
  static constexpr Epoch kOld{3};
  static constexpr Epoch kNew{4};

  void SetUp() override {
    world_.tell(answer_to(start(), kOld, {}, Seq{}));
    world_.tell(EventFrame{frame_of(kOld, {}, Seq{0}, {{"a", "1"}})});
    world_.tell(EventFrame{frame_of(kOld, {kOld, Seq{1}}, Seq{1}, {{"b", "2"}})});
    world_.tell(Durable{{kOld, Seq{2}}});
    world_.tell(EventFrame{frame_of(kNew, {kNew, Seq{9}}, Seq{9}, {})});
    world_.forget();
  }
  /// Its primary says which epochs its events are of.
  void compare_with(std::vector<EpochRange> theirs) {
    if (!world_.has_said<peer::PullRequest>()) world_.pass(1s);
    auto answer = answer_to(world_.said<peer::PullRequest>(), kNew, {kNew, Seq{9}}, Seq{9});
    answer.outcome = peer::PullOutcome::diverged;
    answer.epochs = std::move(theirs);
    world_.tell(answer);
    world_.tell(LogEpochs{world_.said<ReadEpochs>().token, {{{}, {}, {}}, {kOld, Seq{1}, Seq{2}}}});
  }
  void compare_with_another_history() { compare_with({{{}, {}, {}}, {kNew, Seq{1}, Seq{9}}}); }
  void expect_set_aside_after(Position after) {
    EXPECT_FALSE(world_.has_said<CutLog>());
    EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
    EXPECT_EQ(world_.said<SetAsideWrites>().after, after);
    world_.tell(WritesSetAside{});
  }
};

TEST_F(DivergedReplica, CutsWhatItsNewPrimaryDoesNotHave) {  // R5
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].folders = {{kReplicaNode, 0}};
  world_.tell(TopologyChanged{topology});
  compare_with({{{}, {}, {}}, {kOld, Seq{1}, Seq{1}}, {kNew, Seq{2}, Seq{9}}});
  const Position common = world_.said<CutLog>().at;
  EXPECT_EQ(common, (Position{kOld, Seq{1}}));
  world_.tell(EventFrame{frame_of(kNew, {kOld, Seq{2}}, Seq{2}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_FALSE(world_.has_said<peer::ReplicaAck>());
  world_.tell(LogOpened{common});
  world_.pass(60ms);
  const auto pull = world_.said<peer::PullRequest>();
  EXPECT_EQ(pull.from, common);
  world_.tell(
      answer_to(pull, kNew, {kNew, Seq{2}}, Seq{2}, *frame_of(kNew, common, Seq{2}, {{"b", "other"}})));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  EXPECT_EQ(world_.said<peer::ReplicaAck>().epoch, kNew);
  EXPECT_EQ(read("a"), Errc::ok);
}

/// The primary's frames may come before the topology that says whether this copy's folder was left out.
TEST_F(DivergedReplica, DecidesNothingBeforeItKnowsWhatBeganTheEpoch) {
  compare_with_another_history();
  EXPECT_FALSE(world_.has_said<CutLog>());
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
  EXPECT_EQ(world_.logged().size(), 0U);
  world_.tell(ClientRequest{{0, "reader"}, get("a")});  // of what may be another history
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  auto forced = std::make_shared<Topology>(*one_shard());
  forced->shards[0].epoch = kNew;
  world_.tell(TopologyChanged{forced});
  compare_with_another_history();
  expect_set_aside_after({});
  compare_with_another_history();
  EXPECT_EQ(world_.said<peer::SnapshotRequest>().from_key, "");
}

TEST_F(DivergedReplica, StopsRatherThanCutWhatIsCommitted) {  // R5
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].epoch = kNew;
  topology->shards[0].folders = {{kReplicaNode, 0}};
  world_.tell(TopologyChanged{topology});
  compare_with_another_history();
  EXPECT_FALSE(world_.has_said<CutLog>());
  compare_with_another_history();  // it keeps asking
  ASSERT_EQ(world_.logged().size(), 1U);
  world_.tell(StatusQuery{5});
  const auto report = world_.said<StatusReport>();
  EXPECT_EQ(report.status.state, "diverged");
  EXPECT_FALSE(report.status.ready);
  EXPECT_FALSE(report.status.problem.empty());
  world_.tell(ClientRequest{{0, "reader"}, get("a")});  // this copy is no prefix of the history
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
  world_.tell(EventFrame{frame_of(kNew, {kOld, Seq{2}}, Seq{2}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(DivergedReplica, GivesItsHistoryUpWhenTheChangeThatBeganTheEpochLeftItsFolderOut) {
  auto forced = std::make_shared<Topology>(*one_shard());
  forced->shards[0].epoch = kNew;
  forced->shards[0].folders = {{kPrimaryNode, 1}};
  world_.tell(TopologyChanged{forced});
  compare_with_another_history();
  expect_set_aside_after({});
  compare_with_another_history();
  EXPECT_EQ(world_.said<peer::SnapshotRequest>().from_key, "");
  world_.tell(ClientRequest{{0, "reader"}, get("a")});
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
}

TEST_F(DivergedReplica, MayContestOnceALaterTopologyTrustsItsFolder) {  // R23; --everything --seed 72001395
  Topology topology = *one_shard();
  topology.shards[0].epoch = kNew;
  topology.shards[0].folders = {{kPrimaryNode, 1}};
  world_.tell(TopologyChanged{std::make_shared<Topology>(topology)});
  compare_with_another_history();
  expect_set_aside_after({});
  ASSERT_FALSE(replica_.can_lead());
  topology.shards[0].folders.push_back({kReplicaNode, 0});
  world_.tell(TopologyChanged{std::make_shared<Topology>(topology)});
  compare_with_another_history();
  EXPECT_TRUE(replica_.is_contradicted());
  EXPECT_TRUE(replica_.can_lead());
  world_.tell(ClientRequest{{0, "reader"}, get("a")});
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
}

TEST_F(Replica, IsReadyOnceLevelWithItsPrimaryAndWhileItHearsIt) {
  const auto ready = [&] {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status.ready;
  };
  const auto pull = start();
  EXPECT_FALSE(ready());
  const auto frame = frame_of(Epoch{1}, {}, Seq{1}, {{"k", "v"}});
  world_.tell(answer_to(pull, Epoch{1}, {Epoch{1}, Seq{2}}, Seq{2}, *frame));
  EXPECT_FALSE(ready());
  const auto next = frame_of(Epoch{1}, {Epoch{1}, Seq{1}}, Seq{1}, {{"k", "w"}});
  world_.tell(answer_to(world_.said<peer::PullRequest>(), Epoch{1}, {Epoch{1}, Seq{2}}, Seq{2}, *next));
  EXPECT_TRUE(ready());
  world_.pass(2s);
  EXPECT_FALSE(ready());
}

rpc::Request in_session(const std::string& key, Position seen, std::uint64_t topology_version = 0) {
  rpc::Request request = get(key);
  request.read = ReadMode::replica;
  request.session = std::make_shared<const Session>(Session{topology_version, {{kShard, seen}}});
  return request;
}

TEST_F(Replica, ASessionWaitsForWhatItHasSeen) {
  align();
  world_.tell(ClientRequest{{0, "reader"}, in_session("k", {Epoch{1}, Seq{1}})});
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(EventFrame{frame_of(Epoch{1}, {}, Seq{1}, {{"k", "v"}})});
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply).value, "v");
  ASSERT_NE(reply.call->reply.session, nullptr);
  EXPECT_EQ(reply.call->reply.session->of(kShard), (Position{Epoch{1}, Seq{1}}));
  // What has been seen in an earlier epoch is older than anything of this one.
  world_.tell(ClientRequest{{0, "reader"}, in_session("k", {Epoch{0}, Seq{9}})});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "v");
}

TEST_F(Replica, ASessionIsSentToThePrimaryWhenItHasWaitedForLong) {
  align();
  for (const auto& [seen, version] : {std::pair{Position{Epoch{1}, Seq{1}}, 0}, std::pair{Position{}, 9}}) {
    world_.tell(ClientRequest{{0, "reader"}, in_session("k", seen, static_cast<std::uint64_t>(version))});
    world_.pass(199ms);
    EXPECT_FALSE(world_.has_said<ClientReply>());
    world_.pass(1ms);
    const auto result = result_of(world_.said<ClientReply>());
    ASSERT_EQ(result.code, Errc::moved);
    EXPECT_EQ(result.moved->node_name, "alpha");
  }
}

TEST_F(Replica, NoMoreSessionsWaitThanItHasRoomFor) {
  align();
  for (int i = 0; i < 1'024; ++i)
    world_.tell(ClientRequest{{0, "reader"}, in_session("k", {Epoch{1}, Seq{1}})});
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(ClientRequest{{0, "reader"}, in_session("k", {Epoch{1}, Seq{1}})});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::moved);
}

TEST_F(Replica, ASessionsScanWaitsToo) {
  align();
  rpc::Request request = in_session("k", {Epoch{1}, Seq{1}});
  request.type = rpc::Type::scan;
  request.operations.clear();
  request.scan = std::make_shared<rpc::Scan>(rpc::Scan{kShard, "", "", false, false, 10});
  world_.tell(ClientRequest{{0, "reader"}, request});
  world_.pass(200ms);
  EXPECT_NE(std::get<rpc::ScanReply>(world_.said<ClientReply>().call->reply.body).moved, nullptr);
}

TEST_F(Replica, SessionsThatWaitAreToldWhenItBecomesPrimary) {
  align();
  world_.tell(ClientRequest{{0, "reader"}, in_session("k", {Epoch{1}, Seq{1}})});
  Effects said;
  replica_.hand_over(said);
  ASSERT_EQ(said.sends.size(), 1U);
  EXPECT_EQ(error_of(std::get<ClientReply>(said.sends[0].second)), Errc::unavailable);
}

TEST_F(Replica, AnswersReadsOnly) {
  align();
  world_.tell(ClientRequest{{0, "writer"}, put("k", "v")});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::bad_request);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

}  // namespace
}  // namespace dkv::test
