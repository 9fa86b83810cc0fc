#include "gateway/recovery/recover/replacement_plan.hpp"

#include <algorithm>
#include <set>

#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "messages/compat.hpp"
#include "topology/lineage.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/copy_edits.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

/// A rehearsed change is never proposed, so any number will do for it and for a keeper's folder.
constexpr std::uint64_t kRehearsalId = 1;

/// A node that has not reported its health yet must still be able to take a lost node's place.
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

/// Only a rebuild reduces the number of seats. It fills as many as it can, with any nodes that run.
std::size_t fewest_seats(const Topology& topology, const NodeSurvey& nodes,
                         const ReplacementRequest& request) {
  if (!request.rebuilds_keepers) return topology.keepers.size();
  const std::size_t seats = std::min(topology.keepers.size(), nodes.size());
  return seats % 2 == 0 ? seats - 1 : seats;
}

/// The nodes that hold a seat only until another can take it. Those that run come first.
std::vector<NodeId> interim_keepers(const Topology& topology, const NodeSurvey& nodes,
                                    const ReplacementRequest& request) {
  std::vector<NodeId> interim;
  for (const NodeId node : topology.leaving) {
    if (nodes.contains(node) && (request.rebuilds_keepers || is_keeper(topology, node)))
      interim.push_back(node);
  }
  for (const NodeId node : request.lost) {
    if (is_keeper(topology, node)) interim.push_back(node);
  }
  return interim;
}

std::vector<NodeId> choose_keepers(const Topology& topology, const NodeSurvey& nodes,
                                   const ReplacementRequest& request) {
  if (request.promised_keepers.size() >= wanted_keepers(topology, request)) return request.promised_keepers;
  std::vector<NodeId> keepers = staying_keepers(topology);
  std::erase_if(keepers, [&](NodeId node) { return contains(request.lost, node); });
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
  for (const NodeId node : interim_keepers(topology, nodes, request)) {
    if (keepers.size() < fewest_seats(topology, nodes, request)) keepers.push_back(node);
  }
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

/// How many copies the operator has chosen. A node that is being removed has a replacement already.
std::size_t chosen_copies(const ShardInfo& shard, const std::vector<NodeId>& leaving) {
  return static_cast<std::size_t>(std::ranges::count_if(
      members_of(shard), [&](NodeId node) { return !contains(leaving, node) && !is_stand_in(shard, node); }));
}

/// Ends a move or a stand-in between two nodes that both stay, so that the shard keeps both copies. Returns
/// the node for which `shard add-copy` does that.
std::optional<NodeId> keep_spare_copy(ShardInfo& shard, const std::vector<NodeId>& leaving) {
  const auto pair = std::ranges::find_if(shard.stand_ins, [&](const StandIn& one) {
    return !contains(leaving, one.node) && !contains(leaving, one.original);
  });
  if (pair == shard.stand_ins.end()) return std::nullopt;
  const NodeId spare = pair->is_move ? pair->original : pair->node;
  shard.stand_ins.erase(pair);
  return spare;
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
  for (const NodeId node : request.lost) {
    // So has a move, unless its destination was lost too.
    if (const StandIn* pair = pair_of(shard, node); pair != nullptr && pair->is_move) drop(node, {});
  }
  std::size_t unplaced = 0;
  for (const NodeId node : request.lost) {
    if (!is_member(shard, node)) continue;
    const std::size_t replicas = shard.replicas.size();
    const std::vector<NodeId> stand_ins = stand_ins_of(shard, node);
    if (replace_copy(capacity, shard, node)) {
      drop(node, shard.replicas.size() > replicas ? shard.replicas.back() : stand_ins.back());
    } else if (const auto spare = keep_spare_copy(shard, capacity.topology().leaving)) {
      drop(node, spare);
    } else if (request.allows_fewer_copies &&
               chosen_copies(shard, leaving) > capacity.topology().min_in_sync) {
      drop(node, {});
      ++plan.dropped[shard.id];
    } else if (++unplaced > plan.missing_nodes) {
      const std::string why = obstacles_of_survivors(capacity, shard, request.lost);
      plan.missing_nodes = unplaced;
      plan.shortage = "shard " + shard.name + " needs " + counted_copies(chosen_copies(shard, leaving)) +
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
    needed = std::max(needed, std::min(plan.wanted_keepers, kSafeKeeperCount));
  const auto can_keep = [&](const auto& node) { return !contains(topology.leaving, node.first); };
  const auto available = static_cast<std::size_t>(std::ranges::count_if(nodes, can_keep));
  if (needed <= available + plan.missing_nodes) return;
  plan.missing_nodes = needed - available;
  plan.shortage = "the cluster needs " + std::to_string(needed) + " keepers" +
                  (request.allows_fewer_copies ? ", even with --fewer-copies" : "");
}

/// `removing` is `promoted` once all removals have begun.
void plan_removals(const Topology& promoted, const Topology& removing, const std::vector<NodeId>& lost,
                   ReplacementPlan& plan) {
  plan.removals = lost;
  for (const ShardInfo& shard : removing.shards) {
    const std::size_t after = (plan.copies[shard.id] = staying_copies(removing, shard)).size();
    const std::size_t before = chosen_copies(*promoted.find_shard(shard.id), promoted.leaving);
    if (after < before) plan.dropped[shard.id] = before - after;
  }
}

/// Adds the removals of running nodes that the operator had begun.
void finish_removals(const Topology& topology, ReplacementPlan& plan) {
  for (const NodeId node : topology.leaving) {
    if (!contains(plan.removals, node)) plan.removals.push_back(node);
    for (auto& [shard, copies] : plan.copies) std::erase(copies, node);
  }
}

ReplacementPlan rehearse_replacements(const ClusterView& view, const std::vector<PrimaryChoice>& primaries,
                                      const ReplacementRequest& request) {
  const Topology& topology = *view.topology;
  const NodeSurvey nodes = survey_of_survivors(view);
  ReplacementPlan plan{.keepers = choose_keepers(topology, nodes, request),
                       .wanted_keepers = wanted_keepers(topology, request)};
  const Topology promoted = after_promotions(topology, primaries, request.lost, plan.keepers);
  const auto is_blocked = [](const PrimaryChoice& choice) { return choice.action == ShardAction::blocked; };
  const auto keeps_seat = [&](NodeId node) { return contains(plan.keepers, node); };
  const bool can_finish =
      std::ranges::none_of(primaries, is_blocked) && std::ranges::none_of(request.lost, keeps_seat);
  if (const auto removing = can_finish ? after_removals_begin(promoted, nodes, request) : std::nullopt) {
    plan_removals(promoted, *removing, request.lost, plan);
  } else {
    plan_swaps(promoted, nodes, primaries, request, plan);
  }
  count_missing_keepers(topology, nodes, request, plan);
  if (can_finish && plan.missing_nodes == 0) finish_removals(topology, plan);
  return plan;
}

}  // namespace

ReplacementPlan plan_replacements(const ClusterView& view, const std::vector<PrimaryChoice>& primaries,
                                  const ReplacementRequest& request) {
  ReplacementRequest strict = request;
  strict.allows_fewer_copies = false;
  ReplacementPlan plan = rehearse_replacements(view, primaries, strict);
  if (plan.missing_nodes == 0 || !request.allows_fewer_copies) return plan;
  ReplacementPlan smaller = rehearse_replacements(view, primaries, request);
  if (smaller.missing_nodes == 0) return smaller;
  plan.missing_nodes = smaller.missing_nodes;
  plan.shortage = smaller.shortage;
  return plan;
}

}  // namespace dkv
