// The adapter for the problems that nodes report of themselves. Every release sends them as text, so their
// wording is part of the wire format, like the conventions in messages/compat.hpp. Only this file reads that
// text; all other code uses the data below.
#pragma once

#include <map>
#include <string>

#include "gateway/diagnosis/finding.hpp"
#include "messages/status.hpp"

namespace dkv {

/// The parts of MemberStatus::problem.
struct CopyProblem {
  std::string own{};                              // about the copy itself; may be empty
  std::map<std::string, std::string> replicas{};  // what a primary says of each sick replica, by node
  bool is_repair_blocked = false;
  bool lacks_room_for_repair = false;
  bool cannot_set_aside = false;  // so it cannot follow its primary
};

CopyProblem problem_of(const MemberStatus& copy);

/// Whether an entry of CopyProblem::replicas says that the replica is slow, and not that its disk is full.
bool blames_speed(const std::string& reason);

/// The first sentence becomes `what`, advice becomes actions, and the rest details. A final command has
/// `risk`. one_line() gives the same text back.
Finding finding_from(FindingCode code, const std::string& text, Risk risk = Risk::none);

/// For an entry of NodeStatus::problems. `what` does not name the node.
Finding finding_from(const std::string& node_problem);

}  // namespace dkv
