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

#include "actors/primary/background_writers.hpp"
#include "actors/primary/heartbeat_publisher.hpp"
#include "actors/primary/log_readers.hpp"
#include "actors/primary/primary_core.hpp"
#include "actors/primary/replica_waits.hpp"
#include "actors/primary/request_runner.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

class PrimaryActor : public Actor {
 public:
  /// Begins `epoch`, which the register has given to this process. The log must be open. It has no lease yet.
  /// `name`: see NamedEpoch; 0 for none.
  PrimaryActor(Address self, Inheritance from, PrimaryOptions options, Epoch epoch,
               std::vector<NodeId> counted, Effects& out, std::uint64_t name = 0);

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void prefetch(std::span<const rpc::Request* const> requests) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;
  MemberStatus status(TimePoint now) const;

  // Commands from its member.

  /// R1: the replicas that must sync an event before it is committed.
  void count(std::vector<NodeId> nodes) { core_.replicas.set_counted(std::move(nodes)); }
  /// `node` has a new folder or has been dropped, so its acknowledgements no longer hold.
  void forget(NodeId node) { core_.replicas.forget(node); }
  /// R7: no executed request is answered without a lease.
  void set_lease(TimePoint until) { core_.authority.set_lease(until); }
  /// During a handover it starts no writes of its own, so that it can become idle.
  void set_handing_over(bool is_handing_over) { core_.authority.set_handing_over(is_handing_over); }
  /// While it hands over or its node stops, requests that ask to wait are refused, also the parked ones.
  void set_leaving(bool is_leaving);
  /// Its member refuses requests before they arrive here, so holders cannot renew their leases (L6).
  void set_refusing(bool is_refusing) { core_.authority.set_refusing(is_refusing); }
  /// A replica without known damage can take over. So a request that meets damage is worth a retry.
  void set_has_successor(bool has_successor) { requests_.set_has_successor(has_successor); }
  /// M5: the shard has gained slots, and with them a new epoch. Pending requests are not affected.
  void enter(const ShardInfo& shard, Effects& out);
  /// Fails everything that is pending. After that it only finishes a running checkpoint.
  void step_down(const std::string& reason, Effects& out);

  // Questions from its member.

  /// M3: slots have been held for too long. They are released by any change of the shard's state.
  bool is_hold_overdue(TimePoint now) const { return core_.migration.is_hold_overdue(now); }
  /// Migrated slots that are ready for the change of owner.
  std::optional<MigrationDestination::Arrived> arrived() const {
    if (core_.state.lacks_copies()) return std::nullopt;  // R25
    return writers_.migrator().arrived(core_.commits.commit());
  }
  /// The last event that `node` has acknowledged.
  Seq durable_on(NodeId node) const { return core_.replicas.durable_on(node); }
  /// R24: `node` has restarted from an out-of-date folder.
  bool went_back(NodeId node) const { return core_.replicas.went_back(node, core_.commits.commit()); }
  /// The last event sent to the replicas.
  Position published() const { return core_.commits.published(); }
  /// The last event on the local disk.
  Seq durable() const { return core_.commits.durable().seq; }
  Seq committed() const { return core_.commits.commit(); }
  std::uint64_t logged_bytes() const { return core_.commits.logged_bytes(); }
  std::size_t in_flight_bytes() const { return core_.commits.in_flight_bytes(); }
  bool has_failed() const { return core_.authority.phase() == Authority::Phase::failed; }
  /// R18: it is serving, and its writes are committing or only wait for disk space.
  bool moves(TimePoint now) const { return core_.authority.may_serve() && core_.commits.moves(now); }
  /// The next commit waits for the local log, and for no replica.
  bool waits_for_own_log() const;
  /// How long nothing has committed, if the log has a frame that its full disk does not take. Otherwise zero.
  Duration log_blocked_for(TimePoint now) const {
    return core_.commits.log_problem().empty() ? Duration{} : now - core_.commits.progressed_at();
  }
  /// The next commit waits for this replica.
  bool waits_for(NodeId node) const;
  /// Frames are crossing a slow link to this replica.
  bool is_sending_to(NodeId node, TimePoint now) const { return core_.replicas.is_receiving(node, now); }
  /// A large frame is uncommitted, and none has committed quickly after `since`.
  bool has_only_slow_large_frames(TimePoint since) const {
    return core_.commits.has_only_slow_large_frames(since);
  }
  /// Every request has been committed and answered.
  bool is_idle() const {
    return core_.authority.may_serve() && core_.replies.empty() && core_.commits.is_drained() &&
           !requests_.transactions().has_clients();
  }
  ShardCopy& copy() { return core_.state.copy; }

 private:
  void begin_epoch(Epoch epoch, std::uint64_t name, const ShardInfo& shard, Effects& out);
  void recover_transactions(TimePoint now, Effects& out);
  void fail(const std::string& problem, Effects& out);
  void abandon_pending(const std::string& reason, Effects& out);

  void on_topology(TopologyChanged& message, TimePoint now, Effects& out);
  void on_checkpoint(CheckpointWritten& message, Effects& out);
  void on_checkpoint_failed(CheckpointFailed& message, TimePoint now, Effects& out);

  void commit(TimePoint now, Effects& out);
  void checkpoint_and_trim(TimePoint now, Effects& out);

  PrimaryCore core_;
  std::string remark_;  // shown in the status while there is no problem
  ReplicaWaits replica_waits_{core_.state, core_.replicas, core_.options.slow_request};
  HeartbeatPublisher heartbeats_{core_.state, core_.commits};
  LogReaders readers_{core_};
  RequestRunner requests_{core_, readers_.backups()};
  BackgroundWriters writers_{core_, requests_};
};

}  // namespace dkv
