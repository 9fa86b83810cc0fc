// Turns the conditions that nodes report into findings. Codes and fields decide everything, and a node says
// which of its sentences are advice.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"
#include "messages/status.hpp"

namespace dkv {

CopyProblem problem_of(const MemberStatus& copy);

/// One for each entry of NodeStatus::problems. A code that this release lacks becomes node_problem.
std::vector<NodeCondition> node_problems_of(const NodeStatus& status);

/// What a copy says of itself.
Finding finding_from(FindingCode code, const CopyProblem& problem);

Finding finding_from(const SickReplica& replica);

/// For an entry of node_problems_of(). `what` does not name the node.
Finding finding_from(const NodeCondition& problem);

/// At most one finding, for all shards whose `backup --follow` has stopped.
Findings backup_warnings(const ClusterView& view);

/// For the nodes that have got more shards than their --memory allows.
Findings memory_warnings(const ClusterView& view);

}  // namespace dkv
