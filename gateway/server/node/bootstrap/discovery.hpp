// How a node finds its cluster without the register: it asks other nodes over rpc, or waits to be called.
// All functions block.
#pragma once

#include <string>
#include <vector>

#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/bootstrap/new_hosts.hpp"
#include "gateway/server/node/security.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

struct TopologyAnswer {
  std::string endpoint;
  Result<ReportedTopology> reported;
};

/// Appends the rpc endpoints of all nodes but `self`, unless they are listed already.
void add_endpoints(const Topology& topology, const std::string& self, std::vector<std::string>& endpoints);

/// Asks all these rpc endpoints at once. Also reaches nodes that are waiting to form a cluster.
std::vector<TopologyAnswer> ask_each_for_topology(const NodeSecurity& security,
                                                  const std::vector<std::string>& endpoints);

/// Errors: bad_request, if two of the answers come from different clusters.
Result<void> check_one_cluster(const std::vector<TopologyAnswer>& answers);

/// The newest topology among the nodes at these rpc endpoints. A node of another cluster than `own` counts
/// only if no other answers. Errors: unavailable.
Result<ReportedTopology> ask_for_topology(const NodeSecurity& security,
                                          const std::vector<std::string>& endpoints,
                                          const ClusterIdentity& own);

/// The newest topology among the other nodes of `known`. None if no node of the cluster `own` answers.
ReportedTopology ask_other_nodes(const NodeSecurity& security, const Topology& known, const std::string& self,
                                 const ClusterIdentity& own);

/// For a node with --new-hosts. Asks `endpoints` and the other nodes of `known`, which has these hosts. Only
/// nodes of the cluster `own` that have them too count, at whichever site: they may have got another form of
/// the list. Returns the newest topology of the site with the most such nodes, or none.
ReportedTopology ask_moved_nodes(const NodeSecurity& security, const Topology& known, const std::string& self,
                                 const ClusterIdentity& own, const NewHosts& hosts,
                                 std::vector<std::string> endpoints);

/// For an empty node, which may be part of a copy. Errors: bad_request, unless `cluster` has these hosts.
Result<void> check_has_moved(const Topology& cluster, const NewHosts& hosts);

/// Listens briefly on the peer port of the only node in `file`, at `address`. Returns the topology of a
/// cluster that has grown from that file and calls there, or none.
ReportedTopology listen_for_cluster(const NodeSecurity& security, const TopologyPtr& file,
                                    const std::string& address);

/// Returns a topology that contains `node`. Adds the node if it is unknown and has `addresses`. Tries for 30
/// s, through any node of the cluster. Errors: bad_request (also if the endpoints belong to two clusters, or
/// by check_has_moved()), unauthenticated, unavailable, in_use (an address).
Result<ReportedTopology> join_cluster(const NodeSecurity& security, std::vector<std::string> endpoints,
                                      const std::string& node, const std::vector<std::string>& addresses,
                                      const ListenOptions& listen, const NewHosts& hosts,
                                      const std::string& zone = {});

/// "`source` has no node 'x'; it has a, b".
Error unknown_node(const std::string& source, const Topology& topology, const std::string& node);

}  // namespace dkv
