// How a node finds its cluster without the register: it asks other nodes over rpc, or waits to be called.
// All functions block.
#pragma once

#include <string>
#include <vector>

#include "gateway/node/addresses.hpp"
#include "gateway/node/security.hpp"
#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// The newest topology among the nodes at these rpc endpoints. If `cluster` is not 0, that cluster's nodes
/// are preferred. Errors: unavailable.
Result<TopologyPtr> ask_for_topology(const NodeSecurity& security, const std::vector<std::string>& endpoints,
                                     std::uint64_t cluster);

/// The newest topology among the other nodes of `known`. Null if no node of that cluster answers.
TopologyPtr ask_other_nodes(const NodeSecurity& security, const Topology& known, const std::string& self);

/// Listens briefly on the peer port of the only node in `file`, at `address`. Returns the topology of a
/// cluster that has grown from that file and calls there, or null.
TopologyPtr listen_for_cluster(const NodeSecurity& security, const TopologyPtr& file,
                               const std::string& address);

/// Returns a topology that contains `node`. Adds the node if it is unknown and has `addresses`. Tries for 30
/// s, through any node of the cluster. Errors: bad_request, unauthenticated, unavailable, in_use (an
/// address). `zone` is registered with the node only if the cluster is known to support zones.
Result<TopologyPtr> join_cluster(const NodeSecurity& security, std::vector<std::string> endpoints,
                                 const std::string& node, const std::vector<std::string>& addresses,
                                 const ListenOptions& listen, const std::string& zone = {});

/// "`source` has no node 'x'; it has a, b".
Error unknown_node(const std::string& source, const Topology& topology, const std::string& node);

}  // namespace dkv
