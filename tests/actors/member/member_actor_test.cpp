#include "actors/member/member_actor.hpp"

#include "actors/store/memory_store.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

constexpr std::uint64_t kProcess = 77;
constexpr std::uint64_t kFolder = 10;       // of the member under test
constexpr std::uint64_t kOtherFolder = 20;  // of the other one
constexpr Address kRegistrar{kPrimaryNode, Role::registrar, {}};
constexpr Address kOther{kReplicaNode, Role::member, kShard};

MemberOptions options() {
  MemberOptions options;
  options.timing.heartbeat = 100ms;  // as long as a step of these tests
  options.process = kProcess;
  options.incarnation = options.replica.incarnation = kFolder;
  return options;
}

/// Large enough to be worth a prefetch.
struct HintedStore : MemoryStore {
  std::uint64_t shared_pages() override { return std::uint64_t{1} << 30; }
  std::size_t prefetch(std::span<const std::string_view> keys, std::size_t, Uncached*, Check) override {
    for (const std::string_view key : keys) told += key;
    return 0;
  }
  std::string told;
};

/// The member on node 1, and all that is around it.
class Member : public testing::Test {
 protected:
  explicit Member(MemberOptions how = options())
      : member_({kPrimaryNode, Role::member, kShard}, store_, std::move(how)), world_(member_) {
    Effects out;
    member_.on_start(world_.now(), out);
  }

  /// As the register has it, changed by `change` from what it was.
  void chosen(ShardInfo shard, std::uint64_t change) {
    auto topology = std::make_shared<Topology>(*topology_);
    ++topology->version;
    topology->change = shard.change = change;
    topology->shards = {std::move(shard)};
    topology_ = topology;
  }
  const ShardInfo& shard() const { return topology_->shards[0]; }

  /// The register chooses what was proposed last.
  void choose() {
    const ProposeChange proposed = world_.said<ProposeChange>();
    const ShardEdit& edit = proposed.change.shards.at(0);
    EXPECT_EQ(edit.expected, shard().change);
    const bool begins = edit.begins_epoch || edit.next.primary != shard().primary;
    ShardInfo next = edit.next;
    next.epoch = begins ? Epoch{topology_->version + 1} : shard().epoch;
    chosen(std::move(next), proposed.change.id);
    world_.tell(ChangeSettled{proposed.change.id, ChangeOutcome::chosen, topology_, {}}, kRegistrar);
  }
  void learn() { world_.tell(TopologyChanged{topology_}, kRegistrar); }

