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

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "actors/replica/backlog.hpp"
#include "actors/replica/recovery_progress.hpp"
#include "actors/reply.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/snapshot/snapshot_destination.hpp"
#include "actors/store/inheritance.hpp"
#include "actors/store/waiting_requests.hpp"
#include "actors/verify/open_ranges.hpp"
#include "messages/limits.hpp"

namespace dkv {

/// What a test may break, to see that it would be noticed. All true in the product.
struct ReplicaRules {
  SafetyRule detect_gaps{};     // a frame is appended only when it follows the last one
  SafetyRule sync_first{};      // R2: what is not on disk is not acknowledged
  SafetyRule align_first{};     // R3: nothing of an epoch is taken before a pull in it
  SafetyRule cut_safe{};        // R5: an answer counts only for the question and the process that it names
  SafetyRule committed_only{};  // R17: readers see only what is committed
  SafetyRule sessions_wait{};   // R20: nothing older than a reader's session has seen
  SafetyRule
      keep_committed{};  // R23: nothing that is known to be committed is given up for a primary that lacks it
  SafetyRule owner_check{};  // M6: it answers for slots that are its shard's, by its topology and its log
};

struct ReplicaOptions {
  std::uint64_t process = 0;  // different in every run: an answer to an earlier run's pull must not count
  ReplicaRules rules;
  std::uint64_t snapshot_chunk_bytes = kSnapshotChunkBytes;
  std::uint64_t incarnation = 0;  // of this member's folder
};

class ReplicaActor : public Actor {
 public:
  ReplicaActor(Address self, std::shared_ptr<Store> store, CopyOptions copy_options, ReplicaOptions options);

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void prefetch(std::span<const rpc::Request* const> requests) override;
  void on_wake(TimePoint, Effects&) override {}  // what is due is done at the turn's end
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

  /// It has opened its log, and what it has is a whole copy: it could be primary.
  bool can_lead() const {
    return (state_ == State::following || state_ == State::diverged) && !snapshot_.store_is_partial() &&
           !foreign_;
  }
  /// Since it began this process it has been level with the primary of the newest epoch that it knows.
  bool is_level() const { return can_lead() && reached_head_ && aligned_epoch_ == highest_epoch_; }
  /// It has not read its log yet.
  bool is_opening() const { return state_ == State::waiting || state_ == State::opening; }
  /// Its history counts no more: it will be replaced.
  bool is_foreign() const { return foreign_; }
  /// It is being copied from another one, up to there so far: it is no state of the shard.
  bool is_partial() const { return snapshot_.store_is_partial(); }
  Position copied_upto() const { return snapshot_.progress().until; }
  /// R23: it knows events to be committed that its primary lacks.
  bool is_contradicted() const { return state_ == State::diverged && !problem_.empty(); }
  /// It has found no committed event that its primary lacks, or has no means to look.
  bool accepts_primary() const;
  bool has_failed() const { return state_ == State::failed; }
  MemberStatus status(TimePoint now) const;
  /// Gives up its copy, which the caller goes on with. Requires can_lead(); this is of no use any more then.
  Inheritance hand_over(Effects& out);
  /// R18: events that its primary sends come to this disk, sooner or later. Else a commit that waits for this
  /// replica waits for ever: while it takes a copy, its own log does not grow, and the primary's chunks wait
  /// for commit.
  bool makes_progress(TimePoint now) const;

  /// The copy's content, and how far it got.
  ShardCopy& copy() { return copy_; }
  Position head() const { return head_; }
  /// What it knows to be committed.
  Seq commit() const { return commit_; }
  bool answers_reads() const {
    return state_ == State::following && !snapshot_.store_is_partial() && !foreign_ && is_known_;
  }
  std::uint64_t gaps_repaired() const { return gaps_repaired_; }

 private:
  static constexpr std::size_t kMaxWaitingBytes = std::size_t{8} << 20;  // of reads that wait for the disk
  enum class State { waiting, opening, following, resetting, cutting, diverged, failed };

