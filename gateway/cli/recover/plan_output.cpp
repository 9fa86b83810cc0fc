#include "gateway/cli/recover/plan_output.hpp"

#include <algorithm>

#include "gateway/cli/cluster/prose.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/shell_command.hpp"
#include "messages/text/list_text.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

/// In the order of ShardAction.
constexpr const char* kShardActionNames[] = {"keep", "elect", "force", "blocked"};
constexpr const char* kShardActionNotes[] = {"", " (expected)", " (forced)", ""};

/// In the order of ShardObstacle.
constexpr const char* kShardObstacleNames[] = {"", "no_copy", "empty", "incomplete", "histories", "opening"};
constexpr const char* kShardObstacleTexts[] = {"",
                                               "all keys: no copy is left",
                                               "all keys: only empty copies are left",
                                               "unknown: the best copy is damaged or incomplete",
                                               "unknown: its copies may have diverged",
                                               "unknown: a copy is still opening"};

std::vector<std::string> current_keeper_names(const Topology& topology) {
  std::vector<std::string> names;
  names.reserve(topology.keepers.size());
  for (const Keeper& keeper : topology.keepers) names.push_back(topology.find_node(keeper.node)->name);
  return names;
}

Cell possible_loss_cell(const PrimaryChoice& choice) {
  if (choice.action == ShardAction::blocked)
    return {kShardObstacleTexts[static_cast<std::size_t>(choice.obstacle)], Tone::bad};
  if (choice.risk == WriteRisk::no) return {"none", Tone::good};
  if (choice.follows_cut && choice.action != ShardAction::force)
    return {"unknown: it was forced earlier", Tone::warning};
  if (choice.risk == WriteRisk::unknown && (choice.is_complete || choice.action == ShardAction::elect))
    return {"none known (but cannot be checked)", Tone::warning};
  if (!choice.last_event) return {"unknown: no copy is known to be in sync", Tone::warning};
  return {"any writes after event " + std::to_string(choice.last_event->value), Tone::warning};
}

Cell planned_copies_cell(const RecoveryPlan& plan, const ShardInfo& shard) {
  Cell cell;
  for (const NodeId node : plan.replacements.copies.at(shard.id)) {
    join_to(cell.text, ", ", plan.topology->find_node(node)->name);
    if (!is_member(shard, node)) cell.text += " (new)";
    if (!contains(plan.lost, node)) continue;
    cell.text += " (lost)";
    cell.tone = Tone::warning;
  }
  return cell;
}

std::string planned_keepers_text(const RecoveryPlan& plan) {
  const std::string after = list(node_names_of(*plan.topology, plan.replacements.keepers));
  if (!plan.rebuilds_keepers && !plan.changes_seats()) return "Keepers: " + after + ", as now.";
  return "Keepers: " + after + ", instead of " + list(current_keeper_names(*plan.topology)) + "." +
         (plan.rebuilds_keepers ? " No majority is left, so they are rebuilt by force." : "");
}

std::string wrapped_lines(const std::string& text, const std::string& first, const std::string& others) {
  std::string lines;
  for (const std::string& line : wrap_words(text, kTerminalColumns - others.size()))
    lines.append(lines.empty() ? first : '\n' + others).append(line);
  return lines;
}

}  // namespace