  /// Its log does what it is told.
  void serve_log() {
    while (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
  }
  void open_log(Position head = {}) {
    world_.tell(RegisterReach{false}, kRegistrar);
    learn();
    world_.said<OpenLog>();
    world_.tell(LogOpened{head});
    say_what_copies_have(head, {});
  }
  /// R22: answers to what a member asks that was started since it was last level.
  void say_what_copies_have(Position own, Position other) {
    if (!world_.has_said<peer::CopyQuery>()) return;
    const auto asked = world_.said<peer::CopyQuery>();
    const auto own_log = world_.said<ReadEpochs>();
    world_.tell(LogEpochs{own_log.token, {{own.epoch, {}, own.seq}}});
    const std::vector<EpochRange> epochs{{other.epoch, {}, other.seq}};
    world_.tell(
        peer::CopyState{kShard, asked.process, asked.request, peer::CopyPart::follows, other.seq, epochs},
        kOther);
  }

  void grant(std::uint64_t folder) {
    world_.pass(100ms);
    const auto beat = world_.said<peer::Heartbeat>();
    world_.tell(peer::LeaseGrant{kShard, beat.epoch, beat.process, beat.sent_ns, folder}, kOther);
  }
  void acknowledge(Position durable, std::uint64_t folder) {
    world_.tell(peer::ReplicaAck{kShard, member_.epoch(), durable, {}, folder}, kOther);
  }

  /// The shard's first primary, alone in its in-sync set, in an epoch of its own.
  void become_first_primary() {
    open_log();
    choose();
    serve_log();
    ASSERT_NE(member_.primary(), nullptr);
    ASSERT_TRUE(member_.holds_lease(world_.now()));
  }
  Position head() { return member_.primary()->published(); }
  /// Node 2 is in sync, with everything that there is.
  void admit_the_other() {
    grant(kOtherFolder);
    acknowledge(head(), kOtherFolder);
    choose();
    grant(kOtherFolder);
    ASSERT_EQ(shard().in_sync, std::vector{kReplicaNode});
    EXPECT_EQ(world_.logged().back(), "shard city: replica beta is in sync");
  }

  Errc put_now(const std::string& key) {
    world_.tell(ClientRequest{{0, "writer"}, put(key, "value")});
    serve_log();
    if (!world_.has_said<ClientReply>()) return Errc::ok;  // it waits
    const auto reply = world_.said<ClientReply>();
    return error_of(reply);
  }

  TopologyPtr topology_ = one_shard();
  std::shared_ptr<HintedStore> store_ = std::make_shared<HintedStore>();
  MemberActor member_;
  Conversation world_;
};

TEST_F(Member, PrefetchesOnlyWhileItAnswersReads) {
  rpc::Request request;
  request.operations.push_back({OpCode::get, "k", {}});
  const auto hinted = [&] {
    member_.prefetch(std::vector<const rpc::Request*>{&request, &request});
    return std::exchange(store_->told, {});
  };
  EXPECT_EQ(hinted(), "");  // it has no role
  open_log();
  EXPECT_EQ(hinted(), "");  // a replica that is starting
  choose();
  EXPECT_EQ(hinted(), "");  // a primary that is starting
  serve_log();
  EXPECT_EQ(hinted(), "kk");
}

TEST_F(Member, AdmitsNoReplicaByWhatItsLostFolderHad) {
  become_first_primary();
  grant(kOtherFolder);
  world_.forget();
  grant(kOtherFolder + 1);            // it was wiped meanwhile, and has a new folder
  acknowledge(head(), kOtherFolder);  // sent before that, and late
  world_.pass(100ms);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  EXPECT_EQ(member_.primary()->durable_on(kReplicaNode), Seq{});
  acknowledge(head(), kOtherFolder + 1);
  const auto proposed = world_.said<ProposeChange>();
  EXPECT_EQ(proposed.change.shards.at(0).next.folders.back().incarnation, kOtherFolder + 1);
}

TEST_F(Member, DoesNotLeadWithAnotherFolderThanTheRegistered) {  // R14
  ShardInfo now = shard();
  now.folders = {{kPrimaryNode, kFolder - 1}, {kReplicaNode, kOtherFolder}};
  now.epoch = Epoch{2};
  chosen(now, 100);
  open_log();
  world_.pass(10s);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  EXPECT_EQ(put_now("k"), Errc::unavailable);
}

TEST_F(Member, LeadsInAnEpochThatItsOwnProcessBegan) {  // R6
  ShardInfo now = shard();
  now.folders = {{kPrimaryNode, kFolder}};
  now.epoch = Epoch{2};
  chosen(now, 100);
  open_log({Epoch{2}, Seq{5}});
  EXPECT_EQ(put_now("k"), Errc::unavailable);
  choose();
  EXPECT_EQ(member_.epoch(), shard().epoch);
  const auto first = world_.said<AppendFrame>();
  EXPECT_EQ(first.last, (Position{shard().epoch, Seq{6}}));
  EXPECT_GT(shard().epoch, Epoch{2});
}

/// As behind a link on which a large write takes longer than anybody waits.
TEST_F(Member, DropsAReplicaThatHoldsUpAllWrites) {
  become_first_primary();
  admit_the_other();
  world_.tell(ClientRequest{{0, "writer"}, put("k", "large")});
  serve_log();
  for (int i = 0; i < 15; ++i) grant(kOtherFolder);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  for (int i = 0; i < 10 && !world_.has_said<ProposeChange>(); ++i) grant(kOtherFolder);
  choose();
  EXPECT_TRUE(shard().in_sync.empty());
  world_.pass(100ms);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

// ---- a stop that is planned

class InSync : public Member {
 protected:
  void SetUp() override {
    become_first_primary();
    admit_the_other();
    world_.forget();
  }
  /// What the replica says when it is stopped.
  void hear_farewell() {
    world_.tell(peer::LeaseGrant{kShard, member_.epoch(), kProcess, 0, kOtherFolder}, kOther);
  }
  /// Its heartbeats are not answered.
  void pass_silently(int heartbeats) {
    for (int i = 0; i < heartbeats; ++i) world_.pass(100ms);
  }
};

TEST_F(InSync, AReplicaThatWasStoppedIsSoonDropped) {
  EXPECT_EQ(put_now("k"), Errc::ok);
  hear_farewell();
  world_.pass(199ms);
  EXPECT_FALSE(world_.has_said<ProposeChange>()) << "its primary may be about to be stopped, too";
  EXPECT_TRUE(member_.holds_lease(world_.now()));
  pass_silently(1);
  EXPECT_FALSE(world_.has_said<ClientReply>()) << "it counts until the register has dropped it (R13)";
  choose();
  EXPECT_TRUE(shard().in_sync.empty());
  EXPECT_NE(world_.logged().back().find("beta was stopped"), std::string::npos) << world_.logged().back();
  world_.end_turn();
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(InSync, AReplicaThatIsBackAtOnceIsNotDropped) {
  hear_farewell();
  for (int i = 0; i < 10; ++i) grant(kOtherFolder);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
}

TEST_F(InSync, ALeaseEndsBetweenTwoReviews) {  // R7
  Duration left{};
  while (member_.holds_lease(world_.now() + left)) left += 1ms;
  world_.pass(left - 1ms);
  world_.tell(ClientRequest{{0, "reader"}, get("k")});
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::ok);
  world_.pass(1ms);
  world_.tell(ClientRequest{{0, "reader"}, get("k")});
  EXPECT_TRUE(!world_.has_said<ClientReply>() || error_of(world_.said<ClientReply>()) != Errc::ok);
}

TEST_F(InSync, AReplicaThatWentBackIsDroppedWithoutWaitingForAReview) {  // R24
  const auto report = [&](Position durable, std::uint64_t process) {
    world_.tell(peer::ReplicaAck{kShard, member_.epoch(), durable, process | peer::kProcessBit, kOtherFolder},
                kOther);
  };
  report(head(), 1);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  report({}, 2);
  EXPECT_TRUE(world_.said<ProposeChange>().change.shards.at(0).next.in_sync.empty());
}

TEST_F(InSync, AFarewellProlongsNoLease) {
  pass_silently(9);
  hear_farewell();
  pass_silently(1);
  EXPECT_FALSE(member_.holds_lease(world_.now()));
}

TEST_F(InSync, APrimaryThatIsStoppedDropsNobody) {
  world_.tell(Stopping{});
  hear_farewell();
  pass_silently(20);
  EXPECT_FALSE(world_.has_said<ProposeChange>()) << "or one copy alone could begin again";
}

TEST_F(InSync, ABusyReplicaHasASlowDiskOnlyIfWritesWaitForIt) {
  auto three = std::make_shared<Topology>(*topology_);
  three->resilience = true;
  three->min_in_sync = 2;
  three->nodes.emplace_back().id = NodeId{9};
  three->shards[0].replicas.push_back(NodeId{9});
  topology_ = three;
  chosen(shard(), 999);
  learn();
  const auto problem_after = [&](int heartbeats) {
    for (int i = 0; i < heartbeats; ++i) grant(kOtherFolder);
    world_.tell(peer::CopyCondition{.shard = kShard, .is_busy = true}, kOther);
    world_.tell(StatusQuery{});
    return world_.said<StatusReport>().status.problem;
  };
  EXPECT_EQ(problem_after(12), "");
  put_now("key");
  const std::string problem = problem_after(8);
  EXPECT_NE(problem.find("node beta has a slow disk"), std::string::npos) << problem;
}

// ---- hand-over

/// Whose machine was booted since the shard's time was kept.
class Guessing : public Member {
 protected:
  explicit Guessing(std::shared_ptr<ShardClock> clock = std::make_shared<ShardClock>(std::nullopt,
                                                                                     MachineTime{}))
      : Member(with(clock)), clock_(std::move(clock)) {}
  static MemberOptions with(std::shared_ptr<ShardClock> clock) {
    MemberOptions how = options();
    how.copy.clock = std::move(clock);
    return how;
  }
  /// As it was registered by an earlier process.
  void start() {
    ShardInfo now = shard();
    now.folders = {{kPrimaryNode, kFolder}};
    now.epoch = Epoch{2};
    chosen(now, 100);
    open_log();
  }

  std::shared_ptr<ShardClock> clock_;
};

TEST_F(Guessing, GivesOthersAMomentToTellTheShardsTimeBeforeItLeads) {
  start();
  world_.pass(999ms);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  world_.pass(1ms);
  say_what_copies_have({}, {});
  choose();
  EXPECT_TRUE(clock_->is_known()) << "who leads knows best";
}

TEST_F(Guessing, LeadsAtOnceWhenItIsTold) {
  clock_->learn(5h, world_.now());
  start();
  EXPECT_TRUE(world_.has_said<ProposeChange>());
}

class GuessingReplica : public Guessing {
 protected:
  void SetUp() override {
    ShardInfo now = shard();
    now.primary = kReplicaNode;
    now.replicas = {kPrimaryNode};
    now.folders = {{kReplicaNode, kOtherFolder}};
    now.epoch = Epoch{2};
    chosen(now, 100);
    open_log();
  }
  bool grants_a_lease() {
    world_.tell(peer::Heartbeat{kShard, Epoch{2}, 5, 1}, kOther);
    return world_.has_said<peer::LeaseGrant>();
  }
};

TEST_F(GuessingReplica, IsNotCountedBeforeItKnowsTheShardsTime) {
  EXPECT_FALSE(grants_a_lease()) << "or it could lead by its own clock";
  clock_->learn(5h, world_.now());
  EXPECT_TRUE(grants_a_lease());
}

TEST_F(GuessingReplica, DoesNotWaitForEverForTheTimeOfAPrimaryThatCannotTellIt) {
  EXPECT_FALSE(grants_a_lease());
  world_.pass(2999ms);
  EXPECT_FALSE(grants_a_lease());
  world_.pass(1ms);
  EXPECT_TRUE(grants_a_lease());
}

class HandingOver : public Member {
 protected:
  void SetUp() override {
    become_first_primary();
    admit_the_other();
    world_.forget();
  }
  ControlReport answer() { return world_.said<ControlReport>(); }
};

TEST_F(HandingOver, StopsThenWaitsForItsHeirThenAsksTheRegister) {  // R16
  EXPECT_EQ(put_now("before"), Errc::ok);
  world_.tell(HandOver{7, {}});
  EXPECT_EQ(put_now("after"), Errc::unavailable);
  EXPECT_FALSE(world_.has_said<ProposeChange>());  // what was taken before is not on the heir's disk yet
  acknowledge(head(), kOtherFolder);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);  // of the first write
  world_.pass(100ms);
  EXPECT_FALSE(member_.holds_lease(world_.now()));
  EXPECT_FALSE(world_.has_said<ControlReport>());
  choose();
  EXPECT_EQ(shard().primary, kReplicaNode);
  EXPECT_EQ(shard().in_sync, std::vector{kPrimaryNode});  // it has everything, too
  const ControlReport report = answer();
  EXPECT_EQ(report.token, 7U);
  EXPECT_EQ(report.code, Errc::ok) << report.text;
  EXPECT_NE(member_.replica(), nullptr);
}

/// What it took then it could never answer: whoever asked would not know whether that was done.
TEST_F(HandingOver, TakesNothingOnceItKnowsThatItHasHandedOver) {
  world_.tell(HandOver{7, {}});
  world_.pass(100ms);
  const auto proposed = world_.said<ProposeChange>();
  ShardInfo next = proposed.change.shards.at(0).next;
  next.epoch = Epoch{topology_->version + 1};
  chosen(std::move(next), proposed.change.id);
  world_.deliver(ChangeSettled{proposed.change.id, ChangeOutcome::chosen, topology_, {}}, kRegistrar);
  world_.deliver(ClientRequest{{0, "writer"}, put("k", "of the same turn")});
  world_.end_turn();
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::unavailable);
}

