#include "gateway/common/diagnosis/findings/reported_conditions.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <set>
#include <sstream>
#include <utility>

namespace dkv {

namespace {

/// Each keeps its period.
std::vector<std::string> split_into_sentences(const std::string& text) {
  std::vector<std::string> sentences;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find(". ", at), text.size());
    sentences.push_back(text.substr(at, end - at + 1));
    at = end + 2;
  }
  return sentences;
}

bool is_advice(const std::string& sentence) {
  constexpr std::array kOpenings{"Check ", "Delete ",  "Free ", "If ",   "Or ",
                                 "Raise ", "Replace ", "Send ", "Start "};
  return std::ranges::any_of(kOpenings, [&](const char* opening) { return sentence.starts_with(opening); });
}

/// The arguments of these two commands have no spaces. A node's other commands work on its own files.
AdvisedCommand reported_command(const std::string& line) {
  if (!line.starts_with("distrikv rebuild-keepers") && !line.starts_with("distrikv verify ")) return line;
  std::istringstream words(line.substr(line.find(' ')));
  return AdvisedCommand::for_cluster(AdvisedCommand::Words(std::istream_iterator<std::string>(words), {}));
}

}  // namespace

CopyProblem problem_of(const MemberStatus& copy) {
  return copy.problem_parts.value_or(CopyProblem{copy.problem});
}

std::vector<NodeCondition> node_problems_of(const NodeStatus& status) {
  std::vector<NodeCondition> problems;
  const auto conditions = status.conditions.value_or(std::vector<NodeCondition>{});
  for (const std::string& text : status.problems) {
    const auto sent = std::ranges::find(conditions, text, &NodeCondition::text);
    const bool is_known = sent != conditions.end() && find_finding_kind(sent->code) != nullptr;
    problems.push_back(is_known ? *sent : NodeCondition{.code = kNodeProblemCode, .text = text});
  }
  return problems;
}

Finding finding_from(FindingCode code, const std::string& text, Risk risk) {
  Finding finding{code};
  const std::vector<std::string> sentences = split_into_sentences(text);
  for (const std::string& sentence : sentences) {
    const std::size_t colon =
        &sentence == &sentences.back() ? sentence.find(": distrikv ") : std::string::npos;
    if (finding.what.empty()) {
      finding.what = sentence;
    } else if (colon != std::string::npos) {
      finding.actions.push_back({.text = sentence.substr(0, colon + 1),
                                 .command = reported_command(sentence.substr(colon + 2)),
                                 .risk = risk});
    } else if (!finding.actions.empty() || is_advice(sentence)) {
      finding.actions.push_back({sentence});
    } else {
      finding.details.push_back(sentence);
    }
  }
  return finding;
}

Finding finding_from(const NodeCondition& problem) {
  const FindingCode code = find_finding_kind(problem.code)->code;
  Finding finding =
      finding_from(code, problem.text, code == FindingCode::keepers_lost ? Risk::data_loss : Risk::none);
  if (code == FindingCode::keepers_lost || code == FindingCode::cluster_split)
    finding.impact = std::exchange(finding.details, {});
  if (code == FindingCode::cluster_split) finding.cause = Cause{.node = {}, .shared = problem.code};
  // "Delete the file once you have what you need" must not be a step before the one that reads it.
  auto& actions = finding.actions;
  if ((code == FindingCode::old_files_kept || code == FindingCode::writes_set_aside) && actions.size() == 2) {
    actions.back().text.insert(0, actions.front().text + " ");
    actions.erase(actions.begin());
  }
  return finding;
}

Findings backup_warnings(const ClusterView& view) {
  const auto reports_stall = [](const Answer& answer) {
    return answer.status && answer.status->conditions &&
           std::ranges::count(*answer.status->conditions, name_of(FindingCode::backup_stalled),
                              &NodeCondition::code) != 0;
  };
  if (std::ranges::none_of(view.answers, reports_stall)) return {};
  return {Finding{.code = FindingCode::backup_stalled,
                  .what = "backup --follow has stored no restore point for three minutes or more.",
                  .impact = {"Later writes cannot be restored."},
                  .actions = {{.text = "Check its output, and start it again:",
                               .command = AdvisedCommand::for_cluster({"backup", "DIR", "--follow"})},
                              {.text = "If you stopped it on purpose, one more backup ends this warning:",
                               .command = AdvisedCommand::for_cluster({"backup", "DIR"})}}}};
}

Findings memory_warnings(const ClusterView& view) {
  Findings warnings;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->conditions) continue;
    for (const NodeCondition& condition : *answer.status->conditions) {
      if (condition.code != name_of(FindingCode::memory_too_small)) continue;
      warnings.push_back({.code = FindingCode::memory_too_small,
                          .subject = {answer.node->name},
                          .what = "node " + answer.node->name + ": " + condition.text + ".",
                          .impact = {"The node may use more memory than its budget."},
                          .cause = Cause{.node = {}, .shared = condition.text}});
    }
  }
  return warnings;
}

}  // namespace dkv
