// Keeps a replica that is not in sync out of its disk's reserve, by pausing its log or its snapshot. See "Low
// disk space" in README.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>

#include "actors/replica/backlog.hpp"
#include "actors/replica/replica_log.hpp"
#include "actors/replica/snapshot_remainder.hpp"
#include "messages/condition.hpp"

namespace dkv {

class SpaceGuard {
 public:
  SpaceGuard(ReplicaState& state, const ReplicaLog& log) : state_(state), log_(log) {}

  /// Whether the log may take so many bytes of puts. `bytes` is 0 for deletes.
  bool events_fit(std::size_t bytes) const;
  /// If false, pull the frame. The reply then decides whether to pause.
  bool takes_live_frame(std::size_t bytes) const;
  /// True if there is no room for the reply. Drop it, and request it again after the pause.
  bool pauses_for(const peer::PullReply& reply, TimePoint now);
  bool pauses_for(const peer::SnapshotReply& reply, TimePoint now);
  bool is_log_paused() const { return log_pause_.has_value(); }
  bool is_snapshot_paused() const { return chunk_pause_.has_value(); }
  void resume_log();
  void resume_snapshot();

  /// Ends the pauses that are no longer needed, and reads ahead during a pause. `is_aligned`: the replica
  /// follows the newest primary that it knows.
  void tick(bool is_aligned, TimePoint now, Effects& out);
  TimePoint wake_at() const { return std::min(backlog_ ? backlog_->due_at() : kNever, remainder_due_at_); }
  /// The reply answers its read-ahead, and not a pull.
  bool awaits(const peer::PullReply& reply) const;
  /// Takes a successful reply that it awaits. True if only a snapshot can end the pause.
  bool read_ahead(const peer::PullReply& reply, TimePoint now);
  /// Empty, or why catching up is paused.
  Explanation problem(TimePoint now) const;

 private:
  struct Pause {
    std::size_t bytes;  // that did not fit
    TimePoint since;
    bool is_last_step = false;  // they would have made the log level
  };

  bool is_checkpointed() const { return log_.head() <= state_.copy.checkpoints().applied(); }
  bool fits_free_pages(std::size_t bytes) const;
  bool pull_fits(const Pause& pull) const;
  bool chunk_fits(std::size_t bytes) const;
  void tick_snapshot(TimePoint now, Effects& out);

  ReplicaState& state_;
  const ReplicaLog& log_;
  std::optional<Pause> log_pause_;
  std::optional<Pause> chunk_pause_;
  std::optional<Backlog> backlog_;              // during a log pause
  Seq uses_reserve_upto_;                       // F5: the events up to here are known to fit into the reserve
  std::optional<SnapshotRemainder> remainder_;  // during a snapshot pause
  TimePoint remainder_due_at_ = kNever;
  bool snapshot_uses_reserve_ = false;  // F5: the rest of it is known to fit
};

}  // namespace dkv
