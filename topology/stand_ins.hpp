// Questions about a shard's stand-ins and its home (see StandIn), and about drained nodes.
#pragma once

#include <algorithm>
#include <vector>

#include "topology/members.hpp"

namespace dkv {

/// The first pair that has `node` as its stand-in or as its original, or nullptr.
inline const StandIn* pair_of(const ShardInfo& shard, NodeId node) {
  const auto found = std::ranges::find_if(
      shard.stand_ins, [&](const StandIn& pair) { return pair.node == node || pair.original == node; });
  return found == shard.stand_ins.end() ? nullptr : &*found;
}

inline bool is_stand_in(const ShardInfo& shard, NodeId node) {
  const StandIn* pair = pair_of(shard, node);
  return pair != nullptr && pair->node == node;
}

/// Oldest first. There are two while a stand-in moves.
inline std::vector<NodeId> stand_ins_of(const ShardInfo& shard, NodeId original) {
  std::vector<NodeId> nodes;
  for (const StandIn& pair : shard.stand_ins) {
    if (pair.original == original) nodes.push_back(pair.node);
  }
  return nodes;
}

/// How many copies the operator has given the shard, the primary's included.
inline std::size_t wanted_copies(const ShardInfo& shard) {
  return shard.replicas.size() + 1 - shard.stand_ins.size();
}

/// Whether `node` is the primary or in sync.
inline bool has_current_copy(const ShardInfo& shard, NodeId node) {
  return node == shard.primary || contains(shard.in_sync, node);
}

/// Whether this member, its original or a stand-in of either is current. Nothing needs to wait for it then.
inline bool is_covered(const ShardInfo& shard, NodeId node) {
  const StandIn* pair = pair_of(shard, node);
  if (pair == nullptr) return has_current_copy(shard, node);
  return has_current_copy(shard, pair->original) ||
         std::ranges::any_of(shard.stand_ins, [&](const StandIn& other) {
           return other.original == pair->original && has_current_copy(shard, other.node);
         });
}

inline bool has_all_copies(const ShardInfo& shard) {
  return std::ranges::all_of(shard.replicas, [&](NodeId node) { return is_covered(shard, node); });
}

inline NodeId home_of(const ShardInfo& shard) { return shard.home == NodeId{} ? shard.primary : shard.home; }

inline bool is_drained(const Topology& topology, NodeId node) { return contains(topology.drained, node); }

}  // namespace dkv
