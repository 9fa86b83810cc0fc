// Volumes that vanish and return, and what an operator does about them.
#pragma once

#include <map>
#include <set>
#include <string>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class Volumes {
 public:
  explicit Volumes(FailoverCluster& cluster) : cluster_(cluster) {}

  /// Stops the node. It starts with empty folders from now on.
  void unmount(NodeId node);
  /// Stops the nodes whose volumes are unmounted, and starts them with those volumes.
  void mount_all();

 private:
  FailoverCluster& cluster_;
  std::map<NodeId, Folders> unmounted_;
};

/// `distrikv rebuild-keepers`, at a running node. It changes nothing unless that node waits for it.
void rebuild_keepers(SimWorld& world, NodeId node);

/// An operator who acts only on the problems that the nodes report: rebuilds a stuck register, and promotes
/// the longest complete copy of a shard that has no primary.
void resolve_conflicts(FailoverCluster& cluster);

/// The node's files of abandoned writes, as a power cut would leave them.
Platter files_set_aside(SimWorld& world, NodeId node, ShardId shard);
/// The keys in those files.
std::set<std::string> keys_set_aside(FailoverCluster& cluster, NodeId node, ShardId shard);

}  // namespace dkv::sim
