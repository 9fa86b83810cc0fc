#include "actors/member/lease_grantor.hpp"

#include <algorithm>

#include "messages/compat.hpp"

namespace dkv {

namespace {
// Primaries of older releases never report the shard's time.
constexpr Duration kShardTimeTimeout = 3s;
}  // namespace

bool LeaseGrantor::accept(const peer::Heartbeat& heartbeat, const Address& from, TimePoint now) {
  const ShardInfo& shard = *view_.shard;
  if (heartbeat.epoch < std::max(highest_epoch_, shard.epoch) && view_.rules.fence) return false;
  if (heartbeat.epoch == shard.epoch && from.node != shard.primary) return false;
  if (heartbeat.epoch > highest_epoch_) {
    highest_epoch_ = heartbeat.epoch;
    highest_epoch_since_ = now;
  }
  last_accepted_ = {from, heartbeat};
  return true;
}

void LeaseGrantor::grant(TimePoint now, Effects& out) {
  // A replica that grants leases may be the next primary, and must then continue the shard's time.
  if (!clock_.is_durable() && now - highest_epoch_since_ < kShardTimeTimeout) return;
  granted_at_ = now;
  const auto& [primary, heartbeat] = *last_accepted_;
  out.send(primary, peer::LeaseGrant{heartbeat.shard, heartbeat.epoch, heartbeat.process, heartbeat.sent_ns,
                                     view_.incarnation});
}

void LeaseGrantor::revoke(const peer::Heartbeat& heartbeat, const Address& primary, Effects& out) const {
  out.send(primary, peer::LeaseGrant{heartbeat.shard, heartbeat.epoch, heartbeat.process,
                                     compat::kRevokedLease, view_.incarnation});
}

void LeaseGrantor::revoke_last(Effects& out) const {
  if (last_accepted_) revoke(last_accepted_->second, last_accepted_->first, out);
}

TimePoint LeaseGrantor::last_grant_at() const { return std::max(granted_at_, view_.started_at); }

}  // namespace dkv
