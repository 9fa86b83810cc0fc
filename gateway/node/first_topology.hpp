// The topology that a node begins with: what its data folder remembers of the cluster, what another node
// says, or the topology file.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gateway/node/addresses.hpp"
#include "gateway/node/new_hosts.hpp"
#include "gateway/node/security.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

struct TopologySources {
  const NodeSecurity& security;
  std::string node;               // that is to run
  std::string data;               // its data folder
  std::string file;               // may be empty
  std::vector<std::string> join;  // rpc endpoints of nodes of the cluster; may be empty
  std::string host;               // of this node, if it is to be added; may be empty
  std::string clients;            // where clients reach it, if that is another host
  std::string zone{};             // of a node that is to be added; may be empty
  std::function<void(const std::string&)> say;
  ReportedTopology discovered{};  // by an earlier run of the node in this process; replaces `file` and `join`
  ListenOptions listen{};
  NewHosts new_hosts{};
};

struct FirstTopology {
  TopologyPtr topology;
  TopologyPtr accepted{};     // see ZmqWorldOptions
  bool is_removed = false;    // the cluster has removed the node that owns the data folder
  bool starts_empty = false;  // the folder's contents are not this cluster's and must be set aside
  std::string address{};      // to listen on; numeric
  ClusterIdentity identity{};
};

/// Writes nothing to disk. Errors: bad_request, unavailable (nobody answers), in_use (an address, or the
/// folder belongs to another cluster), corrupt, and those of the file.
Result<FirstTopology> first_topology(const TopologySources& sources);

}  // namespace dkv
