// The topology: who is in the cluster, which shard owns which slot, and who is its primary. One
// versioned, immutable value: it reaches actors only as a message, and a change is a new value.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/ids.hpp"
#include "messages/quota.hpp"
#include "messages/user.hpp"
#include "topology/slot_map.hpp"

namespace dkv {

struct NodeInfo {
  NodeId id;
  std::string name;
  // Each "host:port".
  std::string http;
  std::string rpc;
  std::string events;
  std::string peer;
  std::string watch;
  std::string zone{};  // nodes of one zone may fail together; empty: not named
  bool operator==(const NodeInfo&) const = default;
};

/// Where a shard's members keep its records and its log.
enum class StoreKind : std::uint8_t {
  lmdb = 0,    ///< on disk
  memory = 1,  ///< in memory: volatile, a restarted member takes a copy from another one
};

/// "lmdb", "memory".
const char* name_of(StoreKind kind);

/// How soon a replica takes over from a silent primary. All nodes of a cluster go by the same.
enum class Failover : std::uint8_t {
  standard = 0,
  fast = 1,
};

/// "standard", "fast".
const char* name_of(Failover failover);

/// A member's data folder, as the register knows it: a wiped disk is a new member.
struct MemberFolder {
  NodeId node;
  std::uint64_t incarnation = 0;  // never 0
  bool operator==(const MemberFolder&) const = default;
};

/// An extra member that takes the place of another one. Both are ordinary members while the pair lasts.
struct StandIn {
  NodeId node;
  NodeId original;
  /// The original goes once the stand-in is in sync. Otherwise the stand-in goes once the original is well.
  bool is_move = false;
  bool operator==(const StandIn&) const = default;
};

struct ShardInfo {
  ShardId id;
  std::string name;
  std::uint32_t weight = 1;  // its share of the slots, relative to the others'; 0: it is to be emptied
  NodeId primary;
  std::vector<NodeId> replicas;  // every other member, in the order they were named
  std::vector<NodeId> in_sync;   // the replicas whose disks a committed write must have reached
  StoreKind store = StoreKind::lmdb;
  Epoch epoch{};             // the topology version in which its primary last began one; 0: not yet
  std::uint64_t change = 0;  // id of the change that made this what it is; 0: the file
  std::vector<MemberFolder> folders{};  // of those members that are known, ordered by node
  std::uint64_t since = 0;              // the topology version in which a command added it; 0: the file's
  Epoch gained{};                       // that began when it was last given slots of another shard; 0: never
  ShardId gained_from{};                // that one,
  Position gained_upto{};               // whose events up to there may concern those slots
  /// Format 7: G1 is suspended until a replica is in sync. Set by a forced promotion, or when a primary that
  /// was already alone gets its second replica.
  bool writes_alone = false;
  /// Format 8: the latest epoch that may have begun without some acknowledged writes. 0: there was none.
  Epoch cut{};
  /// Format 8. A member is in one pair at most, and a pair ends when either of the two is removed.
  std::vector<StandIn> stand_ins{};
  /// Format 8: the replica that is to lead again. 0: the primary is at home. A change of the primary records
  /// the old one here, unless the change names the new one as the home.
  NodeId home{};
  /// Format 9: the members that were added and have never been in sync. make_change() maintains it.
  std::vector<NodeId> new_copies{};
  bool operator==(const ShardInfo&) const = default;
};

/// An acceptor of the register (see actors/keeper/). Which one is not said by its node alone: what kept its
/// promises is a folder, and one that was lost is another keeper, which knows nothing of them.
struct Keeper {
  NodeId node;
  std::uint64_t incarnation = 0;  // of its folder; 0: not known yet, in the file's topology alone
  std::uint64_t since = 1;        // the topology version that made this folder a keeper's
  bool operator==(const Keeper&) const = default;
};

/// No limit to how fast slots move.
inline constexpr std::uint64_t kAnyMoveRate = UINT32_MAX;

/// The limits of both durations in HealSettings.
inline constexpr std::uint64_t kMinHealMs = 1000;
inline constexpr std::uint64_t kMaxHealMs = std::uint64_t{30} * 24 * 3600 * 1000;

struct HealSettings {
  std::uint64_t after_ms = 600'000;  // a copy that is out of sync for so long gets a stand-in; 0: off
  std::uint64_t pause_ms = 0;        // the whole length of the current pause; 0: none
  std::uint64_t paused_in = 0;       // the topology version that the pause was planned from
  bool operator==(const HealSettings&) const = default;
};

/// When a shard last gained or lost slots. See last_moves.hpp.
struct LastMove {
  ShardId shard;
  Position at;   // in that shard's log
  Epoch gained;  // the epoch that the destination began with that migration
  std::string epochs{};  // if it was left without slots: its EpochList::recent(), encoded
  std::vector<NodeId> holders{};  // its primary and in-sync replicas of that time, which all had `at`
  /// A member that is not among `holders`, and the last migration for which it was.
  struct EarlierHolder {
    NodeId node;
    Position at;
    bool operator==(const EarlierHolder&) const = default;
  };
  std::vector<EarlierHolder> earlier_holders{};
  bool operator==(const LastMove&) const = default;
};

struct Topology {
  std::uint64_t version = 1;
  std::uint64_t change = 0;  // id of the change that made it, unlike any other's; 0: the file's topology
  std::uint64_t id = 0;  // of the cluster: made from all of its first topology but addresses; never changes
  std::string name;
  std::vector<NodeInfo> nodes;    // ordered by id
  std::vector<ShardInfo> shards;  // ordered by id
  std::vector<Keeper> keepers;
  SlotMap slots{};
  Failover failover = Failover::standard;  // of the file; never changes
  /// Id of the change that made the nodes and the keepers' seats what they are; 0: the file did.
  std::uint64_t layout = 0;
  /// Nodes that are to be removed, ordered: others get copies of what they have first.
  std::vector<NodeId> leaving;
  /// Id of the change that made `goal` what it is; 0: the file did, and there is none.
  std::uint64_t placement = 0;
  /// Where each slot is to be: those that are elsewhere are on their way (actors/migration/README.md).
  SlotMap goal{};
  /// Most KiB a second of others' records that a shard takes; 0: moves are paused.
  std::uint64_t move_rate = kAnyMoveRate;
  ShardId last_shard{};  // the highest id that any shard ever had; 0: as long as there is no `goal`
  /// Ordered by name, and part of the layout. Empty until the first user command.
  std::vector<User> users{};
  /// A shard accepts writes only while this many copies are in sync, the primary's included. Part of the layout.
  std::uint32_t min_in_sync = 1;
  /// The formats 6 to 9, each of which implies those before it. Actors get only format 9 from the register
  /// (U1). Older ones occur in stored data, and a topology file has none.
  bool transactions = false;
  bool resilience = false;
  bool format_8 = false;
  bool format_9 = false;
  /// An operator has set min_in_sync to 1, which overrides G1. Stored from format 7.
  bool allows_one_copy = false;
  /// Format 7: ordered by prefix, and part of the layout.
  std::vector<Quota> quotas{};
  /// Format 8: the register was rebuilt after most keepers were lost. Never cleared.
  bool is_rebuilt = false;
  /// Format 8: part of the layout.
  HealSettings healing{};
  /// Format 8: nodes that get no primaries and no new copies. Ordered, and part of the layout.
  std::vector<NodeId> drained{};
  /// Format 9: names the register's history. Each rebuild draws a higher number. 0: there was none.
  std::uint64_t history = 0;
  /// Format 9: oldest first, and at most one per shard. Those of removed shards stay.
  std::vector<LastMove> last_moves{};
  /// Format 9: the last nodes that were removed, oldest first. See removed_nodes.hpp.
  std::vector<NodeId> removed_nodes{};
  /// Stores compress their values. Part of the layout. Only format 9 stores it.
  bool compression = false;
  /// Of the node that has reported this topology: see identity.hpp. Not encoded, and 0 in a node's actors.
  std::uint64_t site = 0;