TEST_F(HandingOver, ServesOnWhenTheRegisterDoesNotTakeIt) {
  world_.tell(HandOver{7, kReplicaNode});
  world_.pass(100ms);
  const auto proposed = world_.said<ProposeChange>();
  EXPECT_FALSE(member_.holds_lease(world_.now()));  // R13: until it is known
  world_.tell(ChangeSettled{proposed.change.id, ChangeOutcome::lost, topology_, {}}, kRegistrar);
  EXPECT_EQ(answer().code, Errc::unavailable);
  grant(kOtherFolder);
  EXPECT_TRUE(member_.holds_lease(world_.now()));
  EXPECT_EQ(put_now("again"), Errc::ok);
}

TEST_F(HandingOver, IsGivenUpWhenTheHeirLags) {
  Position reached = head();
  for (int i = 0; i < 8; ++i) EXPECT_EQ(put_now("one of what takes long"), Errc::ok);
  world_.tell(HandOver{7, {}});
  serve_log();  // the frame that was held
  for (int i = 0; i < 51; ++i) {
    grant(kOtherFolder);
    if (i % 8 == 0) acknowledge({reached.epoch, Seq{++reached.seq.value}}, kOtherFolder);
  }
  while (world_.has_said<ClientReply>()) world_.said<ClientReply>();
  EXPECT_EQ(answer().code, Errc::unavailable);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  EXPECT_EQ(put_now("again"), Errc::ok);
}

