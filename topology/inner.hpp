// A node may have two hosts: one for clients, and one where the other nodes reach it.
#pragma once

#include <string>

#include "topology/topology.hpp"

namespace dkv {

/// With every service at `host`, on the same ports.
NodeInfo at_host(NodeInfo node, const std::string& host);

/// With every service at the host of its `peer`.
NodeInfo inner_addresses(NodeInfo node);

}  // namespace dkv
