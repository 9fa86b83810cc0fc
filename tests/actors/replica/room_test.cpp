// A replica whose disk is nearly full.
#include "actors/replica/replica_actor.hpp"
#include "actors/store/memory_store.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

struct TightStore : MemoryStore {
  std::uint64_t room() const override { return left; }
  std::uint64_t reusable_bytes() const override { return reusable; }
  std::uint64_t left = 0;
  std::uint64_t reusable = 0;
};

/// The replica has event 1, a large record. The primary has committed events 2 and 3 as well.
class ReplicaWithoutRoom : public testing::Test {
 protected:
  static constexpr std::uint64_t kPlenty = std::uint64_t{1} << 30;
  static constexpr Event kPut{EventType::put, "k", "v"};
  static constexpr Event kDelete{EventType::remove, "large", {}};

  static Position event(std::uint64_t seq) { return {Epoch{1}, Seq{seq}}; }

  static std::shared_ptr<TightStore> filled_store() {
    auto store = std::make_shared<TightStore>();
    Memtable records;
    records.set("large", {event(1), false, std::string(std::size_t{5} << 20, 'x')});
    records.seal();
    EXPECT_TRUE(store->write(records, event(1)).has_value());
    return store;
  }

  void set_in_sync(std::vector<NodeId> in_sync) {
    auto topology = std::make_shared<Topology>(*one_shard(std::move(in_sync)));
    topology->shards[0].folders = {{kReplicaNode, 5}};
    world_.tell(TopologyChanged{topology});
  }

  void start(std::vector<NodeId> in_sync = {}) {
    set_in_sync(std::move(in_sync));
    world_.tell(LogOpened{event(1)});
  }

  void answer_pull(const std::vector<Event>& events, peer::PullOutcome outcome = peer::PullOutcome::ok,
                   Seq commit = Seq{3}) {
    const auto pull = world_.said<peer::PullRequest>();
    FramePacker packer;
    for (const Event& one : events) packer.add(one);
    world_.tell(peer::PullReply{kShard, pull.process, pull.request, outcome, Epoch{1}, event(3), commit,
                                *packer.finish(kShard, Epoch{1}, pull.from, Seq{1})});
  }

  void answer_chunk(const std::string& key) {
    const auto request = world_.said<peer::SnapshotRequest>();
    RecordPacker packer;
    packer.add({key, event(2), "v"});
    world_.tell(peer::SnapshotReply{kShard, request.process, request.request, peer::SnapshotOutcome::ok,
                                    Epoch{1}, event(3), key + "z", packer.finish()});
  }

  void pause_log() {
    start();
    answer_pull({kPut});
    world_.pass(1s);
  }

  bool reports_pause() {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status.problem.ends_with("remove-copy city beta`");
  }

  std::shared_ptr<TightStore> store_ = filled_store();
  CopyOptions options_;
  ReplicaActor replica_{
      {kReplicaNode, Role::member, kShard}, store_, options_, {7, {}, kSnapshotChunkBytes, 5}};
  Conversation world_{replica_};
};

TEST_F(ReplicaWithoutRoom, PausesTheLogUntilThereIsRoom) {
  pause_log();
  answer_pull({kPut, kPut});
  EXPECT_TRUE(reports_pause());
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
  store_->left = kPlenty;
  world_.pass(400ms);
  world_.tell(StatusQuery{1});
  world_.said<StatusReport>();
  EXPECT_FALSE(reports_pause());
  answer_pull({kPut});
  EXPECT_EQ(replica_.head(), event(2));
}

TEST_F(ReplicaWithoutRoom, ReadsAheadWithinTheMemoryBudget) {
  Budget& budget = *options_.share->replica_work;
  pause_log();
  answer_pull({kPut});
  EXPECT_GT(budget.used(), 0U);
  budget.set_limit(budget.used());
  answer_pull({{EventType::put, "other", "v"}});
  EXPECT_EQ(budget.used(), budget.limit());
}

TEST_F(ReplicaWithoutRoom, NeverPausesWhileInSync) {
  start({kReplicaNode});
  answer_pull({kPut});
  EXPECT_EQ(replica_.head(), event(2));
}

TEST_F(ReplicaWithoutRoom, RepeatsThatItIsFullWithEachAcknowledgement) {
  start({kReplicaNode});
  answer_pull({kPut}, peer::PullOutcome::ok, Seq{1});
  world_.forget();  // the primary has missed the report
  world_.tell(Durable{event(2)});
  EXPECT_EQ(world_.said<peer::ReplicaAck>().durable, event(2));
  EXPECT_EQ(world_.said<peer::ReplicaRoom>().headroom.now, 0U);
}

