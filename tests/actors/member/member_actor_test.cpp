// A member starts, leads its shard and hands it over.
#include "tests/actors/member/member_fixture.hpp"

namespace dkv::test {
namespace {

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

TEST_F(Member, ReportsALowDiskWithItsFirstGrant) {
  store_->level = DiskLevel::of(70 << 20, 1 << 30);
  ShardInfo now = shard();
  now.primary = kReplicaNode;
  now.replicas = now.in_sync = {kPrimaryNode};
  now.epoch = Epoch{2};
  auto topology = std::make_shared<Topology>(*topology_);
  topology->shards = {now};
  Effects out;
  member_.on_message({kRegistrar, {}, TopologyChanged{topology}}, world_.now(), out);  // in the same turn
  world_.tell(peer::Heartbeat{kShard, now.epoch, 5, 1}, kOther);
  EXPECT_TRUE(world_.said<peer::CopyCondition>().is_low);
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
  EXPECT_EQ(first.last, (Position{shard().epoch, Seq{7}})) << "the start of the epoch, and its name";
  EXPECT_GT(shard().epoch, Epoch{2});
}

TEST_F(Member, TellsTheRoutersWhenItsShardReturns) {
  become_first_primary();
  const ShardInfo own = shard();
  ShardInfo other = own;
  ++other.id.value;
  chosen(other, 100);
  learn();
  world_.forget();
  chosen(own, own.change);
  learn();
  EXPECT_TRUE(world_.has_said<MemberStarted>());
}

TEST_F(Member, DoesNotBeginAnEpochTwice) {  // R6
  become_first_primary();
  const Position end = head();
  const ShardInfo first = shard();
  ShardInfo later = first;
  ++later.epoch.value;
  world_.forget();
  chosen(later, 100);
  learn();
  chosen(first, first.change);
  open_log(end);
  EXPECT_EQ(member_.primary(), nullptr);
  EXPECT_TRUE(world_.has_said<ProposeChange>());
}

TEST_F(Member, TrustsAPrimaryThatPassesAScrubAfterItsDamage) {
  ShardInfo now = shard();
  std::swap(now.primary, now.replicas.front());
  now.epoch = Epoch{2};
  chosen(now, 100);
  learn();
  world_.tell(StoreDamaged{Error{Errc::corrupt, "a bad page"}});
  const auto blames_primary_after = [&](std::uint64_t process, Epoch answer) {
    world_.tell(peer::SourceChecked{kShard, process, answer}, kOther);
    world_.tell(StatusQuery{});
    return world_.said<StatusReport>().status.problem.find("is damaged too") != std::string::npos;
  };
  const std::uint64_t first = world_.said<peer::DamageReport>().process;
  EXPECT_TRUE(blames_primary_after(first, kDamagedSource));
  EXPECT_TRUE(blames_primary_after(first, now.epoch)) << "that scrub may be older than the damage";
  world_.forget();
  world_.pass(1s);
  EXPECT_FALSE(blames_primary_after(world_.said<peer::DamageReport>().process, now.epoch));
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

// ---- the shard's time

/// Whose machine was booted since the shard's time was kept.
class Guessing : public Member {
 protected:
  explicit Guessing(std::shared_ptr<ShardClock> clock = std::make_shared<ShardClock>(std::nullopt,
                                                                                     MachineTime{}))
      : Member(with(clock)), clock_(std::move(clock)) {}
  static MemberOptions with(std::shared_ptr<ShardClock> clock) {
    MemberOptions how = member_options();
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
  GuessingReplica() : Guessing(std::make_shared<ShardClock>(std::nullopt, MachineTime{}, [] {})) {}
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

TEST_F(GuessingReplica, IsNotCountedBeforeItHasSavedTheShardsTime) {
  EXPECT_FALSE(grants_a_lease()) << "or it could lead by its own clock";
  clock_->learn(5h, world_.now());
  EXPECT_FALSE(grants_a_lease()) << "or it could do so after a restart";
  clock_->note_saved();
  EXPECT_TRUE(grants_a_lease());
}

TEST_F(GuessingReplica, DoesNotWaitForEverForTheTimeOfAPrimaryThatCannotTellIt) {
  EXPECT_FALSE(grants_a_lease());
  world_.pass(2999ms);
  EXPECT_FALSE(grants_a_lease());
  world_.pass(1ms);
  EXPECT_TRUE(grants_a_lease());
}

// ---- hand-over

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

}  // namespace
}  // namespace dkv::test
