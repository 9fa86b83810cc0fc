// A node that joined after the snapshot to which its cluster was rolled back may have the last copy of some
// keys. So it joins again, under a new id. Its copies are then judged like any removed ones (N7).
#pragma once

#include "gateway/server/node/bootstrap/first_topology.hpp"

namespace dkv {

/// For a node that reaches a majority of its keepers. Other nodes may be silent because their topology lacks
/// this node, or has another address for it (N11). Returns such a topology, or none.
ReportedTopology ask_silent_nodes(const NodeSecurity& security, const Topology& known, NodeId self,
                                  const std::vector<NodeId>& silent, const ClusterIdentity& own);

/// For a node whose id `cluster` lacks. Returns a topology that has the node, or none if it was removed.
/// Safe to interrupt and repeat. Errors: those of join_cluster() and of the data folder.
Result<ReportedTopology> rejoin_if_forgotten(const TopologySources& sources, const Topology& cluster);

}  // namespace dkv
