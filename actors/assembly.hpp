// Which actors make a node: the topology's members on it, each with its log and checkpoint actors, behind
// one router for each request thread. The same for every world.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/clock/shard_clock.hpp"
#include "actors/keeper/rules.hpp"
#include "actors/member/member_actor.hpp"
#include "actors/primary/primary_actor.hpp"
#include "actors/replica/replica_actor.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/runtime/disk.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/checkpoint/scrubber.hpp"
#include "actors/watch/watch_rules.hpp"
#include "messages/user.hpp"

namespace dkv {

/// So many processes of a node in a row that ended within kSteadyTime of their start, and not cleanly, are a
/// crash loop.
inline constexpr std::uint64_t kCrashLoop = 3;
inline constexpr Duration kSteadyTime = 60s;

struct NodeOptions {
  CopyOptions copy;
  PrimaryOptions primary;
  std::uint64_t log_segment_bytes = std::uint64_t{64} << 20;
  /// Of the log beyond what recovery and in-sync replicas need: kept for other followers.
  std::uint64_t log_retain_bytes = std::uint64_t{256} << 20;
  /// An idle shard keeps all of log_retain_bytes. Otherwise it may keep as little as a quarter.
  bool retains_idle_log = false;
  /// See CompactorOptions.
  std::shared_ptr<std::atomic<bool>> is_compacting = std::make_shared<std::atomic<bool>>(false);
  ScrubOptions scrub;
  /// What a copy of a whole shard is asked for in, at a time.
  std::uint64_t snapshot_chunk_bytes = kSnapshotChunkBytes;
  /// A number that clients cannot know, different in every run of the process.
  std::uint64_t process = 0;
  ReplicaRules replica_rules;
  RegisterRules register_rules;
  bool expects_cluster = false;           // see RegisterOptions
  std::function<bool()> may_raise_format = [] { return true; };  // see RegisterOptions
  std::function<Duration()> unix_time{};  // see RegisterOptions
  LeaseTiming timing;
  MemberRules member_rules;
  std::shared_ptr<NodeVerdicts> verdicts = std::make_shared<NodeVerdicts>();
  /// One for each request thread. Null: each shard commits on its own.
  std::shared_ptr<std::vector<CommitRound>> rounds{};
  /// This process comes after kCrashLoop others that have crashed.
  bool crash_loop = false;
  /// At its start: what the clocks of volatile shards begin with.
  MachineTime machine;
  std::shared_ptr<Measures> measures = std::make_shared<Measures>();
  /// Called for each copy that is assembled, after its storage has been opened.
  std::function<std::shared_ptr<CopyHealth>(const ShardInfo&)> track_health = [](const ShardInfo&) {
    return std::make_shared<CopyHealth>();
  };
  /// Called for each durable copy, after its storage has been opened or found damaged.
  std::function<std::shared_ptr<ShardClock>(const ShardInfo&)> open_clock = [](const ShardInfo&) {
    return std::make_shared<ShardClock>();
  };
  std::function<DiskHealth()> disk_health{};
  /// For the planners. It is called on the keeper's thread.
  std::function<std::vector<peer::CopySize>()> copy_sizes{};
  /// For NodeStatus::problems. Like disk_health, it is called on any request thread, and must not wait.
  std::function<std::vector<NodeCondition>()> problems{};
  /// The request thread of a copy's member and clock. Without it, the shard's id decides.
  std::function<std::size_t(const ShardInfo&)> place_copy{};
  std::optional<User> first_admin{};  // from the credentials of a secure node
  std::size_t threads = 1;   // request threads
  WatchRules watch_rules{};
  SafetyRule shares_time{};  // what a test may break: nodes go by one clock in each shard
};

/// Opens what a member keeps on disk.
struct MemberStorage {
  std::unique_ptr<Disk> log;
  std::shared_ptr<Store> store;
  std::uint64_t incarnation = 0;  // of the folder that both are in
  std::shared_ptr<ShardHistory> history = std::make_shared<ShardHistory>();
};
using OpenStorage = std::function<Result<MemberStorage>(const ShardInfo& shard)>;

/// Opens the folder of the node's keeper, made if missing.
using OpenKeeper = std::function<Result<std::unique_ptr<Disk>>()>;

/// Those of one copy of a shard: what a node gets when it is given one while it runs. If `open_storage`
/// reports corrupt, there is only a clock and a member, which waits for repair.
Result<std::vector<PlacedActor>> assemble_copy(const ShardInfo& shard, NodeId node,
                                               const NodeOptions& options, const OpenStorage& open_storage);

/// All actors of `node`. Each router still has to get TopologyChanged before all else. Errors: whatever
/// `open_storage` or `open_keeper` reports.
Result<std::vector<PlacedActor>> assemble_node(const Topology& topology, NodeId node,
                                               const NodeOptions& options, const OpenStorage& open_storage,
                                               const OpenKeeper& open_keeper);

/// Of these, those that make the register: a registrar on every node, which tells `listeners` what it learns,
/// and a keeper on a keeper's.
Result<void> place_register(std::vector<PlacedActor>& actors, const Topology& file, NodeId node,
                            const NodeOptions& options, const std::vector<Address>& listeners,
                            const OpenKeeper& open_keeper);

}  // namespace dkv
