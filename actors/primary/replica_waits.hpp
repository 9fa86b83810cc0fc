// Measures how long a primary waits for each counted replica after its own log has synced an event. Each
// replica has one sample under way at a time, so one stall is one sample, however many writes it delays.
#pragma once

#include <memory>
#include <vector>

#include "actors/primary/replica_tracker.hpp"
#include "actors/runtime/copy_latency.hpp"

namespace dkv {

class ReplicaWaits {
 public:
  /// Both references must outlive it.
  ReplicaWaits(PrimaryState& state, const ReplicaTracker& tracker, Duration slow_request)
      : state_(state), tracker_(tracker), slow_request_(slow_request) {}

  /// Call in each turn with uncommitted frames, before they are committed. The local log has synced the
  /// events up to `durable`. Returns the replica that was furthest behind before this turn, or NodeId{}: a
  /// commit in this turn has waited for that one.
  NodeId tick(Seq durable, TimePoint now);

 private:
  struct Replica {
    NodeId node;
    std::shared_ptr<CopyLatency> latency;
    Seq awaited{};
    TimePoint since = kNever;  // no sample is under way
  };

  void follow_counted(Seq durable);

  PrimaryState& state_;
  const ReplicaTracker& tracker_;
  Duration slow_request_;
  std::vector<Replica> replicas_;  // in the order of ReplicaTracker::counted()
  NodeId last_;
};

}  // namespace dkv
