// Zones and min_in_sync need topology format 5, which older releases cannot read. This file says when it is
// needed, and how a node finds out who can read it.
#pragma once

#include <cstdint>

#include "topology/topology.hpp"
#include "topology/zones.hpp"

namespace dkv {

inline bool needs_extended_format(const Topology& topology) {
  return topology.min_in_sync > 1 || has_zones(topology);
}

/// What an older release can read of it.
inline void strip_extensions(Topology& topology) {
  topology.min_in_sync = 1;
  for (NodeInfo& node : topology.nodes) node.zone.clear();
}

/// In peer::NodeQuery::request. A node that reads format 5 clears it in its answer. Older releases echo it.
inline constexpr std::uint64_t kAsksForExtendedFormat = std::uint64_t{1} << 60;

}  // namespace dkv
