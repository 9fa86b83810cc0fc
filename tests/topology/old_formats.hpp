// Makes the topologies that earlier releases have stored.
#pragma once

#include <cstdint>

#include "topology/topology.hpp"

namespace dkv {

inline void strip_format_5(Topology& topology) {
  topology.min_in_sync = 1;
  for (NodeInfo& node : topology.nodes) node.zone.clear();
}

inline void strip_format_7(Topology& topology) {
  topology.resilience = topology.allows_one_copy = false;
  topology.quotas.clear();
  for (ShardInfo& shard : topology.shards) shard.writes_alone = false;
}

inline void strip_format_8(Topology& topology) {
  topology.format_8 = topology.is_rebuilt = false;
  topology.healing = {};
  topology.drained.clear();
  for (ShardInfo& shard : topology.shards) {
    shard.cut = {};
    shard.stand_ins.clear();
    shard.home = {};
  }
  for (User& user : topology.users) user.expires_at_s = 0;
}

inline void strip_format_9(Topology& topology) {
  topology.format_9 = topology.compression = false;
  topology.last_moves.clear();
  topology.removed_nodes.clear();
  topology.history = 0;
  for (ShardInfo& shard : topology.shards) shard.new_copies.clear();
}

/// Removes everything that the formats after `number` add. The content decides among the formats 2 to 4.
inline void strip_to_format(Topology& topology, std::uint64_t number) {
  if (number < 9) strip_format_9(topology);
  if (number < 8) strip_format_8(topology);
  if (number < 7) strip_format_7(topology);
  if (number < 6) topology.transactions = false;
  if (number < 5) strip_format_5(topology);
}

}  // namespace dkv
