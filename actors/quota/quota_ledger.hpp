// What a node knows of all quotas. Its primaries enter their sums directly, and its QuotaActor those of the
// other nodes.
//
// They run on several threads. Except for status(), every use of the ledger or an account requires lock().
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "actors/quota/quota_account.hpp"

namespace dkv {

/// A shard or a node that has not reported for so long is no longer waited for.
inline constexpr Duration kQuotaSilence = 2s;

/// For each shard that has slots, a hash of them, which is never 0.
std::map<ShardId, std::uint64_t> hash_slots(const Topology& topology);

class QuotaLedger {
 public:
  using Accounts = std::vector<std::shared_ptr<QuotaAccount>>;

  QuotaLedger() = default;
  QuotaLedger(const QuotaLedger&) = delete;
  QuotaLedger& operator=(const QuotaLedger&) = delete;

  /// Also advances the ledger's time. Read no record while holding it, since that may wait for the disk.
  [[nodiscard]] std::unique_lock<std::mutex> lock(TimePoint now = {});

  /// Whoever gets a topology first calls it. An older one is ignored.
  void learn(const TopologyPtr& topology);
  /// Ordered by prefix. An account whose quota has gone stays usable, but is no longer kept up to date.
  const Accounts& accounts() const { return accounts_; }
  /// See QuotaContext::active.
  Accounts active_accounts() const;
  QuotaContext& context() { return context_; }
  std::vector<QuotaStatus> status() const;

  // For the primaries of this node.

  /// Repeat it at least every 200 ms. False if a later primary has reported, whose sums must stay.
  bool note_primary(ShardId shard, Epoch epoch, std::uint64_t slots_hash);
  /// The shard gets QuotaChanged after the QuotaActor's next turn.
  void wake_later(ShardId shard) { sleepers_.insert(shard); }
  /// Whether the caller must send QuotaChanged to the QuotaActor.
  bool must_wake_actor() { return context_.is_report_due && !std::exchange(is_actor_woken_, true); }

  // For the QuotaActor.

  std::vector<peer::ShardSums> local_sums(const Accounts& accounts) const;
  /// Call it before each regular report. The accounts that have changed since the last one stay active.
  void retire_idle_accounts();
  void on_report(NodeId from, std::uint64_t serial, const std::vector<peer::ShardSums>& shards);
  /// The other nodes that have a primary which is not silent.
  std::set<NodeId> writers() const;
  void begin_round();
  void end_round();
  /// Returns the shards that are to get QuotaChanged.
  std::set<ShardId> review(const Accounts& accounts);

 private:
  void learn_shards();
  void index_accounts();
  void set_source(SumSource& source, const SumSource& next);
  bool is_overdue(const SumSource& source) const;

  mutable std::mutex mutex_;
  QuotaContext context_;
  Accounts accounts_;
  std::map<std::uint64_t, std::shared_ptr<QuotaAccount>> by_hash_;
  std::set<ShardId> sleepers_;
  bool is_actor_woken_ = false;  // for the report that is due
};

}  // namespace dkv
