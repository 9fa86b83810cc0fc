// When a replica or a restarted member may become the primary.
#include "tests/actors/member/member_fixture.hpp"

namespace dkv::test {
namespace {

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
  MemberOptions one = member_options();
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
  void is_registered(std::vector<NodeId> in_sync = {kReplicaNode}, Epoch epoch = Epoch{2}) {
    ShardInfo now = shard();
    now.in_sync = std::move(in_sync);
    now.folders = {{kPrimaryNode, kFolder}, {kReplicaNode, kOtherFolder}};
    now.epoch = epoch;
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
  is_registered({kReplicaNode}, Epoch{3});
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
