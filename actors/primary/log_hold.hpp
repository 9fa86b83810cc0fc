// F7: keeps the log of a low disk for replicas that have left the in-sync set. Otherwise a short stall would
// cost them a snapshot, for which their disks have no room either.
#pragma once

#include <cstdint>
#include <map>

#include "actors/execution/primary_state.hpp"
#include "actors/primary/commit_queue.hpp"
#include "actors/primary/replica_tracker.hpp"

namespace dkv {

class LogHold {
 public:
  LogHold(PrimaryState& state, const CommitQueue& commits, const ReplicaTracker& replicas, SafetyRule rule)
      : state_(state), commits_(commits), replicas_(replicas), rule_(rule) {}

  /// Call at the end of each turn, before the log is trimmed.
  void tick(TimePoint now);
  /// The events after this one must stay in the log. The highest Seq if no replica is waited for.
  Seq needed_after() const;

 private:
  struct Replica {
    Seq synced{};              // as far as is known. A drop does not reset it
    TimePoint held_since{};    // when it last had all that the store has, or the shard lacked copies
    std::uint64_t logged = 0;  // CommitQueue::logged_bytes() when it last had all that
    bool is_given_up = false;
  };

  bool is_out_of_space(TimePoint now) const;

  PrimaryState& state_;
  const CommitQueue& commits_;
  const ReplicaTracker& replicas_;
  SafetyRule rule_;
  std::map<NodeId, Replica> known_;
  TimePoint due_at_{};
};

}  // namespace dkv
