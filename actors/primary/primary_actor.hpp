// A shard's primary. It executes operations on arrival, in order, on the newest state;
// it never waits for a disk. Each turn's events become one frame (or a few), which the log actor makes
// durable; a reply leaves once commit has reached the event that it depends on. So group commit,
// pipelining and linearizable reads are one rule (the commit rule, R1).
//
// It leads in one epoch, which its member has from the register (R6), on top of what that had as a replica:
// nothing is answered before the epoch's first event is committed. Its member tells it who counts, and how
// long its lease holds (see actors/member/).
// After a log failure it has failed for good: what was pending is of unknown outcome.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/primary/change_feed.hpp"
#include "actors/primary/move_rules.hpp"
#include "actors/primary/plan.hpp"
#include "actors/primary/slot_giver.hpp"
#include "actors/primary/slot_taker.hpp"
#include "actors/primary/snapshot_reads.hpp"
#include "actors/reply.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/inheritance.hpp"
#include "messages/limits.hpp"
#include "messages/once.hpp"

namespace dkv {

struct PrimaryOptions {
  std::size_t max_value_bytes = std::size_t{16} << 20;
  /// Events packed but not yet committed; past this, writes are refused as overloaded.
  std::size_t max_in_flight_bytes = std::size_t{64} << 20;
  /// Replies that wait or leave at the end of this turn, values included; past this, requests are refused
  /// as overloaded.
  std::size_t max_owed_bytes = std::size_t{64} << 20;
  /// Of its newest frames, kept in memory while watchers ask for them; what is older comes from the log.
  std::size_t max_recent_bytes = std::size_t{8} << 20;
  /// How long the outcome of a write that is to be done once is kept for those who send it again.
  Duration keep_outcomes = 10min;
  /// What slots of another shard are asked for in, at a time.
  std::uint64_t slots_chunk_bytes = kSnapshotChunkBytes;
  // What a test may break, to see that it is noticed.
  SafetyRule sync_first{};       // R2: commit waits for this disk
  SafetyRule whole_batches{};    // an atomic batch is in one frame
  SafetyRule scans_wait{};       // R1: a page leaves once all that was executed before it is committed
  SafetyRule committed_only{};   // R17: watchers are told what is committed
  SafetyRule outcomes_of_all{};  // R19: of what was not done too
  SafetyRule ack_of_process{};   // R24: what a replica acknowledged counts for that process of it alone
  MoveRules moves{};
};

class PrimaryActor : public Actor {
 public:
  /// The primary of an epoch that the register has given to this process. Its log is open. It has no lease
  /// yet.
  PrimaryActor(Address self, Inheritance from, PrimaryOptions options, Epoch epoch,
               std::vector<NodeId> counted, Effects& out);

  void on_message(Envelope envelope, TimePoint now, Effects& out) override;
  void on_wake(TimePoint, Effects&) override {}  // what is due is done at the turn's end
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;
  MemberStatus status(TimePoint now) const;

  // What its member tells it, at any time.

  /// R1: whose disks a committed event must have reached, beside its own.
  void count(std::vector<NodeId> nodes) { counted_ = std::move(nodes); }
  /// R7: without a lease nothing is acknowledged, and nothing that was read leaves.
  void set_lease(TimePoint until) { lease_until_ = until; }
  /// M5: its shard has been given slots, and with them this epoch. It goes on with all that waits.
  void enter(const ShardInfo& shard, Effects& out);
  /// M3: it has held slots for long enough, and goes on once the state in which it did has been changed.
  bool wants_to_go_on(TimePoint now) const { return hold_ && now >= hold_->until; }
  /// Slots that can be made this shard's now.
  std::optional<SlotTaker::Arrived> arrived() const { return taker_.arrived(commit_); }
  /// Somebody else is primary, or another epoch begins: what was pending is given up. It only waits for its
  /// store to be written then.
  void step_down(const std::string& why, Effects& out);
  /// It is given no more requests, and waits for all to be committed: it removes nothing unasked.
  void set_handing_over(bool is) { handing_over_ = is; }
  /// `node` has another folder than before: what it has acknowledged is gone.
  void forget(NodeId node) { replicas_.erase(node); }
  /// Of this epoch, on the disk of `node`.
  Seq durable_on(NodeId node) const;
  /// R24: a new process of `node` has less than an earlier one had acknowledged: its folder is an older copy.
  bool went_back(NodeId node) const;
  /// The last event sent to replicas.
  Position published() const { return published_; }
  bool has_failed() const { return state_ == State::failed; }
  /// R18: it serves, and what it was given is being committed; or its disk is full, which it can wait for.
  bool moves(TimePoint now) const;
  /// What commit waits for is this node's own log: no replica is behind it.
  bool waits_for_own_log() const { return durable_ < head_ && in_sync_has() == durable_.seq; }
  /// What commit waits for is that replica's disk, or the way there.
  bool waits_for(NodeId node) const {
    return durable_on(node) < durable_.seq && durable_on(node) == in_sync_has();
  }
  /// All that it was given is committed and answered.
  bool is_idle() const;

