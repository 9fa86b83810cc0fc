#include "gateway/cli/recover/replacement_plan.hpp"

#include <algorithm>
#include <set>

#include "gateway/diagnosis/advice/node_choice.hpp"
#include "messages/compat.hpp"
#include "topology/lineage.hpp"
#include "topology/plan/copy_edits.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv::cli {

namespace {

/// Enough to survive the next loss.
constexpr std::size_t kSafeKeeperCount = 3;
/// A rehearsed change is never proposed, so any number will do for it and for a keeper's folder.
constexpr std::uint64_t kRehearsalId = 1;

/// A node that reports no health, as older releases do, must still be able to take a lost node's place.
NodeSurvey survey_of_survivors(const ClusterView& view) {
  NodeSurvey nodes = survey_of(view);
  for (auto& [node, facts] : nodes) {
    facts.keeper_folder = kRehearsalId;
    if (facts.fitness == Fitness::doubtful) facts.fitness = Fitness::sound;
  }
  return nodes;
}

/// A rebuild leaves one keeper if fewer than three nodes survive, and forgets how many there were.
std::size_t wanted_keepers(const Topology& topology, const ReplacementRequest& request) {
  const bool is_rebuilt = request.rebuilds_keepers || has_register_restarted(topology);
  const bool needs_more = is_rebuilt && request.former_nodes >= kSafeKeeperCount;
  return std::max(topology.keepers.size(), needs_more ? kSafeKeeperCount : 1);
}

std::vector<NodeId> choose_keepers(const Topology& topology, const NodeSurvey& nodes,
                                   const ReplacementRequest& request) {
  if (request.promised_keepers.size() >= wanted_keepers(topology, request)) return request.promised_keepers;
  std::vector<NodeId> keepers;
  std::vector<NodeId> gone;
  for (const Keeper& keeper : topology.keepers)
    (contains(request.lost, keeper.node) ? gone : keepers).push_back(keeper.node);
  std::vector<NodeId> takers;
  std::set<NodeId> unfit;
  for (const auto& [node, facts] : nodes) {
    if (!contains(topology.leaving, node)) takers.push_back(node);
    if (!facts.is_fit() || is_drained(topology, node)) unfit.insert(node);
  }
  while (keepers.size() < wanted_keepers(topology, request)) {
    const auto taker = pick_apart(topology, keepers, takers, {}, unfit);
    if (!taker) break;
    keepers.push_back(*taker);
  }
  // Only a rebuild reduces the number of seats.
  for (; !request.rebuilds_keepers && keepers.size() < topology.keepers.size(); gone.pop_back())
    keepers.push_back(gone.back());
  if (keepers.empty()) keepers.push_back(nodes.begin()->first);
  if (keepers.size() % 2 == 0) keepers.pop_back();
  return keepers;
}

/// The topology once the shards have their new primaries, and the keepers their seats.
Topology after_promotions(Topology topology, const std::vector<PrimaryChoice>& primaries,
                          const std::vector<NodeId>& lost, const std::vector<NodeId>& keepers) {
  topology.change = kRehearsalId;
  topology.keepers.clear();
  for (const NodeId node : keepers) topology.keepers.push_back({node, kRehearsalId});
  for (std::size_t i = 0; i < primaries.size(); ++i) {
    if (primaries[i].action == ShardAction::blocked) continue;
    ShardInfo& shard = topology.shards[i];
    const NodeId primary = primaries[i].primary;
    std::ranges::replace(shard.replicas, primary, shard.primary);
    std::erase_if(shard.in_sync, [&](NodeId node) { return node == primary || contains(lost, node); });
    shard.primary = primary;
    shard.home = {};
  }
  return topology;
}

/// The topology once all removals have begun. Nothing if one would be refused.
std::optional<Topology> after_removals_begin(Topology topology, const NodeSurvey& nodes,
                                             const ReplacementRequest& request) {
  KeeperFolders folders;
  for (const auto& [node, facts] : nodes) folders[node] = facts.keeper_folder;
  for (const NodeId node : request.lost) {
    if (contains(topology.leaving, node)) continue;
    rpc::Control removal{rpc::ControlAction::remove_node, "", topology.find_node(node)->name};
    compat::set_allows_fewer_copies(removal, request.allows_fewer_copies);
    auto step = next_step(topology, removal, folders, nodes);
    if (!step || !step->change) return std::nullopt;
    step->change->id = kRehearsalId;
    if (!make_change(topology, *step->change)) return std::nullopt;
  }
  return topology;
}

/// Why they cannot take another copy of the shard.
std::string obstacles_of_survivors(const Capacity& capacity, ShardInfo shard,
                                   const std::vector<NodeId>& lost) {
  shard.replicas.insert(shard.replicas.end(), lost.begin(), lost.end());  // members are not described
  return describe_obstacles(capacity, replacement_of(capacity, shard, lost.front()));
}

/// Replaces the shard's lost copies one by one, as far as there are places.
void swap_lost_copies(Capacity& capacity, ShardInfo shard, const ReplacementRequest& request,
                      const std::vector<NodeId>& leaving, ReplacementPlan& plan) {
  const auto drop = [&](NodeId from, std::optional<NodeId> to) {
    plan.swaps.push_back({shard.id, from, to});
    shard = without_copy(shard, from).next;
  };
  for (const NodeId node : request.lost) {
    // A removal that has begun has already added a replacement.
    if (is_member(shard, node) && (is_stand_in(shard, node) || contains(leaving, node))) drop(node, {});
  }
  std::size_t unplaced = 0;
  for (const NodeId node : request.lost) {
    if (!is_member(shard, node)) continue;
    const std::size_t replicas = shard.replicas.size();
    const std::vector<NodeId> stand_ins = stand_ins_of(shard, node);
    if (replace_copy(capacity, shard, node)) {
      drop(node, shard.replicas.size() > replicas ? shard.replicas.back() : stand_ins.back());
    } else if (request.allows_fewer_copies && wanted_copies(shard) > capacity.topology().min_in_sync) {
      drop(node, {});
    } else if (++unplaced > plan.missing_nodes) {
      const std::string why = obstacles_of_survivors(capacity, shard, request.lost);
      plan.missing_nodes = unplaced;
      plan.shortage = "shard " + shard.name + " needs " + std::to_string(wanted_copies(shard)) + " copies" +
                      (why.empty() ? "" : " (" + why + ")");
    }
  }
  plan.copies[shard.id] = members_of(shard);
}

void plan_swaps(Topology topology, const NodeSurvey& nodes, const std::vector<PrimaryChoice>& primaries,
                const ReplacementRequest& request, ReplacementPlan& plan) {
  const std::vector<NodeId> leaving = topology.leaving;
  topology.leaving.insert(topology.leaving.end(), request.lost.begin(), request.lost.end());
  Capacity capacity(topology, nodes);
  for (std::size_t i = 0; i < primaries.size(); ++i) {
    const ShardInfo& shard = topology.shards[i];
    if (primaries[i].action != ShardAction::blocked) {
      swap_lost_copies(capacity, shard, request, leaving, plan);
      continue;
    }
    plan.copies[shard.id] = members_of(shard);
    if (const auto place = choose_place(capacity, replacement_of(capacity, shard, shard.primary)))
      plan.empty_places[shard.id] = place->node;
  }
  for (const NodeId node : request.lost) {
    const auto has_copy = [&](const auto& shard) { return contains(shard.second, node); };
    if (!contains(plan.keepers, node) && std::ranges::none_of(plan.copies, has_copy))
      plan.removals.push_back(node);
  }
}

void count_missing_keepers(const Topology& topology, const NodeSurvey& nodes,
                           const ReplacementRequest& request, ReplacementPlan& plan) {
  std::size_t needed = plan.keepers.size();
  if (!request.allows_fewer_copies)
    needed = std::max(needed, std::min(wanted_keepers(topology, request), kSafeKeeperCount));
  const auto can_keep = [&](const auto& node) {
    return contains(plan.keepers, node.first) || !contains(topology.leaving, node.first);
  };
  const auto available = static_cast<std::size_t>(std::ranges::count_if(nodes, can_keep));
  if (needed <= available + plan.missing_nodes) return;
  plan.missing_nodes = needed - available;
  plan.shortage = "the cluster needs " + std::to_string(needed) + " keepers";
}

}  // namespace

ReplacementPlan plan_replacements(const ClusterView& view, const std::vector<PrimaryChoice>& primaries,
                                  const ReplacementRequest& request) {
  const NodeSurvey nodes = survey_of_survivors(view);
  ReplacementPlan plan{.keepers = choose_keepers(*view.topology, nodes, request)};
  const Topology promoted = after_promotions(*view.topology, primaries, request.lost, plan.keepers);
  const auto is_blocked = [](const PrimaryChoice& choice) { return choice.action == ShardAction::blocked; };
  const auto keeps_seat = [&](NodeId node) { return contains(plan.keepers, node); };
  const bool can_finish =
      std::ranges::none_of(primaries, is_blocked) && std::ranges::none_of(request.lost, keeps_seat);
  if (const auto removing = can_finish ? after_removals_begin(promoted, nodes, request) : std::nullopt) {
    plan.removals = request.lost;
    for (const ShardInfo& shard : removing->shards) plan.copies[shard.id] = staying_copies(*removing, shard);
  } else {
    plan_swaps(promoted, nodes, primaries, request, plan);
  }
  count_missing_keepers(*view.topology, nodes, request, plan);
  return plan;
}

}  // namespace dkv::cli
