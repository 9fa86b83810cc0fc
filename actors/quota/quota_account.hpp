// One quota as a node sees it: the last sum of each shard, and what follows from them for writes and for
// eviction. Every use requires QuotaLedger::lock().
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/quota/quota_options.hpp"
#include "actors/runtime/time.hpp"
#include "messages/peer/quota_sums.hpp"
#include "messages/quota.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Where a shard's sums come from.
struct SumSource {
  NodeId node{};  // zero: no report has come yet
  Epoch epoch{};
  std::uint64_t serial = 0;
  std::uint64_t counted_slots = 0;  // the hash in its report
  std::uint64_t owned_slots = 0;    // the hash by this node's topology; 0: it has none
  TimePoint silent_at{};
};

/// What all accounts of a node share.
struct QuotaContext {
  NodeId self{};
  QuotaRules rules{};
  TopologyPtr topology{};
  TimePoint now{};
  std::map<ShardId, SumSource> sources{};  // one for each shard of the topology
  TimePoint serves_since = kNever;         // when this process first had a primary
  bool has_peers = false;                  // other nodes must acknowledge this one's growth
  bool is_report_due = false;              // the others should not wait for the next regular report
  /// The quotas that have changed lately, by prefix hash: whether since the last regular report. Rounds
  /// between regular reports deal only with these.
  std::map<std::uint64_t, bool> active{};
  BudgetPtr queues_in_use = make_budget();  // see VictimQueue
};

class QuotaAccount {
 public:
  enum class Verdict : std::uint8_t { pass, wait, refuse };
  /// How far a write may exceed the limit. See "Writes" in README.md.
  enum class Reserve : std::uint8_t { none, fixed, for_jobs };
  struct Share {
    peer::QuotaSum sum{};
    std::uint64_t known_bytes = 0;  // the last complete count, or the running one if that is higher
  };

  /// `is_new`: the quota was added while this process ran. `context` must outlive the account.
  QuotaAccount(Quota quota, bool is_new, QuotaContext& context);

  const Quota& quota() const { return quota_; }
  std::uint64_t prefix_hash() const { return prefix_hash_; }
  /// Call it for each topology. `quota` has the same prefix.
  void on_topology(const Quota& quota);
  /// After on_topology(), call it for each quota that lies directly within this one.
  void add_inner(std::shared_ptr<const QuotaAccount> inner) { inner_.push_back(std::move(inner)); }
  /// See QuotaContext::active.
  void activate();

  // Sums.

  /// Whether the shard's sums come from this node.
  bool is_local(ShardId shard) const;
  /// For the other nodes. Nothing if the shard has none yet.
  std::optional<peer::QuotaSum> report_of(ShardId shard) const;
  void set_reported(ShardId shard, const peer::QuotaSum& sum);
  /// From a primary on this node.
  void set_local(ShardId shard, peer::QuotaSum sum);
  /// A write on this node has changed a record's size.
  void note_write(std::uint64_t bytes_before, std::uint64_t bytes_after);

  // Writes.

  /// For a write that adds `growth` bytes.
  Verdict judge(std::uint64_t growth, Reserve reserve) const;
  /// Counts a refusal, and explains it.
  Error refuse(std::uint64_t growth);

  // Eviction.

  /// Needs no lock.
  const BudgetPtr& queues_in_use() const { return context_.queues_in_use; }
  /// Whether the shards should have victims ready. Once they have, it stays true down to half the limit.
  bool needs_victims(bool has_victims) const;
  /// What all shards together must evict for this quota. 0 while that is unknown.
  std::uint64_t excess() const;
  /// The most that the other shards must evict before a key of `shard` that expires at `at_ms`.
  std::uint64_t bytes_ahead(ShardId shard, std::uint64_t at_ms) const;
  /// `is_new`: see PrefixCount::is_new().
  void note_evicted(bool is_new);

  // Rounds of reports.

  void begin_round();
  /// Every node that listens has received that round's sums, and answered with its own.
  void end_round() { grown_acknowledged_ = grown_at_round_; }
  bool is_acknowledged() const { return grown_acknowledged_ == grown_; }
  /// Call it whenever a sum has changed. Returns whether shards of this node may have more to evict.
  bool review();

  QuotaStatus status() const;

 private:
  struct Totals {
    std::uint64_t bytes = 0;  // while a shard is counting, a lower bound
    std::uint64_t keys = 0;
    std::uint64_t evictable_bytes = 0;
    std::uint64_t fixed_bytes = 0;   // that have no TTL, or are on a silent shard
    std::uint64_t absent_bytes = 0;  // that have a TTL, on shards that are silent or cannot evict
    std::uint64_t counts = 0;        // changes when a shard counts again
    bool is_counting = false;        // a shard that is not silent has no valid count
    bool is_counted = true;
    bool is_fresh = true;
  };

  const Share* share_of(ShardId shard) const;
  bool concerns(ShardId shard, const SumSource& source) const;
  bool is_silent(const SumSource& source) const { return context_.now >= source.silent_at; }
  bool has_same_slots(const SumSource& source) const;
  Totals totals() const;
  bool is_nearly_full() const;
  std::uint64_t window() const;
  std::uint64_t limit_with(Reserve reserve, const Totals& known) const;
  bool waits_for_count(std::uint64_t growth) const;
  bool waits_for_eviction(std::uint64_t bytes) const;
  std::uint64_t lowest_bytes(const Totals& known) const;
  std::uint64_t whole_excess(const Totals& known) const;
  std::optional<std::uint64_t> inner_excess() const;

  Quota quota_;
  std::uint64_t prefix_hash_;
  std::optional<SlotId> slot_;  // of a prefix with a hash tag
  bool is_new_;
  QuotaContext& context_;
  std::map<ShardId, Share> shares_;
  std::vector<std::shared_ptr<const QuotaAccount>> inner_;

  // Running totals of this node's growth, which deletes do not reduce.
  std::uint64_t grown_ = 0;
  std::uint64_t grown_at_round_ = 0;
  std::uint64_t grown_acknowledged_ = 0;
  std::uint64_t grown_at_settled_ = 0;
  std::optional<std::uint64_t> settled_bytes_;  // the last total from before a count
  std::uint64_t lowest_bytes_ = UINT64_MAX;     // the lowest total under this limit
  std::uint64_t lowest_counts_ = 0;             // its Totals::counts
  bool has_fitted_ = false;                     // a complete count was within this limit
  bool has_changed_ = false;                    // since review()
  bool is_settled_ = false;             // it has no excess and no inner quota, so an outer one can skip it
  std::uint64_t unreported_bytes_ = 0;  // added or removed since the round began

  std::uint64_t refused_writes_ = 0;
  std::uint64_t evicted_keys_ = 0;
  TimePoint refusing_until_{};
  std::uint16_t new_victims_ = 0;  // a bit for each of the last evictions
  TimePoint evicted_at_{};
};

}  // namespace dkv
