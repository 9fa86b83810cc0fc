#include "gateway/recovery/recover/next_steps.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/finding.hpp"
#include "gateway/common/diagnosis/findings/outage_findings.hpp"
#include "gateway/common/diagnosis/measures/histories.hpp"
#include "messages/text/list_text.hpp"
#include "topology/endpoint.hpp"
#include "topology/lineage.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

NextStep step_without_keys(const ClusterView& view, const ShardInfo& shard, const RecoveryPlan& plan,
                           ShardObstacle obstacle) {
  const bool has_copy = obstacle == ShardObstacle::empty;
  const std::string what =
      "Shard " + shard.name + (has_copy ? " has only empty copies left. " : " has no copy left. ");
  if (view.slots_of(shard.id) == 0)
    return {what + "It owns no keys, so remove it.", {"shard remove " + shard.name}};
  NextStep step{what +
                "To continue without its keys, promote an empty copy. Then restore them from a backup."};
  std::string node = "NODE";
  if (const auto place = plan.replacements.empty_places.find(shard.id);
      !has_copy && place != plan.replacements.empty_places.end())
    node = view.name_of(place->second);
  for (const NodeId member : members_of(shard)) {
    if (!contains(plan.lost, member)) node = view.name_of(member);
  }
  if (!has_copy) step.commands.push_back("shard add-copy " + shard.name + " " + node);
  step.commands.push_back("promote " + shard.name + " --to " + node + " --force");
  return step;
}

NextStep step_for_blocked_shard(const ClusterView& view, const ShardInfo& shard, const RecoveryPlan& plan,
                                ShardObstacle obstacle) {
  const std::string promotion = "promote " + shard.name + " --to NODE --force";
  if (obstacle == ShardObstacle::opening)
    return {"A copy of shard " + shard.name + " is still opening its log. Wait for it.", {"status"}};
  if (obstacle == ShardObstacle::incomplete) {
    return {"The copy of shard " + shard.name +
                " with the most writes is damaged or incomplete. Salvage it as status advises, or promote "
                "another copy.",
            {"status"}};
  }
  if (obstacle != ShardObstacle::histories) return step_without_keys(view, shard, plan, obstacle);
  const std::string ends = describe_histories(view, shard);
  return {"The copies of shard " + shard.name + " may have different histories" +
              (ends.empty() ? "" : ": " + ends) + ". Choose one; the other's writes are set aside.",
          {promotion}};
}

std::optional<NextStep> step_after_empty_restart(const ClusterView& view, const ShardInfo& shard) {
  const auto lost = copy_to_give_up(*view.topology, shard);
  if (!lost || view.slots_of(shard.id) == 0) return std::nullopt;
  return NextStep{"The empty copy replaces the one on " + view.name_of(*lost) + ".",
                  {"shard remove-copy " + shard.name + " " + view.name_of(*lost)}};
}

/// Adds to `step` how to start `count` new nodes.
void advise_joining(const ClusterView& view, std::size_t count, NextStep& step) {
  const Answer& seed = *std::ranges::find_if(view.answers, [&](const Answer& one) {
    return one.status && (!contains(view.topology->leaving, one.node->id) || view.willing_nodes().empty());
  });
  step.text +=
      " Add " + counted(count, "node, with", "nodes, each with") + " a new name and an empty data folder.";
  step.join_command = "distrikvd --join " + seed.node->rpc + " --node NAME --host HOST --data DIR";
  if (has_zones(*view.topology)) step.join_command += " --zone ZONE";
  if (!seed.status->security || seed.status->security->certificate_expires == 0) {
    const auto endpoint = parse_endpoint(seed.node->rpc);
    if (!endpoint || !is_loopback_host(endpoint->host)) step.join_command += " --insecure";
    return;
  }
  step.text += " Make its CREDENTIALS folder with distrikv credentials issue.";
  step.join_command += " --credentials CREDENTIALS";
}

/// The lost nodes that stay in the topology, if the next run will recognize their replacements.
std::vector<NodeId> replaceable_nodes(const RecoveryPlan& plan) {
  std::vector<NodeId> nodes = plan.lost;
  std::erase_if(nodes, [&](NodeId node) {
    return contains(plan.replacements.removals, node) || contains(plan.topology->leaving, node);
  });
  const auto has_seat = [&](NodeId node) { return contains(plan.replacements.keepers, node); };
  if (!plan.rebuilds_keepers && !has_register_restarted(*plan.topology) &&
      std::ranges::none_of(nodes, has_seat))
    nodes.clear();
  return nodes;
}

NextStep step_for_missing_nodes(const ClusterView& view, const RecoveryPlan& plan) {
  const Topology& topology = *view.topology;
  NextStep step{"Too few nodes are left: " + plan.replacements.shortage + "."};
  for (const NodeId node : topology.leaving) {
    if (view.answers_at(node)) step.text += " Node " + view.name_of(node) + " is being removed.";
  }
  advise_joining(view, plan.replacements.missing_nodes, step);
  if (const std::vector<NodeId> nodes = replaceable_nodes(plan); !nodes.empty()) {
    step.text += " If new machines have the addresses of the lost ones, start " +
                 list(node_names_of(topology, nodes)) + " empty instead, with the usual options.";
  }
  return step;
}

