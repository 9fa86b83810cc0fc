#include "topology/plan/cancel_fills.hpp"

#include <utility>

#include "topology/fills.hpp"

namespace dkv {

namespace {

Planned remove_first_stand_in(const Topology& topology, const auto& is_cancelled) {
  for (const ShardInfo& shard : topology.shards) {
    for (const StandIn& pair : shard.stand_ins) {
      if (pair.node == shard.primary || !is_cancelled(shard, pair)) continue;
      TopologyChange change = layout_of(topology);
      change.shards.push_back(without_copy(shard, pair.node));
      return checked(topology, std::move(change));
    }
  }
  return Step{};
}

}  // namespace

Planned cancel_copy_move(const Topology& topology) {
  return remove_first_stand_in(topology, [](const ShardInfo& shard, const StandIn& pair) {
    const bool is_spare = has_current_copy(shard, pair.original) && has_all_copies(shard);
    return pair.is_move && (is_spare || !has_current_copy(shard, pair.node));
  });
}

Planned cancel_stand_in_fill(const Topology& topology) {
  return remove_first_stand_in(topology, [&](const ShardInfo& shard, const StandIn& pair) {
    return !pair.is_move && is_new_copy(shard, pair.node) && !has_current_copy(shard, pair.node);
  });
}

}  // namespace dkv
