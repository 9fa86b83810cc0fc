// The replica's side of the lease protocol: checks heartbeats, grants leases, and remembers what it has
// promised.
#pragma once

#include <optional>
#include <utility>

#include "actors/clock/shard_clock.hpp"
#include "actors/member/shard_view.hpp"

namespace dkv {

class LeaseGrantor {
 public:
  LeaseGrantor(const ShardView& view, const ShardClock& clock) : view_(view), clock_(clock) {}

  /// Records the heartbeat. Returns false if its sender is known not to be the primary (R4).
  bool accept(const peer::Heartbeat& heartbeat, const Address& from, TimePoint now);
  /// Answers the last accepted heartbeat with a lease, unless the shard's time is still unknown.
  void grant(TimePoint now, Effects& out);
  /// Revokes the lease of the sender of `heartbeat`. It promises nothing, so it is safe in any role.
  void revoke(const peer::Heartbeat& heartbeat, const Address& primary, Effects& out) const;
  /// The same for the last accepted heartbeat, if any.
  void revoke_last(Effects& out) const;

  /// The highest epoch of any accepted heartbeat.
  Epoch highest_epoch() const { return highest_epoch_; }
  /// The latest time at which this process, or an earlier one, may have granted a lease.
  TimePoint last_grant_at() const;

 private:
  const ShardView& view_;
  const ShardClock& clock_;
  std::optional<std::pair<Address, peer::Heartbeat>> last_accepted_;
  Epoch highest_epoch_;
  TimePoint highest_epoch_since_{};
  TimePoint granted_at_{};
};

}  // namespace dkv
