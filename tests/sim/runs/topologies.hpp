// The shapes of clusters in random runs.
#pragma once

#include "tests/sim/world/random.hpp"
#include "topology/topology.hpp"

namespace dkv::sim {

/// Shards over shared nodes, each with one to three replicas; three or five keepers. Now and then a volatile
/// one.
TopologyPtr random_topology(Random& random);
TopologyPtr two_copy_topology(Random& random);
/// Few nodes and several shards, so that most batches span shards and most faults hit a primary.
TopologyPtr sharded_topology(Random& random);
TopologyPtr three_copy_topology(Random& random);
/// Small, so that commands meet each other.
TopologyPtr layout_topology(Random& random);
/// 1 to 6 nodes, 1, 3 or 5 keepers on any of them, and shards with up to three replicas on any. So there are
/// nodes without a shard, and shards with one copy.
TopologyPtr any_topology(Random& random);
/// Three to five nodes, and one or two shards with up to three copies.
TopologyPtr damage_topology(Random& random);

}  // namespace dkv::sim
