#include "tests/sim/checks/kept_copies.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv::sim {

namespace {
/// A state that names nobody's folder leaves it to all.
std::vector<NodeId> named_by(const ShardInfo& shard) {
  std::vector<NodeId> nodes = shard.folders.empty() ? shard.replicas : shard.in_sync;
  nodes.push_back(shard.primary);
  return nodes;
}
}  // namespace

void KeptCopies::learn(const Topology& topology) {
  if (topology.version <= version_) return;
  version_ = topology.version;
  for (const ShardInfo& shard : topology.shards) {
    Named& named = named_[shard.id];
    if (named.nodes.empty() || named.change != shard.change) named = {shard.change, named_by(shard)};
  }
}

/// Whoever is left out may be so already, though nobody has been told.
void KeptCopies::asked_for(const TopologyChange& change) {
  for (const ShardEdit& edit : change.shards) {
    const std::vector<NodeId> next = named_by(edit.next);
    std::erase_if(named_[edit.next.id].nodes, [&](NodeId node) { return !contains(next, node); });
  }
}

void KeptCopies::look_at(NodeId node) {
  for (const ShardInfo& shard : world_.topology().shards) {
    if (is_member(shard, node)) look_at(node, shard.id);
  }
}

void KeptCopies::look_at(NodeId node, ShardId shard) {
  const auto* member = dynamic_cast<MemberActor*>(world_.actor({node, Role::member, shard}));
  if (member == nullptr || !member->topology() || !member->topology()->find_shard(shard)) return;
  Copy& copy = copies_[{node, shard}];
  if (PrimaryActor* primary = member->primary()) {
    const MemberStatus status = status_of(*primary, world_.now_at(node));
    const Position last = primary->published();
    copy = {prefixes_.event_at(shard, last, std::min(status.durable, last.seq)), true};
    committed_[shard] = std::max(committed_[shard], prefixes_.event_at(shard, last, status.commit));
    return;
  }
  if (member->replica() == nullptr) return;  // its store cannot be opened
  ReplicaActor& replica = *member->replica();
  if (replica.can_lead()) {
    copy.last = prefixes_.event_at(shard, replica.head(), status_of(replica, world_.now_at(node)).durable);
    const ShardInfo& known = *member->topology()->find_shard(shard);
    if (contains(known.in_sync, node) && knows_folder(known, node, member->incarnation())) copy.counts = true;
  } else if (status_of(replica, world_.now_at(node)).state == "copying") {
    copy = {{}, false};
  }
}

std::size_t KeptCopies::count_holders(ShardId shard, Position event) {
  const auto has_it = [&](Position last) { return prefixes_.event_at(shard, last, event.seq) == event; };
  std::size_t count = 0;
  for (const NodeInfo& node : world_.topology().nodes) {
    look_at(node.id, shard);
    const auto copy = copies_.find({node.id, shard});
    if (has_it(synced_[{node.id, shard}]) || (copy != copies_.end() && has_it(copy->second.last))) ++count;
  }
  return count;
}

bool KeptCopies::others_have_all(NodeId node, ShardId shard) {
  for (const NodeInfo& one : world_.topology().nodes) look_at(one.id);
  const Position all = committed_[shard];
  return std::any_of(copies_.begin(), copies_.end(), [&](const auto& entry) {
    const auto& [where, copy] = entry;
    return where.first != node && where.second == shard && copy.counts &&
           contains(named_[shard].nodes, where.first) && prefixes_.event_at(shard, copy.last, all.seq) == all;
  });
}

}  // namespace dkv::sim
