// One period in which this process is primary: its epoch, its heartbeats, and whether it still makes
// progress.
#pragma once

#include <array>
#include <optional>

#include "actors/member/shard_view.hpp"

namespace dkv {

class Term {
 public:
  explicit Term(const ShardView& view) : view_(view) {}

  /// Starts a term. By `serving_from` the leases of all earlier primaries have expired (R10).
  void begin(Epoch new_epoch, TimePoint serving_from, TimePoint now);
  /// M5: continues the term in the epoch in which the shard acquired slots. Leases stay valid.
  void advance(Epoch new_epoch, TimePoint now);
  /// Call at the end of each turn. Sends the heartbeats that are due, unless is_stuck().
  void tick(TimePoint now, Effects& out);
  /// The primary is able to commit.
  void note_progress(TimePoint now) { progress_at_ = now; }
  /// The primary has waited for the register. If it was stuck, its replicas get time to grant leases again.
  void resume(TimePoint now);
  /// G2, G4: a quiet primary counts as stuck. Afterwards its replicas get time to grant leases again.
  void set_quiet(bool is_quiet, TimePoint now);
  void schedule_heartbeat(TimePoint at) { heartbeat_at_ = at; }

  /// The epoch that this process leads or led last. 0 if there is none.
  Epoch epoch() const { return epoch_; }
  TimePoint began_at() const { return began_at_; }
  TimePoint wake_at() const { return heartbeat_at_; }
  bool may_serve(TimePoint now) const { return now >= serves_from_; }
  /// The register names another primary or another epoch, or has been replaced.
  bool is_deposed() const {
    return !view_.is_registered_primary() || view_.shard->epoch != epoch_ || view_.is_superseded;
  }

  /// When the heartbeat that `grant` answers was sent. Nothing if it was not sent in this epoch by this
  /// process.
  std::optional<TimePoint> sent_at(const peer::LeaseGrant& grant, TimePoint now) const;
  /// Until then a missing grant proves nothing: the term has just begun, or this process was paused.
  TimePoint grants_due_at() const;
  /// When the third heartbeat from the last was sent. A pause of this process does not age it.
  TimePoint recent_heartbeat_at() const { return sent_heartbeats_.front(); }
  /// R18: no progress for so long that a replica should be allowed to take over.
  bool is_stuck(TimePoint now) const;
  /// There is just enough time left to drop a slow replica before is_stuck().
  bool is_nearly_stuck(TimePoint now) const;

 private:
  const ShardView& view_;
  Epoch epoch_;
  bool is_quiet_ = false;
  TimePoint began_at_{};
  TimePoint serves_from_{};
  TimePoint heartbeat_at_{};
  std::array<TimePoint, 3> sent_heartbeats_{};  // oldest first
  TimePoint progress_at_{};
  TimePoint ticked_at_{};
  TimePoint awake_since_{};
};

}  // namespace dkv
