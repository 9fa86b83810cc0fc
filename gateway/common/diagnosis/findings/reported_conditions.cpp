#include "gateway/common/diagnosis/findings/reported_conditions.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/diagnosis/findings/texts_of_0_9_0.hpp"

namespace dkv {

namespace {

Explanation parts_of(const std::optional<Explanation>& sent, const std::string& text) {
  return sent ? *sent : parse_problem_of_0_9_0(text);
}

/// Ends each sentence with a period. Without `ends_last`, the last has none, as in a node's text.
Finding lay_out(FindingCode code, const Explanation& parts, bool ends_last = false) {
  std::size_t left = 1 + parts.details.size() + parts.advice.size() + (ends_last ? 1 : 0);
  const auto ended = [&](const std::string& text, bool has_command = false) {
    return --left == 0 || has_command || text.ends_with('.') ? text : text + ".";
  };
  Finding finding{.code = code, .what = ended(parts.what)};
  for (const std::string& detail : parts.details) finding.details.push_back(ended(detail));
  for (const AdviceStep& step : parts.advice) {
    const AdvisedCommand command = step.arguments.empty() ? AdvisedCommand(step.local_command)
                                                          : AdvisedCommand::for_cluster(step.arguments);
    finding.actions.push_back({.text = ended(step.text, !command.empty()),
                               .command = command,
                               .risk = step.may_lose_data ? Risk::data_loss : Risk::none});
  }
  return finding;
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
    problems.push_back(sent != conditions.end() ? *sent : NodeCondition{.code = {}, .text = text});
    if (find_finding_kind(problems.back().code) == nullptr) problems.back().code = kNodeProblemCode;
  }
  return problems;
}

Finding finding_from(FindingCode code, const CopyProblem& problem) {
  return lay_out(code, parts_of(problem.explanation, problem.own));
}

Finding finding_from(const SickReplica& replica) {
  return lay_out(FindingCode::replica_sick, parts_of(replica.explanation, replica.text), true);
}

Finding finding_from(const NodeCondition& problem) {
  const FindingCode code = find_finding_kind(problem.code)->code;
  Finding finding = lay_out(code, parts_of(problem.explanation, problem.text));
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
