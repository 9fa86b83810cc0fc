#include "gateway/common/diagnosis/advice/folding.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "gateway/common/diagnosis/advice/outage_summary.hpp"

namespace dkv {

namespace {

/// Many shards may each need a command. The next one appears once the first has run.
void add_one_command_of_each_kind(Finding& summary, const Findings& parts) {
  std::set<std::string> kinds;
  for (const Remedy& action : summary.actions) kinds.insert(action.command.name());
  for (const Finding& part : parts) {
    for (const Remedy& action : part.actions) {
      if (action.risk != Risk::none && !action.command.empty() && kinds.insert(action.command.name()).second)
        summary.actions.push_back(action);
    }
  }
  std::ranges::stable_sort(summary.actions, {}, &Remedy::risk);
}

/// Whether it is the one problem of this node (node_findings.hpp).
bool is_problem_of(const Diagnosis& diagnosis, const std::string& node, const Finding& finding) {
  const auto problem = diagnosis.nodes.find(node);
  return problem != diagnosis.nodes.end() && problem->second.index &&
         &diagnosis.findings[*problem->second.index] == &finding;
}

/// A node's problem is its own cause.
std::optional<Cause> root_of(const Diagnosis& diagnosis, const Finding& finding) {
  if (finding.cause || !is_problem_of(diagnosis, finding.subject.node, finding)) return finding.cause;
  return Cause{finding.subject.node};
}

/// That of the worst part. A shard without a primary is worse than one that refuses writes.
FindingCode code_of_summary(const Findings& parts) {
  const bool is_unavailable = std::ranges::count(parts, FindingCode::shard_unavailable, &Finding::code) > 0;
  const FindingCode first = parts.front().code;
  return first == FindingCode::too_few_copies && is_unavailable ? FindingCode::shard_unavailable : first;
}

/// The node's problem already names its shards.
Finding summarize_node(const Diagnosis& diagnosis, const std::string& node, const Findings& parts) {
  Finding summary = diagnosis.findings.at(*diagnosis.nodes.at(node).index);
  for (const Finding& part : parts) absorb(summary, {.code = part.code, .automatic = part.automatic});
  return summary;
}

/// The worst part says what to do. The next few are its details.
Finding summarize_shared(const Findings& parts) {
  constexpr std::size_t kMaxShownParts = 4;
  Finding summary = parts.front();
  for (std::size_t i = 1; i < std::min(parts.size(), kMaxShownParts); ++i)
    absorb(summary, {.code = parts[i].code, .what = parts[i].what});
  if (parts.size() > kMaxShownParts)
    summary.details.push_back("And " + std::to_string(parts.size() - kMaxShownParts) + " more.");
  return summary;
}

}  // namespace

std::vector<FoldedFinding> fold_findings(const ClusterView& view, const Diagnosis& diagnosis) {
  std::vector<FoldedFinding> folded;
  std::map<Cause, std::size_t> places;  // in `folded`
  for (const Finding& finding : diagnosis.findings) {
    const std::optional<Cause> root = root_of(diagnosis, finding);
    const std::size_t place = root ? places.emplace(*root, folded.size()).first->second : folded.size();
    if (place == folded.size()) folded.push_back({finding});
    folded[place].parts.push_back(finding);
  }
  for (const auto& [cause, place] : places) {
    FoldedFinding& group = folded[place];
    if (group.parts.size() == 1) continue;
    group.parts = by_severity(std::move(group.parts));
    if (!cause.shared.empty()) {
      group.finding = summarize_shared(group.parts);
    } else if (cause.node.empty()) {
      group.finding = summarize_outage(view, group.parts);
    } else {
      group.finding = summarize_node(diagnosis, cause.node, group.parts);
    }
    group.finding.code = code_of_summary(group.parts);
    add_one_command_of_each_kind(group.finding, group.parts);
  }
  for (FoldedFinding& one : folded) {
    if (one.parts.size() == 1) one.parts.clear();
  }
  std::ranges::stable_sort(folded, {}, [](const FoldedFinding& one) { return one.finding.severity(); });
  return folded;
}

}  // namespace dkv
