#include "actors/primary/replica_tracker.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv {

namespace {
// A replica that keeps acknowledging for this long without another report has enough room again.
constexpr Duration kRoomReportLifetime = 2s;
// Several times the interval of the notices, because a full link loses packets.
constexpr Duration kTransferNoticeLifetime = 1s;
}  // namespace

void ReplicaTracker::on_ack(NodeId node, const peer::ReplicaAck& ack, Position published, TimePoint now) {
  Progress& replica = progress_[node];
  replica.heard_at = now;
  if (ack.epoch != state_.epoch || ack.durable > published) return;
  // Older releases do not identify their process.
  const bool names_process = (ack.process & peer::kProcessBit) != 0 && ack_of_process_;
  if (names_process && ack.process != replica.process) {
    if (ack.process == replica.previous_process) return;
    replica = {Seq{}, now, ack.process, replica.process, std::max(replica.previous_durable, replica.durable)};
  }
  replica.durable = std::max(replica.durable, ack.durable.seq);
}

void ReplicaTracker::on_snapshot_request(NodeId node, TimePoint now) {
  Progress& replica = progress_[node];
  replica.durable = {};
  replica.heard_at = now;
}

Seq ReplicaTracker::durable_on(NodeId node) const {
  const auto replica = progress_.find(node);
  return replica == progress_.end() ? Seq{} : replica->second.durable;
}

Seq ReplicaTracker::replicated() const {
  Seq least{UINT64_MAX};
  for (const NodeId node : counted_) least = std::min(least, durable_on(node));
  return least;
}

bool ReplicaTracker::went_back(NodeId node, Seq commit) const {
  const auto replica = progress_.find(node);
  return replica != progress_.end() &&
         replica->second.durable < std::min(replica->second.previous_durable, commit);
}

bool ReplicaTracker::is_receiving(NodeId node, TimePoint now) const {
  const auto found = transferred_at_.find(node);
  return found != transferred_at_.end() && now - found->second < kTransferNoticeLifetime;
}

/// A replica with ample room stops reporting it.
std::uint64_t ReplicaTracker::room_of(NodeId node) const {
  const auto room = rooms_.find(node);
  if (room == rooms_.end()) return UINT64_MAX;
  const auto replica = progress_.find(node);
  const bool is_current =
      replica == progress_.end() || replica->second.heard_at < room->second.heard_at + kRoomReportLifetime;
  return is_current ? room->second.bytes : UINT64_MAX;
}

NodeId ReplicaTracker::replica_without_room(std::uint64_t bytes) const {
  for (const NodeId node : state_.shard->replicas) {
    if (room_of(node) <= bytes) return node;
  }
  return {};
}

std::uint64_t ReplicaTracker::least_room_in_sync() const {
  std::uint64_t least = UINT64_MAX;
  for (const NodeId node : state_.shard->in_sync) least = std::min(least, room_of(node));
  return least;
}

std::vector<LowReplica> ReplicaTracker::low_replicas() const {
  std::vector<LowReplica> low;
  if (rooms_.empty()) return low;
  for (const NodeId node : state_.shard->in_sync) {
    if (room_of(node) == UINT64_MAX) continue;
    std::vector<NodeId> primaries;
    for (const ShardInfo& shard : state_.topology->shards) {
      if (is_member(shard, node) && !contains(primaries, shard.primary)) primaries.push_back(shard.primary);
    }
    low.push_back({node, state_.topology->find_node(node)->name, primaries.size()});
  }
  return low;
}

std::vector<ReplicaStatus> ReplicaTracker::status(TimePoint now) const {
  std::vector<ReplicaStatus> replicas;
  for (const NodeId node : state_.shard->replicas) {
    ReplicaStatus& replica = replicas.emplace_back();
    replica.node = state_.topology->find_node(node)->name;
    replica.in_sync = contains(state_.shard->in_sync, node);
    replica.counted = contains(counted_, node);
    const auto progress = progress_.find(node);
    replica.heard = progress != progress_.end();
    if (replica.heard) {
      replica.durable = progress->second.durable;
      replica.silent_ms = in_ms(now - progress->second.heard_at);
    }
    replica.lag_events = state_.head.seq.value - std::min(state_.head.seq, replica.durable).value;
  }
  return replicas;
}

}  // namespace dkv
