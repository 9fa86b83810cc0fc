// The parts of a node's problem that concern its copies. Does no I/O.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Why primaries leave a running node out, unless their own network is the cause. `diagnosis` has the sick
/// nodes.
Findings exclusion_symptoms(const ClusterView& view, const std::string& node, const Diagnosis& diagnosis);

/// The one of them that says no more than that the node is slow.
Finding slow_replica_symptom(const std::string& node);

/// What is wrong with the copies of a node that answers. Damage and outages are findings of their own.
Findings copy_symptoms(const ClusterView& view, const Answer& answer, const Diagnosis& diagnosis);

/// How these shards are doing, the worst first.
std::vector<std::string> impact_on_shards(const ClusterView& view,
                                          const std::vector<const ShardInfo*>& shards);

/// The same for the shards with a copy on this node, and which of them do not wait for it.
std::vector<std::string> impact_of_node(const ClusterView& view, NodeId node);

}  // namespace dkv
