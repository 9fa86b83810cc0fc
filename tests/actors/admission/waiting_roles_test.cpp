// A real primary and a real replica, with 1,000 requests that wait for each reason.
#include "actors/replica/replica_actor.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

constexpr std::uint64_t kThousand = 1000;

/// Counts the keys that requests prepare. The key "cold" is not cached.
struct PartlyCachedStore : MemoryStore {
  std::size_t prefetch(std::span<const std::string_view> keys, std::size_t, Uncached* missing,
                       Check) override {
    prepared += keys.size();
    if (missing != nullptr && is_cold && keys.front() == "cold") missing->needed.push_back({0, 1});
    return 0;
  }
  std::size_t prepared = 0;
  bool is_cold = true;
};

class ThousandWaiting : public ::testing::Test {
 protected:
  ThousandWaiting() { options_.has_readers = true; }

  /// Submits 1,000 requests on as many connections, and checks that a GET passes them without a visit.
  void expect_no_delay(Actor& role, Conversation& world, const rpc::Request& waiting) {
    for (std::uint64_t i = 0; i < kThousand; ++i)
      world.deliver(ClientRequest{{0, std::to_string(i)}, waiting});
    world.end_turn();
    ASSERT_FALSE(world.has_said<ClientReply>());
    EXPECT_GT(role.wake_at(), world.now());
    store_->prepared = 0;
    world.tell(ClientRequest{{0, "other"}, get("cached")});
    EXPECT_EQ(result_of(world.said<ClientReply>()).code, Errc::not_found);
    EXPECT_FALSE(world.has_said<ClientReply>());
    EXPECT_EQ(store_->prepared, 1U);
  }
  static void expect_all_answered(Actor& role, Conversation& world) {
    for (std::uint64_t turn = 0; turn < kThousand && role.wake_at() <= world.now(); ++turn) world.end_turn();
    std::uint64_t answered = 0;
    for (; world.has_said<ClientReply>(); ++answered)
      ASSERT_EQ(result_of(world.said<ClientReply>()).code, Errc::not_found);
    EXPECT_EQ(answered, kThousand);
  }
  void load_pages(Conversation& world) {
    store_->is_cold = false;
    while (world.has_said<LoadPages>()) world.tell(PagesLoaded{world.said<LoadPages>().token});
  }

  std::shared_ptr<PartlyCachedStore> store_ = std::make_shared<PartlyCachedStore>();
  CopyOptions options_;
};

class ThousandOnAPrimary : public ThousandWaiting {
 protected:
  ThousandOnAPrimary() {
    primary_.set_lease(kNever);
    world_.end_turn();
    sync();
  }
  void sync() {
    while (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
  }

  Effects made_;
  PrimaryActor primary_{kPrimary, inheritance({}, options_, store_), {}, Epoch{1}, {}, made_};
  Conversation world_{primary_, std::move(made_)};
};

TEST_F(ThousandOnAPrimary, WaitingForTheDiskDelayNoGet) {
  expect_no_delay(primary_, world_, get("cold"));
  load_pages(world_);
  expect_all_answered(primary_, world_);
}

TEST_F(ThousandOnAPrimary, WaitingForHeldSlotsDelayNoGet) {
  const ShardId destination{2};
  Topology topology = *one_shard();
  topology.shards.push_back({destination, "other", 1, kReplicaNode, {}, {}});
  topology.placement = 70;
  topology.goal = topology.slots;
  topology.goal[slot_of("moves").value] = destination;
  world_.tell(TopologyChanged{std::make_shared<const Topology>(topology)});
  sync();
  world_.tell(peer::SlotsRequest{kShard, 7, 1, destination, 70, peer::SlotsWanted::rest, {}, "", 1},
              {kReplicaNode, Role::member, destination});
  expect_no_delay(primary_, world_, get("moves"));
  ++topology.version;
  ++topology.shards[0].change;
  world_.tell(TopologyChanged{std::make_shared<const Topology>(topology)});
  expect_all_answered(primary_, world_);
}

class ThousandOnAReplica : public ThousandWaiting {
 protected:
  ThousandOnAReplica() {
    world_.tell(TopologyChanged{one_shard()});
    world_.tell(LogOpened{});
    const auto pull = world_.said<peer::PullRequest>();
    world_.tell(
        peer::PullReply{kShard, pull.process, pull.request, peer::PullOutcome::ok, Epoch{1}, {}, {}, {}});
  }
  void commit_next_event() {
    FramePacker packer;
    packer.add({EventType::put, "written", "value"});
    const Position last{Epoch{1}, Seq{replica_.head().seq.value + 1}};
    world_.tell(EventFrame{packer.finish(kShard, Epoch{1}, replica_.head(), last.seq)});
    world_.tell(Durable{last});
  }
  static rpc::Request get_after(Position seen, std::uint64_t topology_version = 0) {
    rpc::Request request = get("key");
    request.session = std::make_shared<const Session>(Session{topology_version, {{kShard, seen}}});
    return request;
  }

  ReplicaActor replica_{kReplica, store_, options_, {}};
  Conversation world_{replica_};
};

TEST_F(ThousandOnAReplica, WaitingForTheDiskDelayNoGet) {
  expect_no_delay(replica_, world_, get("cold"));
  load_pages(world_);
  expect_all_answered(replica_, world_);
}

TEST_F(ThousandOnAReplica, WaitingForTheirSessionsDelayNoGet) {
  commit_next_event();
  expect_no_delay(replica_, world_, get_after({Epoch{1}, Seq{3}}));
  commit_next_event();
  EXPECT_FALSE(world_.has_said<ClientReply>());
  commit_next_event();
  expect_all_answered(replica_, world_);
}

TEST_F(ThousandOnAReplica, WaitingForATopologyDelayNoGet) {
  Topology topology = *one_shard();
  expect_no_delay(replica_, world_, get_after({}, ++topology.version));
  world_.tell(TopologyChanged{std::make_shared<const Topology>(topology)});
  expect_all_answered(replica_, world_);
}

}  // namespace
}  // namespace dkv::test
