#include "gateway/diagnosis/wire_problems.hpp"

#include <algorithm>
#include <array>
#include <utility>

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

bool is_advice(const std::string& sentence) {
  constexpr std::array kOpenings{"Check ", "Delete ",  "Free ", "If ",   "Or ",
                                 "Raise ", "Replace ", "Send ", "Start "};
  return std::ranges::any_of(kOpenings, [&](const char* opening) { return sentence.starts_with(opening); });
}

}  // namespace

CopyProblem problem_of(const MemberStatus& copy) {
  CopyProblem problem{.is_repair_blocked = copy.problem.find(kNotRebuilt) != std::string::npos,
                      .lacks_room_for_repair = copy.problem.find(kNoRoomForBoth) != std::string::npos,
                      .cannot_set_aside = copy.problem.find("cannot set aside writes") != std::string::npos};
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

bool blames_speed(const std::string& reason) {
  return reason.find(" has been slow or silent") != std::string::npos;
}

Finding finding_from(FindingCode code, const std::string& text, Risk risk) {
  Finding finding{code};
  const std::vector<std::string> sentences = split_wire_text(text, ". ", true);
  for (const std::string& sentence : sentences) {
    const std::size_t colon =
        &sentence == &sentences.back() ? sentence.find(": distrikv ") : std::string::npos;
    if (finding.what.empty()) {
      finding.what = sentence;
    } else if (colon != std::string::npos) {
      finding.actions.push_back(
          {.text = sentence.substr(0, colon + 1), .command = sentence.substr(colon + 2), .risk = risk});
    } else if (!finding.actions.empty() || is_advice(sentence)) {
      finding.actions.push_back({sentence});
    } else {
      finding.details.push_back(sentence);
    }
  }
  return finding;
}

Finding finding_from(const std::string& node_problem) {
  if (node_problem.starts_with(kLostKeepers)) {
    Finding finding = finding_from(FindingCode::keepers_lost, node_problem, Risk::data_loss);
    finding.impact = std::exchange(finding.details, {});
    return finding;
  }
  const bool is_kept = node_problem.starts_with(kKeptFolder);
  if (!is_kept && node_problem.find("run on that node: distrikv export") == std::string::npos)
    return finding_from(FindingCode::node_problem, node_problem);
  // "Delete the file once you have what you need" must not be a step before the one that reads it.
  Finding finding =
      finding_from(is_kept ? FindingCode::old_files_kept : FindingCode::writes_set_aside, node_problem);
  auto& actions = finding.actions;
  if (actions.size() == 2) {
    actions.back().text.insert(0, actions.front().text + " ");
    actions.erase(actions.begin());
  }
  return finding;
}

}  // namespace dkv
