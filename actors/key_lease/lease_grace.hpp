// L6: decides when a primary's leases may expire. A holder that could not renew, through no fault of its own,
// gets time to do so.
#pragma once

#include <string_view>

#include "actors/execution/primary_state.hpp"

namespace dkv {

class LeaseGrace {
 public:
  explicit LeaseGrace(PrimaryState& state) : state_(state) {}

  /// Call in each turn of a serving primary, before the ExpirySweeper. `accepts_renewals`: one would be
  /// executed, committed and answered now.
  void tick(bool accepts_renewals, TimePoint now);
  /// While there are leases it needs regular turns, to tell a pause of the process from an idle shard.
  TimePoint wake_at() const;
  /// Whether the key is a lease's, and must not expire now. If so, tick() has the sweeper offer it again.
  bool defers_expiry(std::string_view key);

 private:
  PrimaryState& state_;
  Epoch epoch_;                     // the last one that has had its grace
  TimePoint epoch_began_at_{};      // when it first accepted renewals
  TimePoint accepted_at_ = kNever;  // when it last did; kNever without leases
  TimePoint ticked_at_{};
  TimePoint expires_from_{};
  bool may_expire_ = false;
  bool has_deferred_ = false;
};

}  // namespace dkv
