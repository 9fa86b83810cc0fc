#include "topology/plan/capacity.hpp"

#include <algorithm>

#include "topology/placement.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

Capacity::Capacity(const Topology& topology, const NodeSurvey& nodes) : topology_(topology), nodes_(nodes) {
  for (const ShardInfo& shard : topology.shards) {
    std::uint64_t& bytes = shard_bytes_[shard.id] = reported_bytes(shard.primary, shard);
    for (const NodeId node : shard.in_sync) bytes = std::max(bytes, reported_bytes(node, shard));
  }
  add_migrations();
  for (const ShardInfo& shard : topology.shards) {
    const std::uint64_t bytes = bytes_of(shard.id);
    for (const NodeId node : members_of(shard)) {
      add_copy(node, shard.store, bytes - std::min(bytes, reported_bytes(node, shard)));
    }
  }
}

std::uint64_t Capacity::reported_bytes(NodeId node, const ShardInfo& shard) const {
  const auto facts = nodes_.find(node);
  if (facts == nodes_.end() || shard.store == StoreKind::memory) return 0;
  const auto copy = facts->second.copy_bytes.find(shard.name);
  return copy == facts->second.copy_bytes.end() ? 0 : copy->second;
}

void Capacity::add_migrations() {
  if (topology_.placement == 0) return;
  const std::map<ShardId, std::uint64_t> stored = shard_bytes_;
  std::map<ShardId, std::uint64_t> owned;
  for (const SlotMove& move : moves_of(topology_)) {
    std::uint64_t& slots = owned[move.from];
    if (slots == 0) slots = static_cast<std::uint64_t>(std::ranges::count(topology_.slots, move.from));
    shard_bytes_.at(move.to) += stored.at(move.from) * move.slots / slots;
  }
}

std::uint64_t Capacity::unpromised_bytes(NodeId node) const {
  const std::uint64_t free_bytes = nodes_.at(node).free_bytes;
  const auto promised = promised_bytes_.find(node);
  return promised == promised_bytes_.end() ? free_bytes : free_bytes - std::min(free_bytes, promised->second);
}

std::uint64_t Capacity::reclaimed_free_bytes(NodeId node) const {
  const NodeFacts& facts = nodes_.at(node);
  std::uint64_t free_bytes = facts.free_bytes;
  for (const auto& [name, bytes] : facts.copy_bytes) {
    const ShardInfo* shard = topology_.find_shard(name);
    if (shard == nullptr || !is_member(*shard, node)) free_bytes += bytes;
  }
  return free_bytes;
}

std::size_t Capacity::copies_on(NodeId node, StoreKind store) const {
  const auto found = copies_.find({node, store});
  return found == copies_.end() ? 0 : found->second;
}

void Capacity::add_copy(NodeId node, StoreKind store, std::uint64_t bytes) {
  ++copies_[{node, store}];
  promised_bytes_[node] += bytes;
}

}  // namespace dkv