/// Nothing unless some shards will have a primary, but too few running copies for a write.
std::optional<NextStep> step_for_refused_writes(const RecoveryPlan& plan) {
  std::vector<std::string> names;
  std::size_t fewest = kMaxMinInSync;
  for (const PrimaryChoice& choice : plan.primaries) {
    if (choice.action == ShardAction::blocked) continue;
    ShardInfo shard = *plan.topology->find_shard(choice.shard);
    shard.writes_alone = shard.writes_alone || choice.action == ShardAction::force ||
                         plan.replacements.dropped.contains(shard.id);
    std::vector<NodeId> running = plan.replacements.copies.at(shard.id);
    std::erase_if(running, [&](NodeId node) { return contains(plan.lost, node); });
    if (running.size() >= copies_for_write(*plan.topology, shard)) continue;
    names.push_back(shard.name);
    fewest = std::min(fewest, running.size());
  }
  if (names.empty()) return std::nullopt;
  // Scripts run the commands of a step, and must not weaken a guarantee. So this one is only in the text.
  return NextStep{"Until then, writes to " + name_shards(names) + " stay refused. To accept them on " +
                  counted_copies(fewest) + " meanwhile, use distrikv min-in-sync " + std::to_string(fewest) +
                  ", and raise it again afterwards."};
}

/// The placeholder for the name of a node that is to be added.
std::string new_node_name(std::size_t number) { return "NAME" + std::to_string(number); }

/// Adds the command to `step`. Returns how many new nodes it names.
std::size_t advise_more_keepers(const ClusterView& view, const ReplacementPlan& plan, NextStep& step) {
  std::vector<NodeId> keepers = plan.keepers;
  for (const NodeId node : view.willing_nodes()) {
    if (!contains(keepers, node) && keepers.size() < plan.wanted_keepers) keepers.push_back(node);
  }
  std::string command = "node keepers";
  for (const NodeId node : keepers) command += " " + view.name_of(node);
  const std::size_t added = plan.wanted_keepers - keepers.size();
  for (std::size_t number = 1; number <= added; ++number) command += " " + new_node_name(number);
  step.commands.push_back(std::move(command));
  return added;
}

/// Nothing unless the recovery ends with fewer keepers or copies than the cluster had.
std::optional<NextStep> way_back(const ClusterView& view, const ReplacementPlan& plan) {
  NextStep step;
  std::size_t nodes = 0;
  std::vector<std::string> shards;
  for (const auto& [shard, count] : plan.dropped) {
    const std::string& name = shards.emplace_back(view.topology->find_shard(shard)->name);
    for (std::size_t number = 1; number <= count; ++number)
      step.commands.push_back("shard add-copy " + name + " " + new_node_name(number) + " --wait");
    nodes = std::max(nodes, count);
  }
  if (!shards.empty()) step.text = "Fewer copies are left of " + name_shards(shards) + ".";
  // The run that finishes this recovery will restore three keepers.
  const std::size_t keepers = std::max(plan.keepers.size(), plan.missing_nodes != 0 ? kSafeKeeperCount : 0);
  if (keepers < plan.wanted_keepers) {
    append_sentence(step.text, "The cluster has " + std::to_string(keepers) + " of " +
                                   std::to_string(plan.wanted_keepers) + " keepers.");
    nodes = std::max(nodes, advise_more_keepers(view, plan, step));
  }
  if (step.commands.empty()) return std::nullopt;
  if (nodes != 0) advise_joining(view, nodes, step);
  step.text += " These commands restore the rest:";
  return step;
}

}  // namespace

std::vector<NextStep> next_steps_of(const ClusterView& view, const RecoveryPlan& plan) {
  std::vector<NextStep> steps;
  for (const PrimaryChoice& choice : plan.primaries) {
    if (choice.action != ShardAction::blocked) continue;
    const ShardInfo& shard = *view.topology->find_shard(choice.shard);
    steps.push_back(step_for_blocked_shard(view, shard, plan, choice.obstacle));
    if (choice.obstacle != ShardObstacle::no_copy) continue;
    if (auto step = step_after_empty_restart(view, shard)) steps.push_back(std::move(*step));
  }
  if (plan.replacements.missing_nodes == 0) return steps;
  steps.push_back(step_for_missing_nodes(view, plan));
  if (auto step = step_for_refused_writes(plan)) steps.push_back(std::move(*step));
  return steps;
}

std::vector<NextStep> later_steps_of(const ClusterView& view, const RecoveryPlan& plan) {
  std::vector<NextStep> steps;
  if (auto step = way_back(view, plan.replacements)) steps.push_back(std::move(*step));
  for (const ShardInfo& shard : view.topology->shards) {
    if (shard.weight != 0) continue;
    steps.push_back(
        {"Shard " + shard.name + " was being added or removed. This shows how to finish that.", {"status"}});
  }
  return steps;
}

}  // namespace dkv
