// R30: a data folder that starts at another host than its registered one may be a copy, as in a restore
// drill. Its topology would lead the node and its clients to the original cluster.
#pragma once

#include "gateway/server/node/bootstrap/first_topology.hpp"

namespace dkv {

/// The host at which the other nodes reach `node`.
std::string registered_host_of(const NodeInfo& node);

/// Returns `known`, unless the options put this node at another host than `known` and --new-hosts do, or the
/// folder has left its registered host. Then it waits until a node of --join or --initial-hosts reports the
/// move, and returns that topology, or until that host leads here again. Meanwhile
/// it contacts no other address, and its rpc port only says how to proceed. Errors: bad_request, also if it
/// can neither listen nor ask anybody; in_use (an address).
Result<ReportedTopology> await_registered_host(const TopologySources& sources, ReportedTopology known,
                                               const ClusterIdentity& own);

/// As listen_address(). A machine may let the node listen on an address that it does not hold. If the folder
/// has left its registered host, this then waits until that host leads here again. Errors: also in_use.
Result<std::string> await_listen_address(const TopologySources& sources, const Topology& topology);

/// For a copy that has its original's options. Call it before the node opens its ports at `address`.
/// Errors: in_use, if this node of this cluster already runs on another machine, at whichever site.
Result<void> check_no_twin(const TopologySources& sources, const Topology& topology,
                           const std::string& address, const ClusterIdentity& own);

/// Whether note_own_host() has recorded this host.
bool has_run_at(const DaemonOptions& options, const std::string& host);

/// Records in the data folder that the registered host leads to this machine, if it does. Behind NAT it never
/// does. Earlier hosts stay recorded: a copy that restarts without its --new-hosts may be registered at one.
/// Call it with the folder's lock, before the node serves. A failure only weakens the next start's check.
void note_own_host(const DaemonOptions& options, const Topology& topology);

}  // namespace dkv