void print_recovery_plan(const RecoveryPlan& plan, std::FILE* stream) {
  const Topology& topology = *plan.topology;
  const auto say = [&](const std::string& text) { print_escaped(wrapped_lines(text, "", ""), stream); };
  const std::string lost = list(node_names_of(topology, plan.lost));
  say("Plan for cluster " + topology.name + (lost.empty() ? "" : ", which has lost " + lost) + ":");
  say("");
  Table table({"SHARD", "PRIMARY", "POSSIBLE LOSS", "COPIES AFTERWARDS"});
  for (const PrimaryChoice& choice : plan.primaries) {
    const ShardInfo& shard = *topology.find_shard(choice.shard);
    const NodeInfo* primary = topology.find_node(choice.primary);
    table.add(
        {{shard.name},
         {primary == nullptr ? "-"
                             : primary->name + kShardActionNotes[static_cast<std::size_t>(choice.action)]},
         possible_loss_cell(choice),
         planned_copies_cell(plan, shard)});
  }
  table.print(stream);
  say("");
  say(planned_keepers_text(plan));
  if (!plan.replacements.removals.empty())
    say("Nodes to remove: " + list(node_names_of(topology, plan.replacements.removals)) + ".");
  if (!plan.replaced.empty())
    say("Nodes that answer again, and so stay: " + list(node_names_of(topology, plan.replaced)) + ".");
  if (!plan.rebuilds_keepers) return;
  say("It is unknown whether acknowledged writes are lost. The survivors cannot tell whether " + lost +
      " went on serving without them. Any writes and topology changes from such a time are lost.");
  if (plan.has_users)
    say("That includes changes to users and tokens, so a revoked token may work again. Afterwards, check "
        "distrikv user list.");
  if (std::ranges::any_of(plan.primaries, [](const PrimaryChoice& choice) {
        return choice.action == ShardAction::force && !choice.last_event;
      }))
    say("Some copies open only after the rebuild. If one of them has a longer log, it is promoted instead.");
  if (!plan.voteless_keepers.empty()) {
    say("The earlier votes of " + list(plan.voteless_keepers) +
        " are missing. If a volume is not mounted there, mount it instead of confirming this plan.");
  }
}

std::string describe_next_steps(const std::vector<NextStep>& steps, const GlobalOptions& options) {
  std::string text;
  for (const NextStep& step : steps) {
    text += '\n' + wrapped_lines(step.text, "- ", "  ");
    if (!step.join_command.empty()) text += "\n    " + step.join_command;
    for (const std::string& words : step.commands) text += "\n    " + cluster_command(words, options);
  }
  return text;
}

void print_losses(const LossAccount& account, const GlobalOptions& options) {
  std::fflush(stdout);
  print_escaped("\nWhat may be lost:" + describe_next_steps(steps_for_losses(account), options), stderr);
}

void add_losses_json(const LossAccount& account, const GlobalOptions& options, Json& result) {
  result["writes_at_risk"] = name_of(account.writes);
  result["users_at_risk"] = name_of(account.users);
  result["settings_at_risk"] = name_of(account.settings);
  result["losses"] = next_steps_json(steps_for_losses(account), options);
}

Json recovery_json(const RecoveryPlan& shown, const RecoveryPlan& last, const LossAccount& account) {
  const Topology& topology = *last.topology;
  Json shards = Json::array();
  for (const PrimaryChoice& choice : account.shards) {
    Json shard{{"name", topology.find_shard(choice.shard)->name},
               {"action", kShardActionNames[static_cast<std::size_t>(choice.action)]}};
    if (choice.action == ShardAction::blocked) {
      shard["obstacle"] = kShardObstacleNames[static_cast<std::size_t>(choice.obstacle)];
    } else {
      shard["primary"] = topology.find_node(choice.primary)->name;
      shard["may_lose_writes"] = choice.risk != WriteRisk::no;
    }
    shard["writes_at_risk"] = name_of(choice.risk);
    if (choice.last_event) shard["last_event"] = choice.last_event->value;
    shard["copies"] = node_names_of(topology, last.replacements.copies.at(choice.shard));
    shards.push_back(std::move(shard));
  }
  return {{"cluster", topology.name},
          {"lost", node_names_of(*shown.topology, shown.lost)},
          {"replaced", node_names_of(*shown.topology, shown.replaced)},
          {"rebuilds_keepers", shown.rebuilds_keepers},
          {"keepers", node_names_of(topology, last.replacements.keepers)},
          {"shards", std::move(shards)},
          {"removes", node_names_of(*shown.topology, shown.replacements.removals)},
          {"missing_nodes", last.replacements.missing_nodes}};
}

Json next_steps_json(const std::vector<NextStep>& steps, const GlobalOptions& options) {
  Json all = Json::array();
  for (const NextStep& step : steps) {
    Json commands = Json::array();
    for (const std::string& words : step.commands) commands.push_back(cluster_command(words, options));
    all.push_back({{"text", step.text}, {"commands", std::move(commands)}});
    if (!step.join_command.empty()) all.back()["join_command"] = step.join_command;
  }
  return all;
}

}  // namespace dkv::cli