  void handle(TopologyChanged message, const Address& from, TimePoint now, Effects& out);
  void handle(ClientRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(PartRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(StatusQuery message, const Address& from, TimePoint now, Effects& out);
  void handle(LogRecovered message, const Address& from, TimePoint now, Effects& out);
  void handle(LogOpened message, const Address& from, TimePoint now, Effects& out);
  void handle(Durable message, const Address& from, TimePoint now, Effects& out);
  void handle(LogEpochs message, const Address& from, TimePoint now, Effects& out);
  void handle(LogReadFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(LogBlocked message, const Address& from, TimePoint now, Effects& out);
  void handle(LogFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointWritten message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(PagesLoaded message, const Address& from, TimePoint now, Effects& out);
  void handle(EventFrame message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::PullReply message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SnapshotReply message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ChangesRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(ImportBegun message, const Address& from, TimePoint now, Effects& out);
  void handle(RecordsImported message, const Address& from, TimePoint now, Effects& out);
  void handle(ImportFailed message, const Address& from, TimePoint now, Effects& out);
  /// A message for another role of this member: of no concern to a replica.
  template <class Other>
  void handle(Other, const Address&, TimePoint, Effects&) {}

  void follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out);
  /// By a session, of this shard.
  struct Seen {
    std::uint64_t topology_version = 0;
    Position position;
  };
  /// Reads of a session that has seen more than there is here yet.
  struct Parked {
    Asker asker;
    rpc::Request request;
    Seen seen;
    TimePoint until;
  };
  // In replica_requests.cpp.
  void serve(WaitingRequests::Request&& call, Effects& out);
  /// False if the call must wait for the disk. Then it has had no effect.
  bool answer_or_park(WaitingRequests::Request& call, TimePoint now, Effects& out);
  void resume_waiting(TimePoint now, Effects& out);
  bool is_ahead(const Seen& seen) const;
  bool knows_slots() const;
  void answer_parked(TimePoint now, Effects& out);
  rpc::Reply answer(const rpc::Request& request, DiskWait& disk, TimePoint now);
  rpc::Reply send_to_primary(const rpc::Request& request) const;
  std::optional<Error> refusal_to_read() const;
  Result<verify::Answer> maintain(const rpc::Maintenance& request, DiskWait& disk, TimePoint now);

  void take_live(FrameBytes bytes, const FrameView& frame, Effects& out);
  void append(FrameBytes bytes, const FrameView& frame, Effects& out);
  void append_pulled(std::string_view frames, Effects& out);
  void stash(FrameBytes bytes, const FrameView& frame);
  void raise_epoch(Epoch epoch, TimePoint now);
  void append_stashed(Effects& out);
  void apply_committed();
  void continue_recovery(Effects& out);
  void want_pull() { pull_wanted_ = true; }
  void pull(TimePoint now, Effects& out);
  bool may_pull() const;
  bool may_fetch_chunks() const;
  bool is_volatile() const;
  void diverge(TimePoint now, Effects& out);
  void ask_again_later(TimePoint now);
  bool counts() const;
  bool copy_counts() const;
  void find_common(std::vector<EpochRange> theirs, Effects& out);
  void tail_was_cut(Position head);
  void take_snapshot(const std::string& why, TimePoint now, Effects& out);
  void forget(Effects& out);
  void say_copied(Effects& out);
  void begin_anew(Position at, Effects& out);
  TimePoint acknowledges_at() const;
  void acknowledge(TimePoint now, Effects& out);
  void report_room(TimePoint now, Effects& out);
  bool has_room() const;
  bool caught_up(TimePoint now) const;
  void stop(const std::string& problem, Effects& out);

  // In replica_room.cpp.
  bool is_in_sync() const;
  bool is_checkpointed() const;
  bool fits_free_pages(std::size_t bytes) const;
  bool events_fit(std::size_t bytes) const;
  bool chunk_fits(std::size_t bytes) const;
  /// True if there is no room for the reply. It is requested again after the pause.
  bool pauses_for(const peer::PullReply& reply, TimePoint now);
  bool pauses_for(const peer::SnapshotReply& reply, TimePoint now);
  void resume_log();
  void tend_pauses(TimePoint now, Effects& out);
  /// True if the reply was for the backlog.
  bool reads_ahead(const peer::PullReply& reply, TimePoint now, Effects& out);
  /// Empty, or why catching up is paused.
  std::string pause_problem(TimePoint now) const;

  Address self_;
  Address primary_;
  ReplicaOptions options_;
  ShardCopy copy_;
  SnapshotDestination snapshot_;
  std::shared_ptr<Store> store_;
  TopologyPtr topology_;
  State state_ = State::waiting;
  std::string problem_;
  RecoveryProgress recovery_;
  std::string blocked_;  // why the log does not move: not empty while the disk is full

  Epoch highest_epoch_;  // seen in any frame or answer
  Epoch aligned_epoch_;  // 0: in none
  Position head_;        // the last event handed to the log
  Position durable_;     // the last event on this disk
  Seq commit_;           // known committed
  Seq primary_head_;     // as far as we heard
  TimePoint heard_{};    // from the primary, by any way
  bool heard_once_ = false;
  bool foreign_ = false;  // the primary's history is another one, by right: this copy will be replaced
  NodeId
      copied_from_;  // who gave the chunks of the copy under way; 0: an earlier process of this node was told
  bool reached_head_ = false;  // since alignment: has been level with the primary
  bool is_known_ =
      false;  // the register has named this folder, or it has been level: it is no new, empty one

  struct Unapplied {
    Position last;
    FrameBytes bytes;
  };
  std::deque<Unapplied> unapplied_;  // appended, not yet committed and durable
  std::size_t unapplied_bytes_ = 0;
  std::map<Seq, FrameBytes> stash_;  // live frames beyond a gap, by what they follow
  std::size_t stash_bytes_ = 0;

  struct Pause {
    std::size_t bytes;  // that did not fit
    TimePoint since;
  };
  std::optional<Pause> log_pause_;
  std::optional<Pause> chunk_pause_;
  std::optional<Backlog> backlog_;  // during a log pause

  bool pull_wanted_ = false;
  std::uint64_t pull_request_ = 0;  // the one outstanding, or 0
  Position pull_from_;              // what it asked about
  Duration pull_timeout_{};
  std::uint64_t next_request_ = 1;
  TimePoint pull_due_at_{};                 // when to ask next, at the earliest
  std::vector<EpochRange> primary_epochs_;  // while cutting: to find where the histories part
  TimePoint log_moved_at_{};                // when nothing was waiting for this disk, or something came to it
  bool log_moved_ = false;
  TimePoint acknowledged_at_{};
  peer::ReplicaAck acknowledged_;
  std::uint64_t reported_room_ = 0;
  TimePoint reports_room_at_{};  // again, if it has not changed
  bool is_repeated_ = false;
  bool acknowledge_wanted_ = false;
  std::deque<Parked> parked_;  // the one that has waited longest first
  WaitingRequests waiting_{self_.node, kMaxWaitingBytes, copy_.share().waiting};
  std::uint64_t gaps_repaired_ = 0;
  verify::OpenRanges open_ranges_;
};

}  // namespace dkv
