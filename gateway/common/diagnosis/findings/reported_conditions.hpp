// Turns the conditions that nodes report into findings. Codes and fields decide everything; a text is only
// laid out.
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

/// The first sentence becomes `what`, advice becomes actions, and the rest details. A final command has
/// `risk`. one_line() gives the same text back.
Finding finding_from(FindingCode code, const std::string& text, Risk risk = Risk::none);

/// For an entry of node_problems_of(). `what` does not name the node.
Finding finding_from(const NodeCondition& problem);

/// At most one finding, for all shards whose `backup --follow` has stopped.
Findings backup_warnings(const ClusterView& view);

/// For the nodes that have got more shards than their --memory allows.
Findings memory_warnings(const ClusterView& view);

}  // namespace dkv
