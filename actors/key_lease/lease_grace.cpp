#include "actors/key_lease/lease_grace.hpp"

namespace dkv {

namespace {
// Long enough for a client to find the new primary and renew.
constexpr Duration kLeaseGracePeriod = 3s;
// A holder survives a shorter outage unaided: it renews the shortest lease with 1.6 s to spare.
constexpr Duration kLongLeaseOutage = 1s;
constexpr Duration kLeaseGraceTick = 200ms;
}  // namespace

void LeaseGrace::tick(bool accepts_renewals, TimePoint now) {
  const KeyLeaseRules& rules = state_.lease_rules;
  ticked_at_ = now;
  may_expire_ = false;
  if (state_.copy.leases().leases() == 0) {
    accepted_at_ = kNever;
    if (!state_.copy.leases().error()) epoch_ = state_.epoch;
    return;
  }
  if (accepted_at_ == kNever) accepted_at_ = now;
  if (!accepts_renewals && rules.outage_grace) return;
  if (std::exchange(epoch_, state_.epoch) != state_.epoch) {
    epoch_began_at_ = accepted_at_ = now;
    if (rules.epoch_grace) expires_from_ = now + kLeaseGracePeriod;
  }
  if (now - std::exchange(accepted_at_, now) > kLongLeaseOutage && rules.outage_grace)
    expires_from_ = now + kLeaseGracePeriod;
  may_expire_ = now >= expires_from_;
  if (may_expire_ && std::exchange(has_deferred_, false)) state_.copy.expiries().rewind();
}

TimePoint LeaseGrace::wake_at() const {
  return state_.copy.leases().leases() == 0 ? kNever : ticked_at_ + kLeaseGraceTick;
}

bool LeaseGrace::defers_expiry(std::string_view key) {
  const auto lease = lease_in(key);
  if (!lease) return false;
  const bool has_restarted = !state_.lease_rules.ttl_continues &&
                             ticked_at_ < epoch_began_at_ + std::chrono::milliseconds(lease->ttl_ms);
  if (may_expire_ && !has_restarted) return false;
  has_deferred_ = true;
  return true;
}

}  // namespace dkv