TEST_F(HandingOver, IsRefusedToOneThatIsNotInSync) {
  world_.tell(HandOver{7, NodeId{9}});
  EXPECT_EQ(answer().code, Errc::unavailable);
  EXPECT_EQ(put_now("serves"), Errc::ok);
}

// ---- what a replica becomes

class Following : public Member {
 protected:
  using Member::Member;
  /// Node 2 leads; node 1 is a replica of it, in sync or not.
  void SetUp() override { follow({kPrimaryNode}); }
  void follow(std::vector<NodeId> in_sync) {
    begin_registered(kReplicaNode, kPrimaryNode, std::move(in_sync));
  }
  /// In an epoch that is not of its process's making.
  void begin_registered(NodeId primary, NodeId replica, std::vector<NodeId> in_sync) {
    ShardInfo now = shard();
    now.primary = primary;
    now.replicas = {replica};
    now.in_sync = std::move(in_sync);
    now.folders = {{kPrimaryNode, kFolder}, {kReplicaNode, kOtherFolder}};
    now.epoch = Epoch{2};
    chosen(now, 100);
    open_log(kHead);
    if (primary == kPrimaryNode) return;
    const auto pull = world_.said<peer::PullRequest>();  // it has everything
    world_.tell(
        peer::PullReply{
            kShard, pull.process, pull.request, peer::PullOutcome::ok, Epoch{2}, kHead, kHead.seq, {}, {}},
        kOther);
  }
  static constexpr Position kHead{Epoch{2}, Seq{5}};
  void hear_heartbeat() { world_.tell(peer::Heartbeat{kShard, shard().epoch, 5, 1}, kOther); }
  void be_made_primary() {
    ShardInfo now = shard();
    now.primary = kPrimaryNode;
    now.replicas = now.in_sync = {kReplicaNode};
    now.epoch = Epoch{3};
    chosen(now, 101);
    learn();
    choose();
    serve_log();
    grant(kOtherFolder);
  }
};

