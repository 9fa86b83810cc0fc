// How large the shards are, and what each node can still take: worked out from the topology and from what
// the nodes have reported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "topology/ranking.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// A node that answers.
struct NodeFacts {
  std::uint64_t keeper_folder = 0;
  std::uint64_t free_bytes = 0;
  std::uint64_t total_bytes = 0;  // 0: its disk has no known limit
  bool is_full = false;
  Fitness fitness = Fitness::sound;
  unsigned failed_stand_ins = 0;                      // recently
  std::map<std::string, std::uint64_t> copy_bytes{};  // by shard name
  std::uint64_t low_bytes = 0;  // with less free space, no full copy is dropped in favor of this node's

  bool is_fit() const { return fitness == Fitness::sound && !is_full; }
};

/// The nodes that answer.
using NodeSurvey = std::map<NodeId, NodeFacts>;

class Capacity {
 public:
  /// Both must outlive it.
  Capacity(const Topology& topology, const NodeSurvey& nodes);

  const Topology& topology() const { return topology_; }
  const NodeSurvey& nodes() const { return nodes_; }

  /// The largest current copy, plus the slots that are migrating to the shard. 0 if it is volatile.
  std::uint64_t bytes_of(ShardId shard) const { return shard_bytes_.at(shard); }
  /// Free space, less what the node's copies have yet to receive. The node must have answered.
  std::uint64_t unpromised_bytes(NodeId node) const;
  /// Free space, plus the removed copies that the node's report still lists. The node must have answered.
  std::uint64_t reclaimed_free_bytes(NodeId node) const;
  std::size_t copies_on(NodeId node, StoreKind store) const;

  /// Counts a copy that the caller is about to add.
  void add_copy(NodeId node, StoreKind store, std::uint64_t bytes);
  /// Stops counting a copy that will be removed. Its space stays taken until then.
  void discount_copy(NodeId node, StoreKind store) { --copies_.at({node, store}); }

 private:
  std::uint64_t reported_bytes(NodeId node, const ShardInfo& shard) const;
  void add_migrations();

  const Topology& topology_;
  const NodeSurvey& nodes_;
  std::map<ShardId, std::uint64_t> shard_bytes_;
  std::map<NodeId, std::uint64_t> promised_bytes_;
  std::map<std::pair<NodeId, StoreKind>, std::size_t> copies_;
};

}  // namespace dkv
