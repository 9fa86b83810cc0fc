// What a primary has heard from its replicas: how much of the current epoch each has synced, and which are
// short of disk space. The member's InSyncSet decides which of them count for a commit.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "actors/execution/primary_state.hpp"
#include "actors/safety_rule.hpp"
#include "messages/peer/peer.hpp"
#include "messages/status.hpp"

namespace dkv {

class ReplicaTracker {
 public:
  /// `ack_of_process` is rule R24: an acknowledgement counts only for the process that sent it.
  ReplicaTracker(const PrimaryState& state, std::vector<NodeId> counted, SafetyRule ack_of_process)
      : state_(state), counted_(std::move(counted)), ack_of_process_(ack_of_process) {}

  void set_counted(std::vector<NodeId> nodes) { counted_ = std::move(nodes); }
  const std::vector<NodeId>& counted() const { return counted_; }
  /// The position is ignored if it is from another epoch, from a process that has ended, or beyond
  /// `published`.
  void on_ack(NodeId node, const peer::ReplicaAck& ack, Position published, TimePoint now);
  /// A replica that is receiving a snapshot has nothing that counts.
  void on_snapshot_request(NodeId node, TimePoint now);
  void on_room_report(NodeId node, std::uint64_t bytes, TimePoint now) { rooms_[node] = {bytes, now}; }
  /// See transfer_notice.hpp.
  void on_transfer(NodeId node, TimePoint now) { transferred_at_[node] = now; }
  /// Discards what `node` has acknowledged.
  void forget(NodeId node) { progress_.erase(node); }

  /// The last event that `node` has synced, or 0.
  Seq durable_on(NodeId node) const;
  /// The last event that every counted replica has synced. The highest Seq if none is counted.
  Seq replicated() const;
  /// A new process of `node` lacks committed events that an earlier one acknowledged (R24).
  bool went_back(NodeId node, Seq commit) const;
  /// Frames that `node` has pulled are crossing a slow link, which is still delivering.
  bool is_receiving(NodeId node, TimePoint now) const;
  /// A replica that has recently reported room for no more than `bytes`, or NodeId{}.
  NodeId replica_without_room(std::uint64_t bytes) const;
  /// As the replicas report it. UINT64_MAX if none is short of room.
  std::uint64_t least_room_in_sync() const;
  /// The in-sync replicas that have recently reported their room.
  std::vector<LowReplica> low_replicas() const;
  /// One entry for each replica in the topology.
  std::vector<ReplicaStatus> status(TimePoint now) const;

 private:
  struct Progress {
    Seq durable;
    TimePoint heard_at;
    std::uint64_t process = 0;
    std::uint64_t previous_process = 0;  // its acknowledgements may still arrive
    Seq previous_durable;                // the most that an earlier process acknowledged
  };
  struct RoomReport {
    std::uint64_t bytes = 0;
    TimePoint heard_at;
  };

  std::uint64_t room_of(NodeId node) const;

  const PrimaryState& state_;
  std::vector<NodeId> counted_;
  SafetyRule ack_of_process_;
  std::map<NodeId, Progress> progress_;
  std::map<NodeId, TimePoint> transferred_at_;
  std::map<NodeId, RoomReport> rooms_;  // only replicas whose disks are nearly full report
};

}  // namespace dkv
