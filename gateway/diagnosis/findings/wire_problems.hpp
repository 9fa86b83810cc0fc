// The adapter for nodes before 0.6.0, which report their problems only as text. Older clients read the same
// words from every node, so the wording is part of the wire format, like the conventions in
// messages/compat.hpp.
#pragma once

#include <string>

#include "gateway/diagnosis/findings/reported_conditions.hpp"
#include "messages/status.hpp"

namespace dkv {

/// From MemberStatus::problem.
CopyProblem read_copy_problem(const MemberStatus& copy);

/// From an entry of NodeStatus::problems.
NodeCondition read_node_problem(const std::string& text);

}  // namespace dkv
