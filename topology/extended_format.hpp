// Zones and min_in_sync need topology format 5, which older releases cannot read. Format 6 includes it. This
// file says when either is needed.
#pragma once

#include <algorithm>
#include <utility>

#include "topology/topology.hpp"
#include "topology/zones.hpp"

namespace dkv {

inline bool needs_extended_format(const Topology& topology) {
  return topology.transactions || topology.min_in_sync > 1 || has_zones(topology);
}

/// What 0.4.0 can read of it.
inline void strip_format_9(Topology& topology) {
  topology.format_9 = topology.compression = false;
  topology.last_moves.clear();
  topology.removed_nodes.clear();
  topology.history = 0;
  for (ShardInfo& shard : topology.shards) shard.new_copies.clear();
}

/// What 0.3.0 can read of it.
inline void strip_format_8(Topology& topology) {
  strip_format_9(topology);
  topology.format_8 = topology.is_rebuilt = false;
  topology.healing = {};
  topology.drained.clear();
  for (ShardInfo& shard : topology.shards) {
    shard.cut = {};
    shard.stand_ins.clear();
    shard.home = {};
  }
  for (User& user : topology.users) {
    if (std::exchange(user.expires_at_s, 0) == 0) continue;
    // An older backup would otherwise restore a token that works forever. No token matches these.
    std::ranges::reverse(user.token_hash);
    std::ranges::reverse(user.public_key);
  }
}

/// What 0.2.0 can read of it.
inline void strip_resilience(Topology& topology) {
  strip_format_8(topology);
  topology.resilience = topology.allows_one_copy = false;
  topology.quotas.clear();
  for (ShardInfo& shard : topology.shards) shard.writes_alone = false;
}

/// What an older release can read of it.
inline void strip_extensions(Topology& topology) {
  strip_resilience(topology);
  topology.transactions = false;
  topology.min_in_sync = 1;
  for (NodeInfo& node : topology.nodes) node.zone.clear();
}

}  // namespace dkv
