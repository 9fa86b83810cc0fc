// What a node says of itself: /v1/status, the rpc status request and `distrikv status` show this.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "messages/condition.hpp"
#include "messages/heal_status.hpp"
#include "messages/ids.hpp"
#include "messages/node_health.hpp"

namespace dkv {

/// A replica as its primary sees it.
struct ReplicaStatus {
  std::string node;
  bool in_sync = false;  // the register says that all that is committed is on its disk
  bool counted = false;  // nothing commits, and no lease holds, without it: in sync, or being admitted
  bool heard = false;    // it has acknowledged something since this primary started
  Seq durable;           // the last event that is on its disk
  std::uint64_t lag_events = 0;  // primary's head less that
  std::uint64_t silent_ms = 0;   // since its last acknowledgement
  bool operator==(const ReplicaStatus&) const = default;
};

/// The size of one copy of a shard.
struct ShardUsage {
  std::uint64_t keys = 0;          // an estimate
  std::uint64_t bytes = 0;         // likewise
  std::uint64_t backed_up_ms = 0;  // Unix time of the last backup that this copy knows of; 0: none
  std::uint64_t live_bytes = 0;    // the part of the store's file that is in use
  std::uint64_t allocated_bytes = 0;  // the store's file
  std::uint64_t log_bytes = 0;        // the log's files
  bool is_compacting = false;
  bool operator==(const ShardUsage&) const = default;
};

/// Counters of a node's requests since it started.
struct NodeUsage {
  std::uint64_t uptime_ms = 0;
  std::uint64_t reads = 0;   // operations and scan pages
  std::uint64_t writes = 0;  // operations
  std::uint64_t errors = 0;
  std::vector<std::uint64_t> latency{};  // requests per bucket of Times::kBounds
  std::uint64_t memory_budget = 0;       // --memory
  std::uint64_t memory_used = 0;         // apart from the page cache
  bool is_exposed = false;               // a port listens beyond loopback
  bool operator==(const NodeUsage&) const = default;
};

/// Keys that transactions have kept locked for 2 s or more, because their home shard has not decided.
struct LockedKeys {
  std::string home;  // the name of the shard that they wait for
  std::uint64_t keys = 0;
  std::uint64_t oldest_ms = 0;
  bool operator==(const LockedKeys&) const = default;
};

/// Transactions over several shards, on one copy.
struct TransactionStatus {
  std::uint64_t commits = 0;   // of those whose home was here, since the process started
  std::uint64_t restarts = 0;  // likewise: attempts that a conflict or a change of the cluster ended
  std::uint64_t pending = 0;   // a primary's transactions, locks, waiters and receipts now
  std::vector<LockedKeys> locked{};
  bool operator==(const TransactionStatus&) const = default;
};

/// The leases of clients, on one copy.
struct KeyLeaseStatus {
  std::uint64_t leases = 0;         // stored on this shard
  std::uint64_t attached_keys = 0;  // keys of this shard that have a lease, on whichever shard
  std::uint64_t expired = 0;  // leases that this copy has expired as the primary, since the process started
  bool operator==(const KeyLeaseStatus&) const = default;
};

/// One local copy of a shard.
struct MemberStatus {
  ShardId shard;
  std::string shard_name;
  bool primary = false;
  bool ready = false;   // a primary serves; a replica has caught up
  std::string state;    // one word for people: starting, serving, catching_up, failed, …
  std::string problem;  // empty, or what is wrong and what to do
  Epoch epoch;
  Seq head;     // the last event appended to the log
  Seq durable;  // the last event on this disk
  Seq commit;   // the last event known committed
  Seq applied;  // the last event checkpointed to the store
  /// A replica: primary's head less its own. A primary that takes slots: records still to come, about.
  std::uint64_t lag_events = 0;
  std::uint64_t gaps_repaired = 0;  // a replica: how often a lost event was noticed and fetched
  /// A replica that takes a copy of the whole shard, or a primary that takes slots of another one: so far.
  std::uint64_t copied_records = 0;
  std::uint64_t copied_bytes = 0;       // likewise
  bool is_volatile = false;             // nothing of it is on disk: it goes with the process
  bool leased = false;                  // a primary: it may acknowledge, and nobody takes over
  std::uint64_t lease_ms = 0;           // and for how long yet; 0 when leased: nobody needs to grant it
  std::vector<ReplicaStatus> replicas;  // a primary's
  ShardUsage usage{};                   // over rpc, only with NodeStatus::usage
  std::string damage{};                 // empty, or what is damaged; over rpc, only with NodeStatus::disk
  std::uint64_t scrubbed_ms = 0;        // Unix time of the last complete scrub; 0: none. Over rpc, likewise
  TransactionStatus transactions{};     // over rpc, likewise
  KeyLeaseStatus key_leases{};          // over rpc, likewise
  /// How fast a replica catches up: the records of a snapshot, or else events. 0: unknown. On the wire it
  /// has the place of a primary's `lease_ms`.
  std::uint64_t fill_per_minute = 0;
  std::optional<CopyProblem> problem_parts{};  // over rpc, only with NodeStatus::conditions
  bool operator==(const MemberStatus&) const = default;
};

/// A keeper of the register as this node sees it.
struct KeeperStatus {
  std::string node;
  bool reached = false;         // it has answered lately, from the folder that the register knows
  std::uint64_t silent_ms = 0;  // since it last did, or since this node's start
  bool operator==(const KeeperStatus&) const = default;
};

/// What the nodes of a secure cluster must agree on, and when an operator must act.
struct TrustStatus {
  std::vector<std::string> node_keys;  // the public keys that the node trusts, in Z85
  std::int64_t renewal_due = 0;        // Unix time from which the certificate's expiry is a problem
  bool operator==(const TrustStatus&) const = default;
};

struct SecurityStatus {
  std::string mode;                      // "off", or the value of --security
  std::vector<std::string> open_ports;   // that serve callers without credentials
  std::int64_t certificate_expires = 0;  // Unix time; 0: the node has no certificate
  std::string certificate_pem{};         // its chain, so that a caller can check it against the caller's CA
  std::vector<std::string> problems{};   // with its credentials, each with what to do
  std::optional<TrustStatus> trust{};    // over rpc, only with Request::with_trust
  bool operator==(const SecurityStatus&) const = default;
};

/// What a node knows of its disk.
struct DiskHealth {
  std::uint64_t recent_repairs = 0;     // replicas that were rebuilt after damage in the last week
  bool is_failing = false;              // that has happened so often that the disk should be replaced
  std::uint64_t scrub_interval_ms = 0;  // --scrub-interval; 0: no background scrub
  bool operator==(const DiskHealth&) const = default;
};

/// What a node knows of one quota.
struct QuotaStatus {
  std::string prefix;
  std::uint64_t max_bytes = 0;
  bool evicts = false;
  std::uint64_t bytes = 0;            // of keys and values, in the whole cluster
  std::uint64_t keys = 0;             // likewise
  std::uint64_t evictable_bytes = 0;  // the part of `bytes` that has a TTL
  bool is_counted = false;            // every shard has reported a complete count
  bool is_fresh = false;              // every shard has reported in the last 2 s
  std::uint64_t refused_writes = 0;   // by this node, since it started or the quota was added
  std::uint64_t evicted_keys = 0;     // likewise
  bool is_refusing = false;           // this node has refused a write in the last minute
  /// Most of this node's recent evictions were of new keys. Only with Request::reads_format_8.
  bool evicts_new_keys = false;
  bool operator==(const QuotaStatus&) const = default;
};

/// The load of one request thread. The first three count from the node's start.
struct ThreadStatus {
  std::uint64_t cpu_ms = 0;
  std::uint64_t busy_ms = 0;   // the time in which it did not wait for work
  std::uint64_t requests = 0;  // of its connections
  std::uint64_t queued_calls = 0;
  std::uint64_t shards = 0;
  std::uint64_t primaries = 0;  // some of `shards`
  bool operator==(const ThreadStatus&) const = default;
};

struct NodeThreads {
  std::vector<ThreadStatus> each{};  // by number
  std::string advice{};              // empty, or which thread is full while cores are idle, and what to change
  bool operator==(const NodeThreads&) const = default;
};

/// Of a node without credentials.
inline SecurityStatus open_node_status() { return {"off", {"http", "rpc", "events", "peer", "watch"}, 0}; }

struct NodeStatus {
  std::string node;
  std::string version;  // of the program
  std::uint64_t topology_version = 0;
  std::uint64_t topology_change = 0;  // id of the change that made it
  bool ready = false;
  bool isolated = false;  // it does not reach a majority of the keepers: what it knows may be old
  std::vector<KeeperStatus> keepers;
  std::vector<MemberStatus> members;
  std::optional<SecurityStatus> security{};  // over rpc, only with Request::whole
  std::optional<NodeUsage> usage{};          // over rpc, only with Request::with_usage
  std::optional<DiskHealth> disk{};          // over rpc, only with Request::with_disk
  /// Of the node as a whole, each with what to do. Over rpc, only with Request::with_problems.
  std::vector<std::string> problems{};
  std::vector<QuotaStatus> quotas{};  // ordered by prefix. Over rpc, likewise
  std::optional<NodeThreads> threads{};  // only with both Request::with_problems and Request::with_usage
  std::optional<HealStatus> healing{};   // only with Request::reads_format_8
  std::optional<NodeHealth> health{};    // only with Request::reads_format_8
  /// Only with Request::with_conditions. Each of `problems` is the text of one of them.
  std::optional<std::vector<NodeCondition>> conditions{};
  bool operator==(const NodeStatus&) const = default;
};

}  // namespace dkv