TEST_F(Following, ServesAtOnceWhenItsPrimaryHandsOver) {
  hear_heartbeat();
  be_made_primary();
  EXPECT_TRUE(member_.holds_lease(world_.now()));
}

TEST_F(Following, IsReadyOnlyWhileInSync) {
  world_.tell(StatusQuery{1});
  EXPECT_TRUE(world_.said<StatusReport>().status.ready);
  ShardInfo dropped = shard();
  dropped.in_sync.clear();
  chosen(dropped, 101);
  learn();
  world_.tell(StatusQuery{2});
  const MemberStatus status = world_.said<StatusReport>().status;
  EXPECT_FALSE(status.ready);
  EXPECT_EQ(status.state, "joining");
}

TEST_F(Following, TakesItsLeaseBackWhenItIsStopped) {
  hear_heartbeat();
  EXPECT_EQ(world_.said<peer::LeaseGrant>().sent_ns, 1U);
  const peer::LeaseGrant farewell{kShard, shard().epoch, 5, 0, kFolder};
  world_.tell(Stopping{});
  EXPECT_EQ(world_.said<peer::LeaseGrant>(), farewell);
  EXPECT_EQ(world_.last_to(), kOther);
  hear_heartbeat();
  EXPECT_EQ(world_.said<peer::LeaseGrant>(), farewell) << "it gives no other";
  world_.pass(5s);
  EXPECT_FALSE(world_.has_said<ProposeChange>()) << "nor does it take over";
}

