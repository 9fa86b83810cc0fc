// When a shard can do without a sick or full copy (G3). Its primary acts on this, and healing plans for it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "topology/topology.hpp"

namespace dkv {

/// How many sound copies must remain.
inline std::size_t copies_to_remain(const Topology& topology) { return std::max(topology.min_in_sync, 2U); }

/// The `others` are enough, and `node` is not the only copy outside their zone.
inline bool may_spare_copy(const Topology& topology, NodeId node, const std::vector<NodeId>& others) {
  if (others.size() < copies_to_remain(topology)) return false;
  const std::string& zone = topology.find_node(others.front())->zone;
  const auto is_in_zone = [&](NodeId one) { return topology.find_node(one)->zone == zone; };
  return zone.empty() || is_in_zone(node) || !std::ranges::all_of(others, is_in_zone);
}

}  // namespace dkv
