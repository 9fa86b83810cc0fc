#include "gateway/diagnosis/wire_problems.hpp"

#include <algorithm>

#include "messages/lost_keepers.hpp"
#include "messages/repair.hpp"

namespace dkv {

namespace {

/// `separator` is a mark and a space. The pieces keep the mark if `keeps_mark`.
std::vector<std::string> split_wire_text(const std::string& text, const char* separator, bool keeps_mark) {
  std::vector<std::string> pieces;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(separator, at), text.size());
    pieces.push_back(text.substr(at, end - at + (keeps_mark ? 1 : 0)));
    at = end + 2;
  }
  return pieces;
}

}  // namespace

CopyProblem problem_of(const MemberStatus& copy) {
  CopyProblem problem{.is_repair_blocked = copy.problem.find(kNotRebuilt) != std::string::npos,
                      .lacks_room_for_repair = copy.problem.find(kNoRoomForBoth) != std::string::npos};
  // SickPolicy::explain() adds a clause "node NAME has ..." for each sick replica.
  for (const std::string& clause : split_wire_text(copy.problem, "; ", false)) {
    const auto replica = std::ranges::find_if(copy.replicas, [&](const ReplicaStatus& one) {
      return clause.starts_with("node " + one.node + " has ");
    });
    std::string& text = replica == copy.replicas.end() ? problem.own : problem.replicas[replica->node];
    text += (text.empty() ? "" : "; ") + clause;
  }
  return problem;
}

Finding finding_from(FindingCode code, const std::string& text, Risk risk) {
  Finding finding{.code = code, .details = split_wire_text(text, ". ", true)};
  std::vector<std::string>& sentences = finding.details;
  if (sentences.empty()) return finding;
  if (const std::size_t colon = sentences.back().find(": distrikv ");
      colon != std::string::npos && sentences.size() > 1) {
    finding.actions.push_back({.text = sentences.back().substr(0, colon + 1),
                               .command = sentences.back().substr(colon + 2),
                               .risk = risk});
    sentences.pop_back();
  }
  finding.what = sentences.front();
  sentences.erase(sentences.begin());
  return finding;
}

Finding finding_from(const std::string& node_problem) {
  if (node_problem.starts_with(kLostKeepers))
    return finding_from(FindingCode::keepers_lost, node_problem, Risk::data_loss);
  if (node_problem.starts_with(kKeptFolder)) return finding_from(FindingCode::old_files_kept, node_problem);
  const bool is_set_aside = node_problem.find(": distrikv export-set-aside ") != std::string::npos;
  return finding_from(is_set_aside ? FindingCode::writes_set_aside : FindingCode::node_problem, node_problem);
}

}  // namespace dkv
