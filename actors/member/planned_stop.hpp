// The deadlines of a graceful shutdown: a primary hands its shard over, and a replica keeps acknowledging
// writes until it has left the in-sync set.
#pragma once

#include <optional>

#include "actors/member/in_sync_set.hpp"
#include "actors/member/shard_view.hpp"

namespace dkv {

class PlannedStop {
 public:
  explicit PlannedStop(const ShardView& view) : view_(view) {}

  /// Call once. The times below count from here.
  void begin(TimePoint now);
  bool is_active() const { return is_active_; }

  /// When a primary sends the heartbeat that shows which replicas keep running.
  TimePoint probe_at() const;
  TimePoint handover_deadline() const;
  /// An in-sync replica that has answered the probe. An older grant may come from a node that has since died
  /// or begun to stop. Nothing while a fitter replica may still answer.
  std::optional<NodeId> live_successor(const InSyncSet& in_sync, TimePoint now) const;

  void on_handover_proposed() { awaits_successor_ = is_active_; }
  /// A heartbeat has arrived from a later primary.
  void on_heartbeat(TimePoint now);
  /// A handover was proposed during the stop, and the new primary has not sent a heartbeat yet.
  bool awaits_successor() const { return awaits_successor_; }
  /// An in-sync replica has waited long enough to be dropped.
  bool may_replica_exit(TimePoint now) const { return !awaits_successor_ && now >= follows_until_; }

 private:
  const ShardView& view_;
  bool is_active_ = false;
  bool awaits_successor_ = false;
  TimePoint began_at_{};
  TimePoint follows_until_{};
};

}  // namespace dkv
