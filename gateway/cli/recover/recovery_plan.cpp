#include "gateway/cli/recover/recovery_plan.hpp"

#include <algorithm>

#include "gateway/diagnosis/advice/down_nodes.hpp"
#include "gateway/diagnosis/measures/histories.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/zones.hpp"

namespace dkv::cli {

namespace {

/// A replica acknowledges several heartbeats in this time.
constexpr std::uint64_t kReplicaHeardWithinMs = 1000;

Result<std::vector<NodeId>> find_lost_nodes(const Topology& topology, const std::vector<std::string>& names) {
  std::vector<NodeId> lost;
  std::vector<std::string> unknown;
  for (const std::string& name : names) {
    if (const NodeInfo* node = topology.find_node(name)) {
      lost.push_back(node->id);
    } else {
      unknown.push_back('"' + name + '"');
    }
  }
  // An earlier run may have removed them. The topology keeps only the ids of removed nodes.
  if (topology.format_9 && unknown.size() > topology.removed_nodes.size())
    return Error{Errc::bad_request, "there is no node " + list(unknown)};
  return lost;
}

/// Whether a survivor has just had a message from the node, as a keeper, a replica or a primary. Unlike
/// is_heard_by_others(), it does not trust the in-sync set, which a dead node may not have left yet.
bool is_heard_by_survivors(const ClusterView& view, const NodeInfo& node) {
  const auto is_heard = [&](const ReplicaStatus& replica) {
    return replica.node == node.name && replica.heard && replica.silent_ms < kReplicaHeardWithinMs;
  };
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const MemberStatus& copy : answer.status->members) {
      const ShardInfo* shard = view.topology->find_shard(copy.shard);
      const bool follows_it = shard != nullptr && shard->primary == node.id && !copy.primary && copy.ready &&
                              copy.epoch == shard->epoch;
      if (follows_it || std::ranges::any_of(copy.replicas, is_heard)) return true;
    }
  }
  return view.reached_by(node.name) > 0;
}

Result<void> check_who_answers(const ClusterView& view, const std::vector<NodeId>& lost) {
  std::vector<std::string> silent;
  for (const Answer& answer : view.answers) {
    const NodeInfo& node = *answer.node;
    const bool is_refusing = !answer.status && !is_down(answer);
    if (contains(lost, node.id) && (answer.status || is_refusing)) {
      return Error{Errc::bad_request, node.name + " is not lost: it answers at " + node.rpc +
                                          (is_refusing ? ", and refuses these credentials" : "") +
                                          ". Stop it for good, or leave it out of --lost"};
    }
    if (is_refusing) {
      return Error{answer.status.error().code, node.name +
                                                   " refuses these credentials, so its copies cannot be "
                                                   "compared: " +
                                                   answer.status.error().message};
    }
    if (!contains(lost, node.id) && !answer.status) silent.push_back(node.name);
  }
  if (!silent.empty()) {
    return Error{
        Errc::unavailable,
        list(silent) + (silent.size() == 1 ? " does not answer, and may have the newest writes. Start "
                                             "it, or add it to --lost"
                                           : " do not answer, and may have the newest writes. Start "
                                             "them, or add them to --lost")};
  }
  for (const NodeId id : lost) {
    if (const NodeInfo& node = *view.topology->find_node(id); is_heard_by_survivors(view, node))
      return Error{Errc::unavailable, node.name + " is not lost: other nodes still hear from it"};
  }
  return {};
}

/// Whether the survivors lack a majority of the keepers. A rebuild gives up every node that it cannot reach,
/// so they must reach each other.
Result<bool> needs_keeper_rebuild(const ClusterView& view, const std::vector<NodeId>& lost, bool has_waited) {
  if (view.has_register_majority()) return false;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const KeeperStatus& keeper : answer.status->keepers) {
      if (keeper.reached || view.reached_by(keeper.node) == 0) continue;
      return Error{Errc::unavailable, answer.node->name + " does not reach " + keeper.node +
                                          ": check the network between their peer ports"};
    }
  }
  const auto& keepers = view.topology->keepers;
  const auto is_running = [&](const Keeper& keeper) { return !contains(lost, keeper.node); };
  const bool most_run = 2 * std::ranges::count_if(keepers, is_running) > std::ssize(keepers);
  const bool most_vote = 2 * view.missing_keepers().size() < keepers.size();
  // A running keeper that does not even reach itself has lost its folder, or has only just started.
  if (lost.empty() || most_vote || (most_run && !has_waited))
    return Error{Errc::unavailable, "most keepers run, but they have no majority: see distrikv status"};
  return true;
}

/// The rebuild is requested through a shard's member.
bool has_surviving_member(const Topology& topology, const std::vector<NodeId>& lost) {
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
    return std::ranges::any_of(members_of(shard), [&](NodeId node) { return !contains(lost, node); });
  });
}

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

