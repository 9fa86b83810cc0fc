// A cluster's own identity. It tells the cluster from every other, even from one with the same topology file.
//
// The identity is the set of its founders: the random incarnations of the first keepers that its nodes knew.
// Each node stores the set, and a new node gets it from the others. So it outlasts the keepers themselves.
// It is a set, and not part of the topology, so that a cluster of an older release gets one node by node.
//
// A copy of the data folders has the same founders. So --new-hosts starts a new *site*, and nodes and clients
// treat other sites like other clusters. The site is not in the register either: the nodes need it before
// they can reach the register. It is 0 until the first --new-hosts under topology format 9.
#pragma once

#include <cstdint>
#include <vector>

#include "topology/lineage.hpp"

namespace dkv {

using Founders = std::vector<std::uint64_t>;

/// What one node knows of its cluster.
struct ClusterIdentity {
  /// Empty on an older release, and until the node has read the register or met a node that has some.
  Founders founders{};
  Lineage lineage{};

  /// The node has never been part of a cluster.
  bool is_blank() const { return founders.empty() && lineage.keepers.empty(); }
  /// Adds those that are missing, up to kMaxFounders.
  void add_founders(const Founders& more);
  /// Adopts a topology from the cluster's register. The first one gives the founders, unless there are some.
  void learn(const Topology& topology);
};

/// Whether a node that reports `other` belongs to the cluster of `own`. Exact if both have founders.
/// Otherwise it is judged by the lineages.
Membership membership_of(const ClusterIdentity& other, const ClusterIdentity& own);

/// Whether `other` is foreign only because of its site.
bool is_other_site(ClusterIdentity other, const ClusterIdentity& own);

/// A topology that another node has sent.
struct ReportedTopology {
  TopologyPtr topology{};  // null: none. It has the sender's site
  Founders founders{};     // of the sender

  /// Requires a topology.
  ClusterIdentity identity() const { return {founders, lineage_of(*topology)}; }
  // These are false without a topology.
  bool is_foreign_to(const ClusterIdentity& own) const;
  bool is_other_site_of(const ClusterIdentity& own) const;
  /// Foreign, whatever its site.
  bool is_other_cluster_than(const ClusterIdentity& own) const {
    return is_foreign_to(own) && !is_other_site_of(own);
  }
};

}  // namespace dkv
