// --new-hosts: restarts a cluster whose addresses have changed while it was down, so that no command could
// register them. Each node changes the topology that it starts with, and saves it. The register keeps these
// addresses in place of its own, and stores them with the next change of the layout.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Hosts by node name.
using NewHosts = std::map<std::string, std::string>;

/// Each entry is NODE=HOST. Errors: bad_request.
Result<NewHosts> parse_new_hosts(const std::vector<std::string>& entries);

/// Keeps the ports, and a separate host for clients. Skips unknown nodes. Returns `topology` itself if
/// nothing changes. Errors: bad_request, if two nodes would share an endpoint.
Result<TopologyPtr> with_new_hosts(const TopologyPtr& topology, const NewHosts& hosts);

}  // namespace dkv