MemberOptions options_in_a_crash_loop() {
  MemberOptions one = options();
  one.lets_others_go_first = 60s;
  return one;
}
class InACrashLoop : public Following {  // R18
 protected:
  InACrashLoop() : Following(options_in_a_crash_loop()) {}
  void SetUp() override {}
  /// The registered primary again.
  void is_registered(std::vector<NodeId> in_sync) {
    begin_registered(kPrimaryNode, kReplicaNode, std::move(in_sync));
  }
};

TEST_F(InACrashLoop, LetsAnotherGoFirst) {
  is_registered({kReplicaNode});
  world_.pass(2s);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  world_.pass(2s);
  say_what_copies_have(kHead, kHead);
  EXPECT_TRUE(world_.has_said<ProposeChange>()) << "nobody has";
}

TEST_F(InACrashLoop, LeadsAtOnceWhenItIsHandedTheShard) {
  follow({kPrimaryNode});
  hear_heartbeat();
  be_made_primary();
  EXPECT_TRUE(member_.holds_lease(world_.now()));
}

TEST_F(InACrashLoop, IsLikeAnyOtherOnceItHasLasted) {
  is_registered({kReplicaNode});
  world_.pass(4s);
  say_what_copies_have(kHead, kHead);
  choose();
  serve_log();
  acknowledge(head(), kOtherFolder);
  for (int i = 0; i < 560; ++i) grant(kOtherFolder);
  world_.forget();
  ShardInfo now = shard();  // as when its slots change
  now.epoch = Epoch{topology_->version + 1};
  chosen(now, 300);
  learn();
  world_.said<OpenLog>();
  world_.tell(LogOpened{{Epoch{2}, Seq{5}}});
  EXPECT_TRUE(world_.has_said<ProposeChange>());
}

// ---- R22: a restarted process does not know whether its folder is whole

class Restarted : public Following {
 protected:
  void SetUp() override {}
  void is_registered(std::vector<NodeId> in_sync = {kReplicaNode}) {
    ShardInfo now = shard();
    now.in_sync = std::move(in_sync);
    now.folders = {{kPrimaryNode, kFolder}, {kReplicaNode, kOtherFolder}};
    now.epoch = Epoch{2};
    chosen(now, 100);
    world_.tell(RegisterReach{false}, kRegistrar);
    learn();
    world_.said<OpenLog>();
    world_.tell(LogOpened{kHead});
  }
  bool wants_to_lead() const { return world_.has_said<ProposeChange>(); }
  MemberStatus status() {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status;
  }
};

TEST_F(Restarted, SaysWhyNobodyLeads) {
  is_registered();
  EXPECT_EQ(status().state, "comparing");
  EXPECT_NE(status().problem.find("beta"), std::string::npos) << status().problem;
  say_what_copies_have(kHead, {Epoch{2}, Seq{6}});
  EXPECT_EQ(status().state, "contradicted");
  EXPECT_FALSE(status().ready);
}

TEST_F(Restarted, SaysThatTheRegisterNamesAnotherFolder) {
  ShardInfo now = shard();
  now.in_sync = {kReplicaNode};
  now.folders = {{kPrimaryNode, kFolder + 1}, {kReplicaNode, kOtherFolder}};
  now.epoch = Epoch{2};
  chosen(now, 100);
  open_log(kHead);
  EXPECT_EQ(status().state, "replaced");
}

TEST_F(Restarted, SaysThatItIsEmptyAndNoCopyIsKnownToBeWhole) {
  ShardInfo now = shard();
  now.folders = {};
  now.epoch = Epoch{2};
  chosen(now, 100);
  open_log();
  EXPECT_EQ(status().state, "empty");
}

TEST_F(Restarted, LeadsOnceTheOthersHaveNoMore) {
  is_registered();
  EXPECT_FALSE(wants_to_lead());
  say_what_copies_have(kHead, {Epoch{2}, Seq{4}});
  EXPECT_TRUE(wants_to_lead());
}

