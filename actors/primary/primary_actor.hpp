// A shard's primary. It routes messages to its components, and runs them in order at the end of each turn.
//
// Requests are executed on arrival, or once their pages are cached. A reply is sent once the event that it
// depends on is committed (R1), which gives group commit, pipelining and linearizable reads at once. Nothing
// is served before the first event of the epoch is committed (R6). Its member says which replicas count, and
// how long the lease lasts. A log failure stops it for good.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/admission/admission_queue.hpp"
#include "actors/backup/backup_source.hpp"
#include "actors/execution/executor.hpp"
#include "actors/execution/expiry_sweeper.hpp"
#include "actors/key_lease/key_leases.hpp"
#include "actors/key_lease/lease_grace.hpp"
#include "actors/migration/migration_source.hpp"
#include "actors/migration/migrator.hpp"
#include "actors/primary/change_feed.hpp"
#include "actors/primary/commit_queue.hpp"
#include "actors/primary/heartbeat_publisher.hpp"
#include "actors/primary/key_waits.hpp"
#include "actors/primary/log_hold.hpp"
#include "actors/primary/primary_options.hpp"
#include "actors/primary/pull_server.hpp"
#include "actors/primary/replica_tracker.hpp"
#include "actors/primary/replica_waits.hpp"
#include "actors/primary/reply_queue.hpp"
#include "actors/quota/shard_quotas.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/snapshot/snapshot_source.hpp"
#include "actors/store/inheritance.hpp"
#include "actors/transaction/transactions.hpp"

namespace dkv {

class PrimaryActor : public Actor, private RequestHandler, private TransactionHost {
 public:
  /// Begins `epoch`, which the register has given to this process. The log must be open. It has no lease yet.
  PrimaryActor(Address self, Inheritance from, PrimaryOptions options, Epoch epoch,
               std::vector<NodeId> counted, Effects& out);

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void prefetch(std::span<const rpc::Request* const> requests) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;
  MemberStatus status(TimePoint now) const;

  // Commands from its member.

  /// R1: the replicas that must sync an event before it is committed.
  void count(std::vector<NodeId> nodes) { replicas_.set_counted(std::move(nodes)); }
  /// `node` has a new folder or has been dropped, so its acknowledgements no longer hold.
  void forget(NodeId node) { replicas_.forget(node); }
  /// R7: no executed request is answered without a lease.
  void set_lease(TimePoint until) { lease_until_ = until; }
  /// During a handover it starts no writes of its own, so that it can become idle.
  void set_handing_over(bool is_handing_over) { handing_over_ = is_handing_over; }
  /// While it hands over or its node stops, requests that ask to wait are refused, also the parked ones.
  void set_leaving(bool is_leaving);
  /// A replica without known damage can take over. So a request that meets damage is worth a retry.
  void set_has_successor(bool has_successor) { has_successor_ = has_successor; }
  /// M5: the shard has gained slots, and with them a new epoch. Pending requests are not affected.
  void enter(const ShardInfo& shard, Effects& out);
  /// Fails everything that is pending. After that it only finishes a running checkpoint.
  void step_down(const std::string& reason, Effects& out);

  // Questions from its member.

  /// M3: slots have been held for too long. They are released by any change of the shard's state.
  bool is_hold_overdue(TimePoint now) const { return migration_source_.is_hold_overdue(now); }
  /// Migrated slots that are ready for the change of owner.
  std::optional<MigrationDestination::Arrived> arrived() const {
    if (state_.lacks_copies()) return std::nullopt;  // R25
    return migrator_.arrived(commits_.commit());
  }
  /// The last event that `node` has acknowledged.
  Seq durable_on(NodeId node) const { return replicas_.durable_on(node); }
  /// R24: `node` has restarted from an out-of-date folder.
  bool went_back(NodeId node) const { return replicas_.went_back(node, commits_.commit()); }
  /// The last event sent to the replicas.
  Position published() const { return commits_.published(); }
  /// The last event on the local disk.
  Seq durable() const { return commits_.durable().seq; }
  std::uint64_t logged_bytes() const { return commits_.logged_bytes(); }
  std::size_t in_flight_bytes() const { return commits_.in_flight_bytes(); }
  bool has_failed() const { return phase_ == Phase::failed; }
  /// R18: it is serving, and its writes are committing or only wait for disk space.
  bool moves(TimePoint now) const;
  /// The next commit waits for the local log, and for no replica.
  bool waits_for_own_log() const;
  /// The next commit waits for this replica.
  bool waits_for(NodeId node) const;
  /// Every request has been committed and answered.
  bool is_idle() const {
    return is_serving() && replies_.empty() && commits_.is_drained() && !transactions_.has_clients();
  }
  ShardCopy& copy() { return state_.copy; }

 private:
  enum class Phase : std::uint8_t { starting, serving, failed, deposed };
  static const char* name_of(Phase phase);

