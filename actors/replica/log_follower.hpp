// Extends a replica's log with its primary's events. It appends live frames, and pulls those that PUB/SUB has
// lost. It takes nothing of an epoch before a pull has succeeded in it (R3), and nothing of an older epoch
// (R4).
#pragma once

#include <cstdint>

#include "actors/replica/aligner.hpp"
#include "actors/replica/replica_core.hpp"
#include "actors/replica/snapshot_fetcher.hpp"

namespace dkv {

class LogFollower {
 public:
  LogFollower(ReplicaCore& core, Aligner& aligner, SnapshotFetcher& snapshots)
      : core_(core), aligner_(aligner), snapshots_(snapshots) {}

  /// Call for each topology but the first. A reply from an earlier primary is ignored afterwards.
  void follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out);
  void on_frame(EventFrame message, TimePoint now, Effects& out);
  void on_pulled(peer::PullReply message, TimePoint now, Effects& out);
  /// Sends the pull and the acknowledgement that are due.
  void end_turn(TimePoint now, Effects& out);
  TimePoint wake_at() const;

  /// The replica is so far behind that the fill rate limits its pulls.
  bool has_paced_backlog() const {
    return !core_.state.snapshot.active() && core_.pacer.paces_log_after(core_.log.head().seq);
  }
  std::uint64_t gaps_repaired() const { return gaps_repaired_; }

 private:
  void take_live(FrameBytes bytes, const FrameView& frame, Effects& out);
  void append_stashed(Effects& out);
  void take_pulled(const peer::PullReply& message, TimePoint now, Effects& out);
  void append_pulled(const peer::PullReply& reply, TimePoint now, Effects& out);
  void read_ahead(const peer::PullReply& reply, TimePoint now, Effects& out);
  bool may_pull() const;
  TimePoint pull_due_at() const;

  ReplicaCore& core_;
  Aligner& aligner_;
  SnapshotFetcher& snapshots_;
  Position announced_;  // by a heartbeat since the last reply to a pull
  Epoch live_epoch_;    // of the last frame or heartbeat that the subscription has delivered
  TimePoint polls_until_{};
  std::uint64_t gaps_repaired_ = 0;
};

}  // namespace dkv