  /// For tests: the copy's content.
  ShardCopy& copy() { return copy_; }

 private:
  enum class State { beginning, serving, failed, deposed };
  static const char* name_of(State state);

  struct Waiting {
    Asker asker;
    bool writes = false;
    std::size_t bytes = 0;  // what it takes in memory, about
    rpc::Reply reply;
    TimePoint leaves_at{};  // of what wrote: not before, while a checkpoint is under way
  };
  /// A frame on its way to being committed, and the replies that wait for it.
  struct InFlight {
    Position prev;
    Position last;
    FrameBytes bytes;
    std::vector<Waiting> for_durable;  // ack=local
    std::vector<Waiting> for_commit;
    TimePoint begun{};
  };
  struct Progress {
    Seq durable;
    TimePoint heard;
    std::uint64_t process = 0;  // that has acknowledged this
    std::uint64_t ended = 0;    // the one before: what it said may come late
    Seq had;                    // what that one had acknowledged
  };
  struct RoomReport {
    std::uint64_t bytes = 0;
    TimePoint heard;
  };
  struct Pull {
    Address asker;
    peer::PullRequest request;
  };
  /// A request about slots that are held.
  struct Held {
    Asker asker;
    rpc::Request request;
    std::size_t bytes = 0;
  };

  void handle(TopologyChanged message, const Address& from, TimePoint now, Effects& out);
  void handle(ClientRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(PartRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(StatusQuery message, const Address& from, TimePoint now, Effects& out);
  void handle(Durable message, const Address& from, TimePoint now, Effects& out);
  void handle(LogRead message, const Address& from, TimePoint now, Effects& out);
  void handle(LogReadFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(LogBlocked message, const Address& from, TimePoint now, Effects& out);
  void handle(LogFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointWritten message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointFailed message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ReplicaAck message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::PullRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SnapshotRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ChangesRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SlotsRequest message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SlotsReply message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ReplicaRoom message, const Address& from, TimePoint now, Effects& out);
  /// A message for another role of this member: of no concern to a primary.
  template <class Other>
  void handle(Other, const Address&, TimePoint, Effects&) {}

  void begin_epoch(Epoch epoch, const ShardInfo& shard, Effects& out);
  void give_up_all(const std::string& why, Effects& out);
  /// Speaks to its replicas: it has an epoch, though its first event may not be committed yet.
  bool leads() const { return state_ == State::serving || state_ == State::beginning; }
  void answer(Asker asker, rpc::Request& request, TimePoint now, Effects& out);
  void answer_scan(Waiting waiting, const rpc::Request& request, Effects& out);
  std::vector<OperationResult> execute(const rpc::Request& request, Seq& depends_on, Effects& out);
  std::vector<OperationResult> execute_atomically(std::span<const Operation> operations, OnceId id,
                                                  Seq& depends_on, Effects& out);
  std::optional<std::vector<OperationResult>> recall(const std::string& outcome, std::uint64_t question,
                                                     std::size_t count, Seq& depends_on);
  bool has_outcome(const rpc::Request& batch);
  std::shared_ptr<const Session> seen(Seq depends_on) const;
  OperationResult execute(const Operation& operation, Seq& depends_on, std::size_t& room, Effects& out);
  std::optional<Error> no_room() const;
  OperationResult write(const Operation& operation, Seq& depends_on, Effects& out);
  OperationResult carry_out(const Operation& operation, Seq& depends_on, Effects& out);
  OperationResult put_or_remove(const Operation& operation, Seq& depends_on, Effects& out);
  OperationResult increment(const Operation& operation, Seq& depends_on, Effects& out);
  OperationResult touch(const Operation& operation, Seq& depends_on, Effects& out);
  const Plan::Write* planned(std::string_view key) const;
  OperationResult read(const Operation& operation, std::size_t& room, Effects& out);
  Result<ShardCopy::Presence> look_up(std::string_view key, Store::Check check, Effects& out);
  Result<std::optional<StoredRecord>> find(std::string_view key, std::size_t most_bytes, Seq& depends_on,
                                           Effects& out);
  Position write_typed(const Event& value, std::string_view type, Effects& out);
  void forget_type(std::string_view key, Effects& out);
  Result<std::shared_ptr<const std::string>> type_of(std::string_view key, Position version);
  std::uint64_t expiry_of(const Ttl& ttl) const;
  bool is_really_over(std::string_view key);
  Position expire(std::string_view key, Effects& out);
  void sweep(TimePoint now, Effects& out);
  Position write_down(const Event& event, Effects& out);
  Position append(const Event& event, Effects& out);
  void append(const Plan& plan, Effects& out);
  void add(const Event& event);
  void seal_frame(Effects& out);
  void wait_for(Seq depends_on, AckMode ack, Waiting waiting);
  void publish_sealed(Effects& out);
  void answer_durable(TimePoint now);
  std::deque<InFlight>::iterator in_flight_after(Seq seq);
  Seq in_sync_has() const;
  void advance_commit(TimePoint now);
  void pace(TimePoint now);
  void unpace();
  void trim_log(bool disk_is_full, Effects& out);
  /// By the last heartbeat.
  bool has_said_all() const { return heartbeat_ == published_ && published_commit_ == commit_; }
  TimePoint repeats_at() const;
  void publish_heartbeat(TimePoint now, Effects& out);
  void reply(Waiting waiting, Effects& out);
  bool answer_from_memory(const Pull& pull, Effects& out);
  peer::PullReply answer_to(const Pull& pull, peer::PullOutcome outcome) const;
  void refuse(const Pull& pull, Effects& out);
  Position tellable() const;
  std::size_t owed_bytes() const { return owed_bytes_ + snapshots_.bytes(); }
  // Slots that move (primary_slots.cpp).
  bool owns(std::string_view key) const;
  Seq event_of(Position version) const;
  void learn_slots(const Topology& before, TimePoint now, Effects& out);
  bool may_keep_copy(const Topology& before) const;
  ShardId find_next_giver() const;
  NodeId node_without_room() const;
  std::string move_problem(TimePoint now) const;
  TimePoint slots_due_at() const;
  void tend_slots(TimePoint now, Effects& out);
  std::string own_slots() const;
  bool has_only_own_slots();
  void note_slots(bool has_only_own, Effects& out);
  void remove_foreign();
  void remove_some(TimePoint now, Effects& out);
  void leave(std::string_view key, Effects& out);
  bool gives_to(ShardId taker) const;
  SlotGiver::Moment moment(TimePoint now);
  bool is_held(const rpc::Request& request) const;
  void hold(Asker asker, rpc::Request& request);
  void go_on(TimePoint now, Effects& out);
  void give_up_held(const std::string& why, Effects& out);

  void fail(const std::string& problem, Effects& out);

  Address self_;
  PrimaryOptions options_;
  ShardCopy copy_;
  TopologyPtr topology_;
  const ShardInfo* shard_ = nullptr;  // in topology_
  std::vector<NodeId> counted_;
  TimePoint lease_until_{};
  State state_ = State::beginning;
  std::string problem_;
  std::string blocked_;  // why the log does not move: not empty while the disk is full
  std::string remark_;
  TimePoint moved_at_{};  // when commit was last not waited for, or rose

  Epoch epoch_;
  Position head_;       // the last event executed
  Position packed_;     // the last event that is in a frame
  Position durable_;    // the last event on this disk
  Position published_;  // the last event sent to replicas
  Seq answered_;        // who waited for this disk alone has been answered up to this event
  Seq commit_;
  Seq published_commit_;
  Position heartbeat_;  // what the last one said, with published_commit_,
  int repeats_ = 0;     // and how many before it said the same
  Seq serves_from_;     // this epoch's first event
  Epoch epoch_before_;  // of this primary too; 0: there was none
  TimePoint published_at_{};

  TimePoint now_{};  // of the request that is being executed
  bool handing_over_ = false;
  TimePoint sweeps_at_{};          // not before
  Plan* plan_ = nullptr;           // of the atomic batch that is being executed
  FramePacker packer_;
  std::vector<Waiting> turn_for_durable_;  // wait for the frame that this turn is packing
  std::vector<Waiting> turn_for_commit_;
  std::vector<Waiting> ready_;  // depend on nothing uncommitted
  std::deque<Waiting> paced_;   // nor do these: their writers are slowed down
  std::deque<InFlight> in_flight_;
  std::size_t in_flight_bytes_ = 0;
  std::size_t owed_bytes_ = 0;  // of all Waiting
  std::map<NodeId, Progress> replicas_;
  std::map<std::uint64_t, Pull> pulls_;
  SnapshotReads snapshots_;
  ChangeFeed changes_;

  SlotGiver giver_;
  std::optional<SlotHold> hold_;
  std::deque<Held> held_;
  SlotTaker taker_;
  ShardId next_giver_;          // from where slots are to come by this topology: zero, from nowhere
  TimePoint tends_slots_at_{};  // not before
  bool is_clean_ = true;        // it has nothing of slots that are not its shard's, or that it takes
  std::optional<bool> noted_;   // whether a record says so, once this primary has seen to it
  std::string remove_from_;     // else: up to there it has none
  TimePoint removes_at_{};
  std::map<NodeId, RoomReport> rooms_;  // of replicas whose disks are nearly full
  std::uint64_t needed_room_ = 0;       // by the last reply of the source, if it did not fit
  TimePoint had_room_at_{};             // for the move, last

  std::uint64_t next_token_ = 1;
};

}  // namespace dkv
