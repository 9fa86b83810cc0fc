#include "gateway/diagnosis/findings/wire_problems.hpp"

#include <algorithm>

#include "messages/list_text.hpp"
#include "messages/lost_keepers.hpp"
#include "messages/repair.hpp"

namespace dkv {

CopyProblem read_copy_problem(const MemberStatus& copy) {
  const std::string& text = copy.problem;
  CopyProblem problem{.is_repair_blocked = text.find(kNotRebuilt) != std::string::npos,
                      .lacks_room_for_repair = text.find(kNoRoomForBoth) != std::string::npos,
                      .cannot_set_aside = text.find("cannot set aside writes") != std::string::npos};
  // A primary adds a clause "node NAME has ..." for each sick replica.
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find("; ", at), text.size());
    const std::string clause = text.substr(at, end - at);
    const auto replica = std::ranges::find_if(copy.replicas, [&](const ReplicaStatus& one) {
      return clause.starts_with("node " + one.node + " has ");
    });
    if (replica != copy.replicas.end()) {
      problem.replicas.push_back(
          {replica->node, clause, clause.find(" has been slow or silent") != std::string::npos});
    } else {
      join_to(problem.own, "; ", clause);
    }
    at = end + 2;
  }
  return problem;
}

NodeCondition read_node_problem(const std::string& text) {
  const bool advises_export = text.find("run on that node: distrikv export") != std::string::npos;
  const FindingCode code = text.starts_with(kLostKeepers)  ? FindingCode::keepers_lost
                           : text.starts_with(kKeptFolder) ? FindingCode::old_files_kept
                           : advises_export                ? FindingCode::writes_set_aside
                                                           : FindingCode::node_problem;
  return {.code = std::string(name_of(code)), .text = text};
}

}  // namespace dkv
