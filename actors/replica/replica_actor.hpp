// The replica actor: a read-only copy of a shard that follows its primary. PUB/SUB is the fast path and
// loses silently; the log is the truth. So every frame says what it follows, heartbeats carry the head,
// and whatever does not fit is pulled from the primary's log.
//
// R3: in an epoch it appends, acknowledges and uses `commit` only after a pull of its own, answered in
// that epoch, has shown that its last event is in the primary's log (alignment). R4: frames of an epoch
// below the highest seen are dropped. R17: its readers see committed events only.
// What its primary's log does not have is cut (R5), but nothing that is known to be committed: where that
// would be needed it says so, and keeps asking. One that the primary's log does not reach back to takes a
// snapshot: from the first chunk until it is a state of the shard again it answers no reads and acknowledges
// nothing.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "actors/replica/aligner.hpp"
#include "actors/replica/log_follower.hpp"
#include "actors/replica/recovery_progress.hpp"
#include "actors/replica/replica_core.hpp"
#include "actors/replica/replica_reader.hpp"
#include "actors/replica/snapshot_fetcher.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

class ReplicaActor : public Actor {
 public:
  ReplicaActor(Address self, std::shared_ptr<Store> store, CopyOptions copy_options, ReplicaOptions options);

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void prefetch(std::span<const rpc::Request* const> requests) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

  /// It has opened its log, and what it has is a whole copy: it could be primary.
  bool can_lead() const {
    return core_.may_ask_primary() && !core_.state.snapshot.store_is_partial() && !core_.state.is_foreign &&
           !aligner_.awaits_set_aside();
  }
  /// Whether its history and the register have the same last migration.
  bool has_registered_moves() const { return aligner_.has_registered_moves(); }
  /// N8: call before it leads. If the register may have other migrations than this copy, it first sets
  /// aside the records that a primary would delete as another shard's. Returns whether that is done or
  /// needless.
  bool prepare_to_lead(TimePoint now) { return aligner_.prepare_to_lead(now); }
  /// R31: appends frames of the register's epoch that another replica has sent. Returns whether it took any.
  bool append_tail(std::string_view frames, Effects& out);
  /// Since it began this process it has been level with the primary of the newest epoch that it knows.
  bool is_level() const { return can_lead() && core_.upstream.was_reached && core_.upstream.is_aligned(); }
  /// It has not read its log yet.
  bool is_opening() const {
    return core_.state.phase == ReplicaPhase::waiting || core_.state.phase == ReplicaPhase::opening;
  }
  /// Its history counts no more: it will be replaced.
  bool is_foreign() const { return core_.state.is_foreign; }
  /// It is being copied from another one, up to there so far: it is no state of the shard.
  bool is_partial() const { return core_.state.snapshot.store_is_partial(); }
  /// It has a complete copy on disk, which may be out of date.
  bool holds_data() const { return core_.holds_data(); }
  /// It can catch up only with a snapshot, which would overwrite that copy.
  bool needs_replacement() const { return snapshots_.would_overwrite(); }
  /// D7: from now on only the primary of `epoch` may overwrite it, or none if that is 0.
  void limit_overwrite_to(Epoch epoch) { snapshots_.limit_overwrite_to(epoch); }
  bool is_paused_for_room(TimePoint now) const { return !core_.space.problem(now).what.empty(); }
  Position copied_upto() const { return core_.state.snapshot.progress().until; }
  /// R23: it knows events to be committed that its primary lacks.
  bool is_contradicted() const {
    return core_.state.phase == ReplicaPhase::diverged && !core_.state.problem.empty();
  }
  /// It has found no committed event that its primary lacks, or has no means to look.
  bool accepts_primary() const;
  bool has_failed() const { return core_.state.phase == ReplicaPhase::failed; }
  MemberStatus status(TimePoint now) const;
  /// Gives up its copy, which the caller goes on with. Requires can_lead(); this is of no use any more then.
  Inheritance hand_over(Effects& out);
  /// R18: events that its primary sends come to this disk, sooner or later. Else a commit that waits for this
  /// replica waits for ever: while it takes a copy, its own log does not grow, and the primary's chunks wait
  /// for commit.
  bool makes_progress(TimePoint now) const;

  /// The copy's content, and how far it got.
  ShardCopy& copy() { return core_.state.copy; }
  const ReplicaLog& log() const { return core_.log; }
  Position head() const { return core_.log.head(); }
  /// The highest that it has seen, in its log or from any primary.
  Epoch highest_epoch() const { return core_.upstream.highest_epoch; }
  /// The epochs of its log, as the log actor has just reported them, with their names and their ancestors.
  std::vector<EpochRange> history(std::vector<EpochRange> log) const {
    return aligner_.history(std::move(log));
  }
  /// What it knows to be committed.
  Seq commit() const { return core_.log.commit(); }
  bool answers_reads() const { return core_.state.answers_reads(); }

 private:
  void handle(TopologyChanged message, TimePoint now, Effects& out);
  void handle(LogRecovered message, TimePoint now, Effects& out);
  void handle(LogOpened message, TimePoint now, Effects& out);
  void handle(Durable message, TimePoint now, Effects& out);
  void handle(CheckpointWritten message, TimePoint now, Effects& out);
  void handle(CheckpointFailed message, TimePoint now, Effects& out);
  /// A message for another role of this member: of no concern to a replica.
  template <class Other>
  void handle(Other, TimePoint, Effects&) {}

  void continue_recovery(Effects& out);
  void stop(const std::string& problem, Effects& out);

  ReplicaCore core_;
  SnapshotFetcher snapshots_{core_};
  Aligner aligner_;
  LogFollower follower_{core_, aligner_, snapshots_};
  RecoveryProgress recovery_;
  ReplicaReader reader_{core_.state};
};

}  // namespace dkv
