// When a replica should try to become primary. Each function returns kNever if its case does not apply.
#pragma once

#include "actors/clock/shard_clock.hpp"
#include "actors/member/shard_view.hpp"

namespace dkv {

class ElectionTimer {
 public:
  /// `crash_loop_delay`: for how long after its start this process lets other members go first (R18).
  ElectionTimer(const ShardView& view, const ShardClock& clock, Duration crash_loop_delay)
      : view_(view), clock_(clock), crash_loop_delay_(crash_loop_delay) {}

  /// R9: call on each heartbeat, and whenever heartbeats may have been missed for a local reason.
  void restart(TimePoint now) { silent_since_ = now; }

  /// The registered primary begins an epoch with its copy, which ends at `head`.
  TimePoint begin_at(Position head, bool is_successor) const;
  /// The registered primary of a volatile shard restarts it empty, because all in-sync copies are gone.
  TimePoint begin_empty_at() const;
  /// R9, R14: an in-sync replica replaces a silent primary.
  TimePoint take_over_at() const;
  /// The register names no folder, so any non-empty copy may try. Promoting an empty one needs an operator.
  TimePoint recover_at(Position head) const;
  /// By then any live in-sync replica would have taken over.
  TimePoint takeovers_end_at() const;

 private:
  /// Keeps candidates from proposing at the same time.
  Duration stagger(Duration::rep rank) const { return rank * (view_.timing.grace / 10); }

  const ShardView& view_;
  const ShardClock& clock_;
  Duration crash_loop_delay_;
  TimePoint silent_since_{};
};

}  // namespace dkv