std::vector<NextStep> next_steps_of(const ClusterView& view, const RecoveryPlan& plan) {
  std::vector<NextStep> steps;
  for (const PrimaryChoice& choice : plan.primaries) {
    if (choice.action != ShardAction::blocked) continue;
    steps.push_back(
        step_for_blocked_shard(view, *view.topology->find_shard(choice.shard), plan, choice.obstacle));
  }
  if (const std::size_t missing = plan.replacements.missing_nodes; missing != 0) {
    const auto seed =
        std::ranges::find_if(view.answers, [](const Answer& one) { return one.status.has_value(); });
    steps.push_back({"Too few nodes are left: " + plan.replacements.shortage + ". Add " +
                     std::to_string(missing) + (missing == 1 ? " node" : " nodes") +
                     ", with the option --join=" + seed->node->rpc + " of distrikvd."});
  }
  return steps;
}

}  // namespace

const PrimaryChoice* RecoveryPlan::choice_for(ShardId shard) const {
  const auto found = std::ranges::find(primaries, shard, &PrimaryChoice::shard);
  return found == primaries.end() ? nullptr : &*found;
}

bool RecoveryPlan::changes_seats() const {
  return replacements.keepers.size() != topology->keepers.size() ||
         std::ranges::any_of(replacements.keepers, [&](NodeId node) { return !is_keeper(*topology, node); });
}

bool RecoveryPlan::changes_anything() const {
  const auto is_forced = [](const PrimaryChoice& choice) { return choice.action == ShardAction::force; };
  return rebuilds_keepers || changes_seats() || !replacements.swaps.empty() ||
         !replacements.removals.empty() || std::ranges::any_of(primaries, is_forced);
}

Result<RecoveryPlan> plan_recovery(const ClusterView& view, const RecoveryRequest& request, bool has_waited,
                                   const RecoveryPlan* confirmed) {
  const Topology& topology = *view.topology;
  const auto lost = find_lost_nodes(topology, request.lost);
  if (!lost) return lost.error();
  if (view.silent_nodes().size() == topology.nodes.size())
    return Error{Errc::unavailable, "no node answers at its registered address"};
  if (const auto checked = check_who_answers(view, *lost); !checked) return checked.error();
  const bool is_rebuild_agreed = confirmed != nullptr && confirmed->rebuilds_keepers &&
                                 topology.version < confirmed->topology->version + kRestartStep;
  const auto rebuilds = needs_keeper_rebuild(view, *lost, has_waited || is_rebuild_agreed);
  if (!rebuilds) return rebuilds.error();
  if (*rebuilds && !has_surviving_member(topology, *lost)) {
    return Error{Errc::bad_request,
                 "no copy of any shard is left. Start a new cluster, and fill it with distrikv restore"};
  }
  RecoveryPlan plan{view.topology, *lost, *rebuilds};
  ChoiceContext context{*lost, *rebuilds, has_waited};
  for (const ShardInfo& shard : topology.shards) {
    const PrimaryChoice* earlier = confirmed != nullptr ? confirmed->choice_for(shard.id) : nullptr;
    ++context.promotions[plan.primaries.emplace_back(choose_primary(view, shard, context, earlier)).primary];
  }
  ReplacementRequest replacing{*lost, topology.nodes.size() + request.lost.size() - lost->size(), *rebuilds,
                               request.allows_fewer_copies};
  if (confirmed != nullptr && confirmed->rebuilds_keepers) {
    replacing.promised_keepers = confirmed->replacements.keepers;
    std::erase_if(replacing.promised_keepers, [&](NodeId node) { return !view.answers_at(node); });
    if (replacing.promised_keepers.size() % 2 == 0) replacing.promised_keepers.clear();
  }
  plan.replacements = plan_replacements(view, plan.primaries, replacing);
  for (const std::string& name : view.missing_keepers()) {
    if (view.answers_at(topology.find_node(name)->id)) plan.voteless_keepers.push_back(name);
  }
  plan.next_steps = next_steps_of(view, plan);
  return plan;
}

Result<void> check_no_greater_loss(const RecoveryPlan& now, const RecoveryPlan& confirmed) {
  std::vector<std::string> shards;
  for (const PrimaryChoice& choice : now.primaries) {
    if (risks_more(choice, confirmed.choice_for(choice.shard)))
      shards.push_back(now.topology->find_shard(choice.shard)->name);
  }
  if (now.rebuilds_keepers && !confirmed.rebuilds_keepers)
    return Error{Errc::unavailable, "the keepers have lost their majority since the plan was shown"};
  if (shards.empty()) return {};
  return Error{Errc::unavailable, list_shards(shards) + " may lose more writes than the plan has shown"};
}

std::vector<std::string> names_of(const Topology& topology, const std::vector<NodeId>& nodes) {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const NodeId node : nodes) names.push_back(topology.find_node(node)->name);
  return names;
}

}  // namespace dkv::cli