  /// Commands have changed what the file said.
  bool is_changed() const { return layout != 0 || placement != 0; }
  /// nullptr when there is none.
  const NodeInfo* find_node(NodeId id) const;
  const NodeInfo* find_node(std::string_view name) const;
  const ShardInfo* find_shard(ShardId id) const;
  const ShardInfo* find_shard(std::string_view name) const;
  /// The shard that has this record.
  ShardId owner_of(std::string_view key) const;
  /// False only when slots have moved, and the record's are not the shard's: else every router is right.
  bool owns(ShardId shard, std::string_view key) const { return placement == 0 || owner_of(key) == shard; }
  bool operator==(const Topology&) const = default;
};

/// Whether a node has a copy of the shard, whichever part it has.
bool is_member(const ShardInfo& shard, NodeId node);

using TopologyPtr = std::shared_ptr<const Topology>;

/// The slot of a key: XXH3-64 of its hash part, modulo 16384. The hash part is what stands between the
/// first '{' and the next '}', or the whole key where that is absent or empty (Redis Cluster's rule:
/// https://redis.io/docs/reference/cluster-spec/, "Hash tags"). A lease_key() names its slot.
SlotId slot_of(std::string_view key);

/// The slot of all keys with this prefix, if it contains a hash tag.
std::optional<SlotId> slot_of_prefix(std::string_view prefix);

/// A key for OpCode::lease_grant that places the lease in a random slot, durable if possible.
std::string key_in_durable_slot(const Topology& topology, std::uint64_t random);

/// The slot that a record belongs to: its key's, or, of a write's outcome, that of what was written.
SlotId slot_of_record(std::string_view key);

}  // namespace dkv
