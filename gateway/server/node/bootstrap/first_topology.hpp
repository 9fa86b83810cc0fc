// The topology that a node begins with: what its data folder remembers of the cluster, what another node
// says, the topology file, or --initial-hosts.
#pragma once

#include <functional>
#include <string>

#include "actors/safety_rule.hpp"
#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/options.hpp"
#include "gateway/server/node/security.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

struct TopologySources {
  const NodeSecurity& security;
  const DaemonOptions& options;  // with the name of the node
  std::function<void(const std::string&)> say;
  /// By an earlier run of the node in this process. It replaces --topology and --join.
  ReportedTopology discovered{};
  ListenOptions listen{};
  SafetyRule own_host{};  // R30
};

struct FirstTopology {
  TopologyPtr topology;
  TopologyPtr accepted{};     // see ZmqWorldOptions
  bool is_removed = false;    // the cluster has removed the node that owns the data folder
  bool starts_empty = false;  // the folder's contents are not this cluster's and must be set aside
  std::string address{};      // to listen on; numeric
  ClusterIdentity identity{};
};

/// Writes nothing to disk but DataFolder::kSeenClusterFile. Errors: bad_request, unavailable (nobody
/// answers), in_use (an address, or the folder belongs to another cluster), corrupt, and those of the file.
Result<FirstTopology> first_topology(const TopologySources& sources);

}  // namespace dkv