TEST_F(ReplicaWithoutRoom, TakesDeletes) {
  start();
  answer_pull({kDelete});
  EXPECT_EQ(replica_.head(), event(2));
}

TEST_F(ReplicaWithoutRoom, TakesASmallLastStep) {
  start();
  answer_pull({kPut, kPut});
  EXPECT_EQ(replica_.head(), event(3));
}

TEST_F(ReplicaWithoutRoom, TakesALastStepThatDoesNotFitOnlyOnceTheShardNeedsIt) {  // F8
  start({NodeId{3}});
  answer_pull({kPut, kPut});
  EXPECT_EQ(replica_.head(), event(1));
  set_in_sync({});
  world_.pass(400ms);
  answer_pull({kPut, kPut});
  EXPECT_EQ(replica_.head(), event(3));
}

TEST_F(ReplicaWithoutRoom, QueuesNothingBehindABlockedLog) {  // F8
  start();
  world_.tell(LogBlocked{Error{Errc::disk_full, "no space"}});
  answer_pull({kPut, kPut});
  EXPECT_EQ(replica_.head(), event(1));
}

TEST_F(ReplicaWithoutRoom, TakesASnapshotIfTheShardHasShrunk) {
  pause_log();
  answer_pull({kPut});
  answer_pull({kDelete});
  answer_chunk("a");
  EXPECT_TRUE(world_.has_said<BeginImport>());
}

TEST_F(ReplicaWithoutRoom, KeepsItsDataIfASnapshotWouldExpandTheValues) {
  options_.measures->compression_saved_bytes.set(kPlenty);
  pause_log();
  answer_pull({kPut});
  answer_pull({kDelete});
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
}

TEST_F(ReplicaWithoutRoom, KeepsItsDataIfTheDeleteIsNotCommitted) {
  pause_log();
  answer_pull({kPut});
  answer_pull({kDelete}, peer::PullOutcome::ok, Seq{2});
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
}

TEST_F(ReplicaWithoutRoom, KeepsItsDataIfTheDeletedRecordIsWrittenAgain) {
  pause_log();
  answer_pull({kDelete});
  answer_pull({{EventType::put, "large", std::string(std::size_t{5} << 20, 'y')}});
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
}

TEST_F(ReplicaWithoutRoom, RestartsASnapshotOfAnotherHistory) {  // --everything --seed 72001395
  start();
  answer_pull({}, peer::PullOutcome::too_old);
  answer_chunk("a");
  world_.tell(ImportBegun{event(3)});
  world_.tell(LogOpened{event(3)});
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->shards[0].epoch = Epoch{4};
  topology->shards[0].folders = {{kReplicaNode, 5}};
  world_.forget();
  world_.tell(TopologyChanged{topology});
  if (!world_.has_said<peer::PullRequest>()) world_.pass(1s);
  const auto pull = world_.said<peer::PullRequest>();
  peer::PullReply reply{kShard,   pull.process,       pull.request, peer::PullOutcome::diverged,
                        Epoch{4}, {Epoch{4}, Seq{9}}, Seq{9},       {}};
  reply.epochs = {{{}, {}, {}}, {Epoch{4}, Seq{1}, Seq{9}}};
  world_.tell(reply);
  world_.tell(LogEpochs{world_.said<ReadEpochs>().token, {{{}, {}, {}}, {Epoch{1}, Seq{1}, Seq{3}}}});
  EXPECT_FALSE(replica_.is_contradicted());
  EXPECT_TRUE(replica_.is_foreign());
}

TEST_F(ReplicaWithoutRoom, PausesASnapshotUntilTheStoreHasFreePages) {
  start();
  answer_pull({}, peer::PullOutcome::too_old);
  answer_chunk("a");
  world_.tell(ImportBegun{event(3)});
  world_.tell(LogOpened{event(3)});
  world_.said<ImportRecords>();
  world_.tell(RecordsImported{Import::starting_at(event(3))});
  answer_chunk("b");
  world_.pass(2s);
  EXPECT_FALSE(world_.has_said<ImportRecords>());
  EXPECT_FALSE(world_.has_said<peer::SnapshotRequest>());
  store_->reusable = kPlenty;
  world_.pass(400ms);
  answer_chunk("b");
  EXPECT_TRUE(world_.has_said<ImportRecords>());
}

}  // namespace
}  // namespace dkv::test
