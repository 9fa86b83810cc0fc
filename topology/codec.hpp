// The topology as bytes, for clients and other nodes, and for the id of a new cluster: see
// topology/README.md.
#pragma once

#include <string>
#include <string_view>

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// For nodes. Equal topologies have equal bytes. Format version 2, which every release reads, until the
/// layout or the placement has been changed; then 3, or 4 with users. 5 with zones or min_in_sync. 6 with
/// transactions.
std::string encode(const Topology& topology);

/// For clients: format version 2, without what concerns only nodes.
std::string encode_for_clients(const Topology& topology);

/// The id of the cluster that begins with this topology: XXH3-64 of its encoding in format version 1, which
/// stays what it is, with id 0 and empty endpoints. So it depends on names, shards, their members, weights,
/// stores and slots, the keepers' nodes, how failover is timed, and min_in_sync; not on addresses, zones or
/// what the register adds.
std::uint64_t cluster_id_of(Topology topology);

/// Decodes bytes from anybody: neither crashes nor allocates more than a few MiB, whatever they claim.
/// Errors: wrong_version, bad_request (anything malformed, or that breaks a rule of topology/check.hpp).
Result<Topology> decode_topology(std::string_view bytes);

/// The same for the topology of a node that has reported `site` beside it.
Result<Topology> decode_topology(std::string_view bytes, std::uint64_t site);

}  // namespace dkv
