// Whether a node can listen where its topology file says: asked before anything is written for it.
#pragma once

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Nobody can connect meanwhile. Errors: in_use, somebody else listens at one of its addresses; bad_request,
/// one is not of this machine.
Result<void> check_addresses(const NodeInfo& node);

/// A wrong address of the only keeper can be corrected only while that keeper runs. So if `node` is the only
/// keeper and cannot listen on its addresses, this returns a copy of `topology` that has it at `host`, with
/// the same ports. Otherwise, or if `host` is no other address, it returns `topology`.
TopologyPtr with_fallback_host(const TopologyPtr& topology, const std::string& node, const std::string& host);

}  // namespace dkv
