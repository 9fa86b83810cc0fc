// How many more nodes a shard can lose. `status`, the dashboard and the metrics share this count.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/finding.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct ClusterView;

/// Both assume the worst choice of nodes, and no healing in between.
struct Tolerance {
  std::size_t writes = 0;  // after which the shard still accepts writes
  std::size_t data = 0;    // after which a running node still has every acknowledged write
};

Tolerance tolerance_of(const ClusterView& view, const ShardInfo& shard);

/// The same, as far as one node knows. `primary` is its copy of the shard.
Tolerance tolerance_of(const Topology& topology, const NodeStatus& node, const MemberStatus& primary);

/// One line for each group of served shards with the same tolerance, the weakest first.
std::vector<std::string> describe_tolerance(const ClusterView& view);

/// Names the durable shards that have one copy although another node could take a second.
std::optional<Finding> single_copy_warning(const ClusterView& view);

}  // namespace dkv