  void handle(TopologyChanged& message, const Address& from, TimePoint now, Effects& out);
  void handle(ClientRequest& message, const Address& from, TimePoint now, Effects& out);
  void handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out);
  void handle(Durable& message, const Address& from, TimePoint now, Effects& out);
  void handle(LogRead& message, const Address& from, TimePoint now, Effects& out);
  void handle(LogReadFailed& message, const Address& from, TimePoint now, Effects& out);
  void handle(LogBlocked& message, const Address& from, TimePoint now, Effects& out);
  void handle(LogFailed& message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointWritten& message, const Address& from, TimePoint now, Effects& out);
  void handle(CheckpointFailed& message, const Address& from, TimePoint now, Effects& out);
  void handle(PagesLoaded& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ReplicaAck& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ReplicaRoom& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::PullRequest& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SnapshotRequest& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ChangesRequest& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::ChangesReply& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SlotsRequest& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::SlotsReply& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::TransactionStep& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::KeyLeaseNews& message, const Address& from, TimePoint now, Effects& out);
  void handle(QuotaChanged& message, const Address& from, TimePoint now, Effects& out);
  /// Messages for the member's other roles are ignored.
  template <class Other>
  void handle(Other&, const Address&, TimePoint, Effects&) {}

  bool is_serving() const { return phase_ == Phase::serving; }
  /// It replicates, though it may not serve yet.
  bool is_leading() const { return phase_ == Phase::serving || phase_ == Phase::starting; }
  void begin_epoch(Epoch epoch, const ShardInfo& shard, Effects& out);
  void fail(const std::string& problem, Effects& out);
  void abandon_pending(const std::string& reason, Effects& out);

  void release_outcomes(CallPtr call, Effects& out);
  bool prepare(ShardCall& call) override;
  std::optional<WaitFor> run(ShardCall& call, TimePoint now, Effects& out) override;
  KeyWaits::Decision decide_wait(ShardCall& call, TimePoint now);
  std::optional<WaitFor> reply_later(ShardCall& call, Response&& response);
  std::optional<WaitFor> reply_later(ShardCall& call, ReplyTerms terms);
  rpc::Reply refusal(const rpc::Request& request, WaitReason reason, Error error) const override;
  void count_operations(const rpc::Request& request, bool has_writes);
  void invite_retry(rpc::Reply& reply) const;
  void release_hold(TimePoint now, Effects& out);
  /// Unsent replies and messages have reached their memory limit. Transactions may take half of it.
  bool is_overloaded() const;

  bool is_held(std::optional<SlotId> slot) const override;
  bool awaits_successor() const override {
    return (has_successor_ && state_.copy.health().is_damaged()) || state_.copy.health().is_in_doubt();
  }
  void answer(CallPtr&& call, Response&& response) override;
  void wake(WaitReason reason, std::uint64_t subject) override;
  std::optional<WaitFor> wait_for_room(ShardCall& call);
  bool admits_waiting_transaction() const;
  void recover_transactions(TimePoint now, Effects& out);

  bool accepts_renewals(TimePoint now) const;
  Response answer_lease_query(const rpc::Request& request, TimePoint now, Effects& out);

  void write_in_background(TimePoint now, Effects& out);
  bool needs_sealed_head() const;
  void feed_readers(TimePoint now, Effects& out);
  /// The last event that the local log and every counted replica have synced.
  Seq synced_everywhere() const { return std::min(commits_.durable().seq, replicas_.replicated()); }
  void trim_log(bool disk_is_full, Effects& out, bool is_idle = false);
  NodeId node_without_room(std::uint64_t bytes) const;
  void report_availability(MemberStatus& status) const;

  PrimaryOptions options_;
  PrimaryState state_;
  Phase phase_ = Phase::starting;
  TimePoint lease_until_{};
  bool handing_over_ = false;
  bool is_leaving_ = false;
  bool has_successor_ = false;
  std::string problem_;
  std::string remark_;            // shown in the status while there is no problem
  std::uint64_t next_token_ = 1;  // of a log read

  ReplyQueue replies_;
  ChangeFeed changes_;
  CommitQueue commits_;
  ReplicaTracker replicas_;
  ReplicaWaits replica_waits_{state_, replicas_, options_.slow_request};
  LogHold log_hold_{state_, commits_, replicas_, options_.log_hold};
  HeartbeatPublisher heartbeats_;
  PullServer pulls_;
  Executor executor_;
  KeyWaits waits_{state_, admission_, options_.waits};  // the next two hold calls with positions in it
  Transactions transactions_;
  AdmissionQueue admission_;  // its requests are in the lock table, so it is destroyed first
  KeyLeases key_leases_{state_, executor_, commits_, transactions_.locks(), *this};
  LeaseGrace lease_grace_{state_};
  ExpirySweeper sweeper_;
  ShardQuotas quotas_{state_, executor_, commits_, options_.quotas};
  SnapshotSource snapshots_;
  BackupSource backups_;
  MigrationSource migration_source_;
  Migrator migrator_;
};

}  // namespace dkv
