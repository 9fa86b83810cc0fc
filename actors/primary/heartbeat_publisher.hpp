// Publishes empty frames, which carry the head and the commit position. From them a replica learns of a
// commit that no write follows, and of a lost last frame. They are not the member's lease heartbeats.
#pragma once

#include "actors/execution/primary_state.hpp"
#include "actors/primary/commit_queue.hpp"

namespace dkv {

class HeartbeatPublisher {
 public:
  HeartbeatPublisher(const PrimaryState& state, const CommitQueue& commits)
      : state_(state), commits_(commits) {}

  /// Publishes one if it is due, or if the last frame has just been committed. Call at the end of a turn.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const;

 private:
  bool has_news() const { return head_ != commits_.published() || commit_ != commits_.commit(); }

  const PrimaryState& state_;
  const CommitQueue& commits_;
  // The last heartbeat.
  Position head_;
  Seq commit_;
  TimePoint sent_at_{};
  int repeats_ = 0;  // how many before it were the same
};

}  // namespace dkv
