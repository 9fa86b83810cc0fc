#include "actors/key_lease/lease_grace.hpp"

#include <algorithm>

namespace dkv {

namespace {
// Long enough for a client to find the new primary and renew.
constexpr Duration kLeaseGracePeriod = 3s;
// A holder survives a shorter outage unaided: it renews the shortest lease with 1.6 s to spare.
constexpr Duration kLongLeaseOutage = 1s;
constexpr Duration kLeaseGraceTick = 200ms;
// A shorter time between two ticks is normal on an idle shard.
constexpr Duration kLeastLeaseOutage = kLeaseGraceTick + 100ms;
// A holder's retries may all miss a shorter recovery.
constexpr Duration kLeastLeaseRecovery = 500ms;
}  // namespace

void LeaseGrace::tick(bool accepts_renewals, TimePoint now) {
  const KeyLeaseRules& rules = state_.lease_rules;
  ticked_at_ = now;
  may_expire_ = false;
  if (state_.copy.reserved().leases().leases() == 0) {
    accepted_at_ = kNever;
    if (!arrivals_.empty()) arrivals_.clear();  // clearing an empty deque is not free
    if (!state_.copy.reserved().leases().error() && topology_ != state_.topology) topology_ = state_.topology;
    return;
  }
  if (accepted_at_ == kNever) accepted_at_ = now;
  if (!accepts_renewals && rules.outage_grace) return;
  if (!topology_) {
    topology_ = state_.topology;
    began_at_ = accepted_at_ = now;
    if (rules.epoch_grace) expires_from_ = now + kLeaseGracePeriod;
  }
  note_arrivals(now);
  if (now - accepted_at_ > kLeastLeaseOutage && rules.outage_grace) note_outage(accepted_at_, now);
  accepted_at_ = now;
  may_expire_ = now >= expires_from_;
  if (may_expire_ && std::exchange(has_deferred_, false)) state_.copy.memtables().expiries().rewind();
}

/// Outages that follow each other closely count as one.
void LeaseGrace::note_outage(TimePoint from, TimePoint now) {
  if (from - outage_ended_at_ >= kLeastLeaseRecovery) outage_began_at_ = from;
  outage_ended_at_ = now;
  if (now - outage_began_at_ > kLongLeaseOutage) expires_from_ = now + kLeaseGracePeriod;
}

/// Slots may arrive for a long time, and each time in a new epoch. That disturbs no other lease's holder.
void LeaseGrace::note_arrivals(TimePoint now) {
  if (topology_ != state_.topology) {
    TopologyPtr before = std::exchange(topology_, state_.topology);
    if (before->slots != topology_->slots && state_.lease_rules.arrival_grace)
      arrivals_.push_back({std::move(before), now + kLeaseGracePeriod});
  }
  if (arrivals_.empty() || now < arrivals_.front().until) return;
  arrivals_.pop_front();
  if (std::exchange(has_deferred_arrival_, false)) has_deferred_ = true;
}

bool LeaseGrace::has_just_arrived(SlotId slot) const {
  return std::ranges::any_of(arrivals_, [&](const Arrival& arrival) {
    return arrival.before->slots[slot.value] != state_.self.shard || !state_.lease_rules.grace_per_slot;
  });
}

TimePoint LeaseGrace::wake_at() const {
  return state_.copy.reserved().leases().leases() == 0 ? kNever : ticked_at_ + kLeaseGraceTick;
}

bool LeaseGrace::defers_expiry(std::string_view key) {
  const auto lease = lease_in(key);
  if (!lease) return false;
  const bool has_restarted =
      !state_.lease_rules.ttl_continues && ticked_at_ < began_at_ + std::chrono::milliseconds(lease->ttl_ms);
  const LeaseIndex::Lease* record = state_.copy.reserved().leases().find(*lease);
  if (record != nullptr && record->value.is_revoked) return false;  // more time is of no use to its holder
  if (!may_expire_ || has_restarted) return has_deferred_ = true;
  if (has_just_arrived(lease->slot)) return has_deferred_arrival_ = true;
  return false;
}

}  // namespace dkv
