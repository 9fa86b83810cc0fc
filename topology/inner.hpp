// A node may have two hosts: one for clients, and one where the other nodes reach it.
#pragma once

#include <string>

#include "topology/topology.hpp"

namespace dkv {

/// With every service at `host`, on the same ports.
NodeInfo at_host(NodeInfo node, const std::string& host);

/// With every service at the host of its `peer`.
NodeInfo inner_addresses(NodeInfo node);

/// For a client that got `topology` from the rpc `endpoint`. A sole node that advertises a loopback address,
/// as a one-node store in a container does, gets the host at which the client has reached it.
void locate_sole_node(Topology& topology, const std::string& endpoint);

}  // namespace dkv
