// --new-hosts: restarts a cluster whose addresses have changed while it was down, so that no command could
// register them. Each node changes the topology that it starts with, and saves it. The registrar uses these
// addresses in place of the register's until they are stored: see actors/keeper/address_update.hpp.
//
// The folders may be copies, and their original may run. So the option also starts a new site
// (topology/identity.hpp), and the node follows only nodes that have the listed hosts already.
#pragma once

#include <cstdint>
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

/// Whether the list would change nothing.
bool has_new_hosts(const Topology& topology, const NewHosts& hosts);

/// The site of a folder with the topology `saved` and the site `before`, once it starts with `hosts`: a hash
/// of the list, so that nodes agree without talking. It stays the same
/// - below topology format 9, which did not save the new addresses;
/// - if the list changes nothing, as when the option was left in place;
/// - if the list names just the only keeper, which then moves while the other nodes run.
std::uint64_t site_after(const NewHosts& hosts, const Topology& saved, std::uint64_t before);

/// The value of the option that gives every node its host in `topology`.
std::string new_hosts_of(const Topology& topology);

}  // namespace dkv
