// Which copies of a shard are still being filled, and how fast they may fill. The rules are the same for a
// copy that healing, `rebalance`, `node remove` or `shard add-copy` has added.
#pragma once

#include <cstdint>
#include <optional>

#include "topology/min_in_sync.hpp"

namespace dkv {

/// The copy was added to the cluster and has never been in sync, so nothing depends on it yet. A copy that
/// has lost its folder is not new.
inline bool is_new_copy(const ShardInfo& shard, NodeId node) { return contains(shard.new_copies, node); }

/// The shard cannot write, or has only one current copy and should have more.
inline bool needs_copy_urgently(const Topology& topology, const ShardInfo& shard) {
  return has_too_few_in_sync(topology, shard) || (shard.in_sync.empty() && wanted_copies(shard) > 1);
}

/// The limit for filling the copy on `node`, with the values of Topology::move_rate. Empty if the fill is not
/// paced: it is urgent, or the copy is not new, so that a rolling restart waits for it.
inline std::optional<std::uint64_t> fill_rate(const Topology& topology, const ShardInfo& shard, NodeId node) {
  if (!is_new_copy(shard, node)) return std::nullopt;
  const StandIn* pair = is_stand_in(shard, node) ? pair_of(shard, node) : nullptr;
  const bool is_move = pair != nullptr && pair->is_move;
  const bool is_healing_held = topology.healing.after_ms == 0 || topology.healing.pause_ms != 0;
  if (pair != nullptr && !is_move && is_healing_held) return 0;
  if (needs_copy_urgently(topology, shard)) return std::nullopt;
  return topology.move_rate == 0 && !is_move ? kAnyMoveRate : topology.move_rate;
}

inline bool is_fill_paused(const Topology& topology, const ShardInfo& shard, NodeId node) {
  return fill_rate(topology, shard, node) == std::uint64_t{0};
}

}  // namespace dkv
