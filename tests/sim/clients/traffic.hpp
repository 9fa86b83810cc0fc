// What nodes say to each other, by how many there are. In simulation, because hundreds do not fit on one
// machine.
#pragma once

#include <cstddef>

namespace dkv::sim {

/// Of a cluster with a replica for each shard, on a node of its own.
struct Traffic {
  std::size_t nodes = 0;
  double ready_seconds =
      0;                 // until each shard had a primary and an in-sync replica, all nodes starting at once
  double at_rest = 0;    // messages a second for each node
  double per_write = 0;  // messages more, for each write to any node
};
Traffic measure_traffic(std::size_t nodes);

}  // namespace dkv::sim
