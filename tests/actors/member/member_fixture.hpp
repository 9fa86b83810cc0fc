// One member of a shard. The test plays its log, the register and the other member.
#pragma once

#include "actors/member/member_actor.hpp"
#include "actors/store/memory_store.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {

inline constexpr std::uint64_t kProcess = 77;
inline constexpr std::uint64_t kFolder = 10;       // of the member under test
inline constexpr std::uint64_t kOtherFolder = 20;  // of the other one
inline constexpr Address kRegistrar{kPrimaryNode, Role::registrar, {}};
inline constexpr Address kOther{kReplicaNode, Role::member, kShard};

inline MemberOptions member_options() {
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
  DiskLevel disk_level() const override { return level.value_or(MemoryStore::disk_level()); }
  std::string told;
  std::optional<DiskLevel> level;
};

/// The member on node 1, and all that is around it.
class Member : public testing::Test {
 protected:
  explicit Member(MemberOptions how = member_options())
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

}  // namespace dkv::test
