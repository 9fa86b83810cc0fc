// L6: decides when a primary's leases may expire. A holder that could not renew, through no fault of its own,
// gets time to do so.
#pragma once

#include <deque>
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
  /// Leases of the slots that this shard did not own in `before` are spared until then.
  struct Arrival {
    TopologyPtr before;
    TimePoint until;
  };

  void note_outage(TimePoint from, TimePoint now);
  void note_arrivals(TimePoint now);
  bool has_just_arrived(SlotId slot) const;

  PrimaryState& state_;
  TopologyPtr topology_;          // whose slots have had their grace; null until the primary has had its own
  std::deque<Arrival> arrivals_;  // the oldest first
  TimePoint began_at_{};          // when the primary first accepted renewals
  TimePoint accepted_at_ = kNever;  // when it last did; kNever without leases
  TimePoint outage_began_at_{};     // of the latest outage, or series of outages
  TimePoint outage_ended_at_{};
  TimePoint ticked_at_{};
  TimePoint expires_from_{};
  bool may_expire_ = false;
  bool has_deferred_ = false;
  bool has_deferred_arrival_ = false;
};

}  // namespace dkv
