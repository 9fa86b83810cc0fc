#include "messages/explanation.hpp"

#include <utility>

#include "messages/text/list_text.hpp"

namespace dkv {

std::string text_of(const Explanation& explanation) {
  std::string text = explanation.what;
  const auto add = [&](const std::string& sentence) {
    join_to(text, text.ends_with('.') ? " " : ". ", sentence);
  };
  for (const std::string& detail : explanation.details) add(detail);
  for (const AdviceStep& step : explanation.advice) {
    add(step.text);
    if (!step.arguments.empty()) text += " distrikv";
    for (const std::string& argument : step.arguments) text += " " + argument;
    if (!step.local_command.empty()) text += " " + step.local_command;
  }
  return text;
}

NodeCondition explained_condition(std::string code, Explanation explanation, std::string subject) {
  std::string text = text_of(explanation);
  return {.code = std::move(code),
          .subject = std::move(subject),
          .text = std::move(text),
          .explanation = std::move(explanation)};
}

Explanation combined(Explanation first, const Explanation& second) {
  if (!second.what.empty()) join_to(first.what, "; ", second.what);
  first.details.insert(first.details.end(), second.details.begin(), second.details.end());
  first.advice.insert(first.advice.end(), second.advice.begin(), second.advice.end());
  return first;
}

Explanation own_problem(const MemberStatus& copy) {
  return copy.problem_parts ? copy.problem_parts->explanation.value_or(Explanation{}) : Explanation{};
}

void set_problem(MemberStatus& copy, Explanation problem) {
  if (!copy.problem_parts) copy.problem_parts = CopyProblem{};
  copy.problem = copy.problem_parts->own = text_of(problem);
  copy.problem_parts->explanation = std::move(problem);
}

void add_problem(MemberStatus& copy, const Explanation& problem) {
  set_problem(copy, combined(own_problem(copy), problem));
}

void remove_explanations(NodeStatus& status) {
  if (status.conditions) {
    for (NodeCondition& condition : *status.conditions) condition.explanation.reset();
  }
  for (MemberStatus& copy : status.members) {
    if (!copy.problem_parts) continue;
    copy.problem_parts->explanation.reset();
    for (SickReplica& replica : copy.problem_parts->replicas) replica.explanation.reset();
  }
}

}  // namespace dkv
