// A shard as its primary sees it: the newest records, committed or not, and the newest topology. The
// primary's components share one instance. Only the Journal changes the records and the positions.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "actors/execution/key_lease_rules.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/shard_copy.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/topology.hpp"

namespace dkv {

class QuotaCheck;

struct PrimaryState {
  Address self;
  ShardCopy copy;
  TopologyPtr topology;
  const ShardInfo* shard = nullptr;  // points into `topology`
  Position head{};                   // the last event applied to `copy`
  Epoch epoch{};
  Seq epoch_start{};           // the first event of `epoch`
  SafetyRule owner_check{};    // M6
  SafetyRule enough_copies{};  // R25
  KeyLeaseRules lease_rules{};
  std::size_t max_lease_bytes = SIZE_MAX;    // of copy.reserved().leases()
  std::set<LeaseId> unlogged_revocations{};  // only without KeyLeaseRules::revocation_logged
  QuotaCheck* quotas = nullptr;              // null while the cluster has none

  std::size_t lease_memory_limit() const { return copy.share().waiting.cap(max_lease_bytes); }

  /// Whether the lease may be renewed, and get keys. Only the shard of its slot can tell.
  bool is_live(const LeaseId& id) const {
    const LeaseIndex::Lease* lease = copy.reserved().leases().find(id);
    return lease != nullptr && !lease->value.is_revoked && !unlogged_revocations.contains(id);
  }

  bool owns(std::string_view key) const { return !owner_check || topology->owns(self.shard, key); }

  /// R25: no write is accepted or acknowledged. Events still commit, so that reads and expiry continue.
  bool lacks_copies() const { return enough_copies && has_too_few_in_sync(*topology, *shard); }

  /// The event that must be committed before a record of this version is revealed. A migrated record has a
  /// version from another shard's log, but was committed here before the current epoch began.
  Seq event_of(Position version) const {
    return version.epoch < epoch ? std::min(version.seq, epoch_start) : version.seq;
  }

  /// Deletes a record that has expired, or whose lease has ended. Watches report the cause.
  static Event expiry_of(std::string_view key) { return {EventType::remove, key, {}, kExpired}; }

  /// Deletes a record that belongs to another shard. Watches do not see this event.
  Event foreign_removal(std::string_view key) const {
    return {EventType::remove, key, {}, 0, {Epoch{topology->version}, {}}};
  }

  Address log_address() const { return {self.node, Role::log, self.shard}; }

  /// Logs `text` after the shard's name.
  void log(LogLevel level, const std::string& text, Effects& out) const {
    out.log(level, "shard " + shard->name + ": " + text);
  }
};

}  // namespace dkv