TEST_F(Restarted, DoesNotLeadBesideACopyThatHasMore) {
  is_registered();
  say_what_copies_have(kHead, {Epoch{2}, Seq{6}});
  world_.pass(10s);
  EXPECT_FALSE(wants_to_lead());
}

TEST_F(Restarted, AsksForNobodyToBeNamedWhenACopyThatIsNotInSyncHasMore) {
  is_registered({});
  say_what_copies_have(kHead, {Epoch{2}, Seq{6}});
  world_.pass(10s);
  EXPECT_TRUE(world_.said<ProposeChange>().change.shards[0].next.folders.empty());
}

TEST_F(Restarted, PassesOverThoseWhoStayAwayAfterAWhile) {
  is_registered();
  world_.tell(LogEpochs{world_.said<ReadEpochs>().token, {{Epoch{2}, {}, Seq{5}}}});
  world_.pass(2900ms);
  EXPECT_FALSE(wants_to_lead());
  world_.pass(200ms);
  EXPECT_TRUE(wants_to_lead());
}

TEST_F(Restarted, WaitsForAllWhenItHasNothingOfTheNewestEpoch) {  // files of it were lost
  ShardInfo now = shard();
  now.in_sync = {kReplicaNode};
  now.folders = {{kPrimaryNode, kFolder}, {kReplicaNode, kOtherFolder}};
  now.epoch = Epoch{3};
  chosen(now, 100);
  world_.tell(RegisterReach{false}, kRegistrar);
  learn();
  world_.said<OpenLog>();
  world_.tell(LogOpened{kHead});
  world_.tell(LogEpochs{world_.said<ReadEpochs>().token, {{Epoch{2}, {}, Seq{5}}}});
  world_.pass(60s);
  EXPECT_FALSE(wants_to_lead());
}

TEST_F(Following, WaitsOutItsLastAnswerWhenItTakesOver) {  // R10
  hear_heartbeat();
  const TimePoint answered = world_.now();
  world_.pass(1600ms);
  choose();
  serve_log();
  EXPECT_TRUE(member_.holds_lease(world_.now()));
  EXPECT_GE(world_.now() - answered, 1500ms);
}

TEST_F(Following, ForcedIsPrimaryThoughNotInSyncAndForgetsTheOthersFolders) {
  ShardInfo now = shard();
  now.in_sync = {};
  chosen(now, 102);
  learn();
  world_.pass(3s);
  EXPECT_FALSE(world_.has_said<ProposeChange>());  // R14
  world_.tell(ForcePromotion{9});
  choose();
  EXPECT_EQ(shard().primary, kPrimaryNode);
  EXPECT_TRUE(shard().in_sync.empty());
  EXPECT_EQ(shard().folders, (std::vector<MemberFolder>{{kPrimaryNode, kFolder}}));
  const auto report = world_.said<ControlReport>();
  EXPECT_EQ(report.code, Errc::ok);
  EXPECT_NE(report.text.find("2-5"), std::string::npos) << report.text;
  serve_log();
  EXPECT_FALSE(member_.holds_lease(world_.now()));  // those who count for the old one hear of it first
  world_.pass(1500ms);
  EXPECT_TRUE(member_.holds_lease(world_.now()));
}

TEST_F(Following, IsNotForcedWhileNoMajorityOfKeepersIsReached) {
  world_.tell(RegisterReach{true}, kRegistrar);
  world_.tell(ForcePromotion{9});
  EXPECT_EQ(world_.said<ControlReport>().code, Errc::unavailable);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
}

TEST_F(Following, ForcedWithoutThoseMissingHasALostRegisterBeginAnewAndIsPrimaryThen) {
  world_.tell(RegisterReach{true}, kRegistrar);
  world_.tell(ForcePromotion{9, true});
  world_.said<BeginRegisterAnew>();
  EXPECT_EQ(world_.said<ControlReport>().code, Errc::unavailable);
  EXPECT_FALSE(world_.has_said<ProposeChange>());
  world_.tell(RegisterReach{false}, kRegistrar);
  world_.tell(ForcePromotion{10, true});
  choose();
  EXPECT_EQ(shard().primary, kPrimaryNode);
  EXPECT_EQ(world_.said<ControlReport>().code, Errc::ok);
}

}  // namespace
}  // namespace dkv::test
