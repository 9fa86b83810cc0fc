// The topology of a node that was given neither a topology file nor --join.
#pragma once

#include "gateway/server/node/bootstrap/first_topology.hpp"

namespace dkv {

/// A node with another name never starts a store by itself: its --topology or --join was probably forgotten.
inline constexpr const char* kOneNodeName = "node-1";

bool began_as_one_node_store(const Topology& topology);

/// One node on --host or 127.0.0.1, with the shard "main". Like a topology file, it decides the address until
/// a command changes the cluster. `saved` is what the data folder remembers, and may be null.
/// Errors: bad_request, also if the folder belongs to a cluster that began with a topology file.
Result<TopologyPtr> one_node_store(const TopologySources& sources, const TopologyPtr& saved);

}  // namespace dkv
