#include "actors/primary/log_hold.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv {

namespace {
constexpr Duration kLogHoldInterval = 100ms;
// Enough for a failover or a restart. The held log takes room from writers, so it has a size limit too.
constexpr Duration kLongestLogHold = 30s;
constexpr std::uint64_t kMostHeldLogBytes = DiskLevel::kMostReservedBytes;
}  // namespace

void LogHold::tick(TimePoint now) {
  if (now < due_at_ || !rule_ || state_.shard->store == StoreKind::memory) return;
  due_at_ = now + kLogHoldInterval;
  std::erase_if(known_, [&](const auto& entry) { return !contains(state_.shard->replicas, entry.first); });
  const Seq stored = state_.copy.checkpoints().applied().seq;
  for (const NodeId node : state_.shard->replicas) {
    // The store has only committed events, so the previous primary and its in-sync replicas have them too.
    Replica& replica = known_.try_emplace(node, Replica{stored}).first->second;
    replica.synced = std::max(replica.synced, replicas_.durable_on(node));
    if (replica.synced >= stored) {
      replica = {replica.synced, now, commits_.logged_bytes()};
    } else if (!replica.is_given_up) {
      // A shard that lacks copies cannot use the room anyway, and only a replica can end that state.
      if (state_.lacks_copies()) replica.held_since = now;
      replica.is_given_up = now - replica.held_since >= kLongestLogHold ||
                            commits_.logged_bytes() - replica.logged > kMostHeldLogBytes ||
                            is_out_of_space(now);
    }
  }
}

/// Deletes and checkpoints need the rest of the reserve.
bool LogHold::is_out_of_space(TimePoint now) const {
  if (!state_.copy.room().is_low()) return false;
  return !commits_.log_problem().empty() || now < state_.copy.room().disk().ledger().stuck_until.load() ||
         state_.copy.store().disk_level().usable == 0;
}

Seq LogHold::needed_after() const {
  Seq least{UINT64_MAX};
  if (!state_.copy.room().is_low()) return least;  // --log-retain applies
  for (const auto& [node, replica] : known_) {
    if (!replica.is_given_up) least = std::min(least, std::max(replica.synced, replicas_.durable_on(node)));
  }
  return least;
}

}  // namespace dkv
