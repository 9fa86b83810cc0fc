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

#include <optional>
#include <string>
#include <vector>

#include "actors/replica/abandoned_writes.hpp"
#include "actors/replica/acknowledger.hpp"
#include "actors/replica/frame_stash.hpp"
#include "actors/replica/puller.hpp"
#include "actors/replica/recovery_progress.hpp"
#include "actors/replica/replica_log.hpp"
#include "actors/replica/replica_reader.hpp"
#include "actors/replica/replica_state.hpp"
#include "actors/replica/space_guard.hpp"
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
    return may_ask_primary() && !state_.snapshot.store_is_partial() && !state_.is_foreign &&
           !awaits_set_aside_;
  }
  /// Whether its history and the register have the same last migration.
  bool has_registered_moves() const;
  /// N8: call before it leads. If the register may have other migrations than this copy, it first sets
  /// aside the records that a primary would delete as another shard's. Returns whether that is done or needless.
  bool prepare_to_lead(TimePoint now, Effects& out);
  /// Since it began this process it has been level with the primary of the newest epoch that it knows.
  bool is_level() const { return can_lead() && reached_head_ && is_aligned(); }
  /// It has not read its log yet.
  bool is_opening() const {
    return state_.phase == ReplicaPhase::waiting || state_.phase == ReplicaPhase::opening;
  }
  /// Its history counts no more: it will be replaced.
  bool is_foreign() const { return state_.is_foreign; }
  /// It is being copied from another one, up to there so far: it is no state of the shard.
  bool is_partial() const { return state_.snapshot.store_is_partial(); }
  /// It has a complete copy on disk, which may be out of date.
  bool holds_data() const { return !state_.is_volatile() && !is_partial() && head() != Position{}; }
  /// It can catch up only with a snapshot, which would overwrite that copy.
  bool needs_replacement() const {
    return state_.is_following() && state_.snapshot.waits_for_first() && holds_data();
  }
  /// D7: from now on only the primary of `epoch` may overwrite it, or none if that is 0.
  void limit_overwrite_to(Epoch epoch) { overwrite_epoch_ = epoch; }
  bool is_paused_for_room(TimePoint now) const { return !space_.problem(now).empty(); }
  Position copied_upto() const { return state_.snapshot.progress().until; }
  /// R23: it knows events to be committed that its primary lacks.
  bool is_contradicted() const { return state_.phase == ReplicaPhase::diverged && !state_.problem.empty(); }
  /// It has found no committed event that its primary lacks, or has no means to look.
  bool accepts_primary() const;
  bool has_failed() const { return state_.phase == ReplicaPhase::failed; }
  MemberStatus status(TimePoint now) const;
  /// Gives up its copy, which the caller goes on with. Requires can_lead(); this is of no use any more then.
  Inheritance hand_over(Effects& out);
  /// R18: events that its primary sends come to this disk, sooner or later. Else a commit that waits for this
  /// replica waits for ever: while it takes a copy, its own log does not grow, and the primary's chunks wait
  /// for commit.
  bool makes_progress(TimePoint now) const;

  /// The copy's content, and how far it got.
  ShardCopy& copy() { return state_.copy; }
  const ReplicaLog& log() const { return log_; }
  Position head() const { return log_.head(); }
  /// The highest that it has seen, in its log or from any primary.
  Epoch highest_epoch() const { return highest_epoch_; }
  /// The epochs of its log, as the log actor has just reported them, with their names and their ancestors.
  std::vector<EpochRange> history(std::vector<EpochRange> log) const;
  /// What it knows to be committed.
  Seq commit() const { return log_.commit(); }
  bool answers_reads() const { return state_.answers_reads(); }
  std::uint64_t gaps_repaired() const { return gaps_repaired_; }

 private:
  void handle(TopologyChanged message, TimePoint now, Effects& out);
  void handle(LogRecovered message, TimePoint now, Effects& out);
  void handle(LogOpened message, TimePoint now, Effects& out);
  void handle(Durable message, TimePoint now, Effects& out);
  void handle(LogEpochs message, TimePoint now, Effects& out);
  void handle(WritesSetAside message, TimePoint now, Effects& out);
  void handle(LogReadFailed message, TimePoint now, Effects& out);
  void handle(CheckpointWritten message, TimePoint now, Effects& out);
  void handle(CheckpointFailed message, TimePoint now, Effects& out);
  void handle(EventFrame message, TimePoint now, Effects& out);
  void handle(peer::PullReply message, TimePoint now, Effects& out);
  void handle(peer::SnapshotReply message, TimePoint now, Effects& out);
  void handle(ImportBegun message, TimePoint now, Effects& out);
  void handle(RecordsImported message, TimePoint now, Effects& out);
  /// A message for another role of this member: of no concern to a replica.
  template <class Other>
  void handle(Other, TimePoint, Effects&) {}

  void follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out);
  void continue_recovery(Effects& out);
  void stop(const std::string& problem, Effects& out);

  void raise_epoch(Epoch epoch, TimePoint now);
  bool is_aligned() const { return aligned_epoch_ == highest_epoch_; }
  bool may_ask_primary() const { return state_.is_following() || state_.phase == ReplicaPhase::diverged; }
  void take_live(FrameBytes bytes, const FrameView& frame, Effects& out);
  void append_stashed(Effects& out);
  bool may_pull() const;
  bool has_paced_backlog() const { return !state_.snapshot.active() && pacer_.paces_log_after(head().seq); }
  TimePoint pull_due_at() const;
  void append_pulled(const peer::PullReply& reply, TimePoint now, Effects& out);
  void read_ahead(const peer::PullReply& reply, TimePoint now, Effects& out);

  EpochList named_epochs() const { return state_.options.rules.compare_names ? log_.epochs() : EpochList{}; }
  void find_common(std::vector<EpochRange> theirs, Effects& out);
  void replace_copy(Proof proof, TimePoint now, Effects& out);
  bool may_discard(const AbandonedWrites::Range& range, Proof proof, TimePoint now, Effects& out);
  void resume_after_set_aside(TimePoint now);
  bool counts() const;
  bool copy_counts() const;
  void diverge(TimePoint now, Effects& out);
  void ask_again_later(TimePoint now);

  void take_snapshot(const std::string& why, TimePoint now, Effects& out);
  bool may_fetch_chunks() const;
  void forget(Effects& out);
  void begin_anew(Position at, Effects& out);
  void say_copied(Effects& out);

  bool is_primary_silent(TimePoint now) const;
  std::uint64_t lag() const { return primary_head_.value - std::min(primary_head_, log_.head().seq).value; }
  bool caught_up(TimePoint now) const;

  ReplicaState state_;
  ReplicaLog log_{state_};
  AbandonedWrites abandoned_;
  RecoveryProgress recovery_;
  FrameStash stash_;
  Puller puller_{state_};
  FillPacer pacer_;
  Acknowledger acknowledger_{state_, log_};
  SpaceGuard space_{state_, log_};
  ReplicaReader reader_{state_};

  Epoch highest_epoch_;  // seen in any frame or answer
  std::optional<Epoch> overwrite_epoch_;
  Epoch aligned_epoch_;  // 0: in none
  Seq primary_head_;     // as far as we heard
  Position announced_;   // by a heartbeat since the last reply to a pull
  std::optional<TimePoint> heard_;  // from the primary, by any way
  bool reached_head_ = false;  // since alignment: has been level with the primary
  NodeId copied_from_;         // the source of the running snapshot; 0 if an earlier process began it
  std::vector<EpochRange> primary_epochs_;  // while cutting: to find where the histories part
  bool awaits_set_aside_ = false;           // prepare_to_lead() has failed, and may be repeated later
  bool is_too_old_ = false;                 // likewise: the primary's log starts after this one's end
  std::uint64_t gaps_repaired_ = 0;
};

}  // namespace dkv
