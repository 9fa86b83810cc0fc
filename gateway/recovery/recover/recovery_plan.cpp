#include "gateway/recovery/recover/recovery_plan.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/findings/keeper_findings.hpp"
#include "gateway/recovery/recover/loss_account.hpp"
#include "gateway/recovery/recover/named_nodes.hpp"
#include "gateway/recovery/recover/next_steps.hpp"
#include "messages/try.hpp"
#include "topology/lineage.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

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
  if (const auto empty = lost.empty() ? find_lost_keepers(view) : std::nullopt)
    return Error{Errc::unavailable, empty->problem.text};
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

/// The keepers of the confirmed plan, if they can all still have a seat.
std::vector<NodeId> promised_keepers(const ClusterView& view, const RecoveryPlan* confirmed) {
  if (confirmed == nullptr || !confirmed->rebuilds_keepers) return {};
  std::vector<NodeId> keepers = confirmed->replacements.keepers;
  std::erase_if(
      keepers, [&](NodeId node) { return !view.answers_at(node) || contains(view.topology->leaving, node); });
  if (keepers.size() % 2 == 0) keepers.clear();
  return keepers;
}

std::vector<LaggingCopy> find_lagging_copies(const ClusterView& view, const RecoveryPlan& plan) {
  std::vector<LaggingCopy> lagging;
  for (const ShardInfo& shard : view.topology->shards) {
    if (plan.choice_for(shard.id)->action != ShardAction::keep) continue;
    for (const NodeId node : staying_copies(*view.topology, shard)) {
      if (view.answers_at(node) && !is_covered(shard, node)) lagging.push_back({shard.id, node});
    }
  }
  return lagging;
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

bool RecoveryPlan::is_settled() const {
  const auto is_awaited = [](const PrimaryChoice& choice) { return choice.action == ShardAction::elect; };
  return lagging_copies.empty() && voteless_keepers.empty() && std::ranges::none_of(primaries, is_awaited);
}

Result<RecoveryPlan> plan_recovery(const ClusterView& view, const RecoveryRequest& request, bool has_waited,
                                   const RecoveryPlan* confirmed) {
  const Topology& topology = *view.topology;
  DKV_TRY(const auto named,
          check_named_nodes(view, request.lost, confirmed != nullptr ? &confirmed->replaced : nullptr));
  const std::vector<NodeId>& lost = named.lost;
  const bool is_rebuild_agreed = confirmed != nullptr && confirmed->rebuilds_keepers &&
                                 topology.version < confirmed->topology->version + kRestartStep;
  DKV_TRY(const bool rebuilds, needs_keeper_rebuild(view, lost, has_waited || is_rebuild_agreed));
  if (rebuilds && !has_surviving_member(topology, lost)) {
    return Error{Errc::bad_request,
                 "no copy of any shard is left. Start a new cluster, and fill it with distrikv restore"};
  }
  RecoveryPlan plan{view.topology, lost, named.replaced, rebuilds};
  ChoiceContext context{lost, rebuilds, has_waited};
  for (const ShardInfo& shard : topology.shards) {
    const PrimaryChoice* earlier = confirmed != nullptr ? confirmed->choice_for(shard.id) : nullptr;
    PrimaryChoice& choice = plan.primaries.emplace_back(choose_primary(view, shard, context, earlier));
    ++context.promotions[choice.primary];
    if (may_follow_cut(topology, shard, named)) {
      choice.has_other_cut = is_cut_unrelated(topology, shard, named);
      choice.follows_cut = !choice.has_other_cut;
    }
    if (choice.follows_cut) choice.risk = std::max(choice.risk, WriteRisk::unknown);
  }
  plan.follows_rebuild = may_follow_rebuild(topology, named);
  plan.has_users = has_users(view);
  const std::size_t removed = std::max(named.removed, topology.removed_nodes.size());
  plan.replacements = plan_replacements(view, plan.primaries,
                                        {lost, topology.nodes.size() + removed, rebuilds,
                                         request.allows_fewer_copies, promised_keepers(view, confirmed)});
  for (const std::string& name : view.missing_keepers()) {
    if (view.answers_at(topology.find_node(name)->id)) plan.voteless_keepers.push_back(name);
  }
  plan.lagging_copies = find_lagging_copies(view, plan);
  plan.next_steps = next_steps_of(view, plan);
  plan.later_steps = later_steps_of(view, plan);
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

std::vector<std::string> node_names_of(const Topology& topology, const std::vector<NodeId>& nodes) {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const NodeId node : nodes) names.push_back(topology.find_node(node)->name);
  return names;
}

}  // namespace dkv
