#include "topology/plan/heal_plan.hpp"

#include <algorithm>
#include <set>

#include "topology/min_in_sync.hpp"
#include "topology/plan/heal_step.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/spare_copy.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

constexpr HealTime kCalmBeforeReturn = std::chrono::minutes(5);
/// Each attempt doubles the wait, because some faults show only while a node leads.
constexpr unsigned kMaxReturnDoublings = 4;

/// Prefers the home, then a permanent copy, then the node that leads the fewest shards.
NodeId successor_of_drained(const Topology& topology, const HealFacts& facts, const ShardInfo& shard,
                            const HealPlan& plan) {
  std::vector<RankedNode> candidates;
  for (const NodeId node : shard.in_sync) {
    if (!facts.nodes.contains(node) || is_drained(topology, node) || contains(topology.leaving, node))
      continue;
    const auto leads =
        static_cast<std::size_t>(std::ranges::count(topology.shards, node, &ShardInfo::primary) +
                                 std::ranges::count(plan.handovers, node, &HealHandover::to));
    const std::size_t merit = is_stand_in(shard, node) ? 0 : topology.shards.size() - leads;
    candidates.push_back({node, facts.nodes.at(node).fitness, node == shard.home ? UINT64_MAX : merit});
  }
  return best_candidate(candidates).value_or(NodeId{});
}

void plan_primary(const Topology& topology, const HealFacts& facts, const ShardInfo& shard, HealPlan& plan) {
  if (!plan.handovers.empty() && plan.handovers.back().shard == shard.id) return;
  NodeId to = shard.home;
  HealProgress progress;
  if (is_drained(topology, shard.primary)) {
    to = successor_of_drained(topology, facts, shard, plan);
    if (to == NodeId{}) progress = {HealState::blocked, "no node that may lead is in sync"};
  } else {
    if (to == NodeId{} || held_by_operator(topology) || !is_heal_successor(topology, facts, shard, to))
      return;
    if (const StandIn* pair = pair_of(shard, to); pair != nullptr && pair->is_move) return;
    const ShardFacts& known = facts.shards.at(shard.id);
    const HealTime delay = std::min(kCalmBeforeReturn, heal_delay(topology)) *
                           (1 << std::min(known.returns, kMaxReturnDoublings));
    const HealTime calm = std::min(known.calm, known.copies.at(to).well);
    if (calm < delay) progress = {HealState::waiting, "", delay - calm};
  }
  if (progress.state == HealState::working) plan.handovers.push_back({shard.id, to});
  plan.tasks.push_back(heal_task(topology, HealSubject::primary, &shard, shard.primary, to, progress));
}

/// Without the keepers that answer but do not vote.
KeeperFolders live_folders(const HealFacts& facts) {
  KeeperFolders folders;
  for (const auto& [node, known] : facts.nodes) {
    const auto keeper = facts.keepers.find(node);
    if (keeper == facts.keepers.end() || !keeper->second.is_missing) folders[node] = known.keeper_folder;
  }
  return folders;
}

HealProgress plan_seat(const Topology& topology, const HealFacts& facts, NodeId silent, HealPlan& plan) {
  if (auto held = held_by_operator(topology)) return *held;
  std::vector<NodeId> others = staying_keepers(topology);
  std::erase(others, silent);
  std::vector<NodeId> spare;
  for (const auto& [node, known] : facts.nodes) {
    if (!is_keeper(topology, node) && is_heal_target(topology, facts, node)) spare.push_back(node);
  }
  const auto taker = pick_apart(topology, others, spare);
  if (!taker) return {HealState::blocked, "no healthy node is free to take its seat"};
  if (count_in_zone_of(topology, *taker, others) > count_in_zone_of(topology, silent, others))
    return {HealState::blocked, "every spare node would put more keepers into one zone"};
  if (auto held = held_by_outage(topology, facts)) return *held;
  const HealTime left = heal_delay(topology) - facts.keepers.at(silent).missing;
  if (left > HealTime{}) return {HealState::waiting, "", left};
  TopologyChange change = layout_of(topology);
  change.layout->seats.push_back({silent, *taker, facts.nodes.at(*taker).keeper_folder});
  if (!check_quorum(topology, change, live_folders(facts)))  // C2
    return {HealState::blocked, "too few of the other keepers answer"};
  plan.changes.push_back({change, describe(topology, change)});
  return {};
}

/// `node remove` leaves a dead keeper behind if nobody can take its seat.
void finish_removals(const Topology& topology, const HealFacts& facts, HealPlan& plan) {
  if (topology.leaving.empty() || held_by_operator(topology)) return;
  const CopyCounts copies = copies_by_node(topology);
  const KeeperFolders folders = live_folders(facts);
  for (const NodeId node : topology.leaving) {
    if (facts.nodes.contains(node) || copies.contains(node)) continue;
    const std::string& name = topology.find_node(node)->name;
    const auto step = next_step(topology, {rpc::ControlAction::remove_node, "", name}, folders);
    if (step && step->change && check_quorum(topology, *step->change, folders))
      plan.changes.push_back({*step->change, "removing " + name + ": " + describe(topology, *step->change)});
  }
}

void plan_keepers(const Topology& topology, const HealFacts& facts, HealPlan& plan) {
  const auto lowest = std::find_if(facts.keepers.begin(), facts.keepers.end(),
                                   [](const auto& one) { return !one.second.is_missing; });
  if (lowest == facts.keepers.end() || lowest->first != facts.self) return;
  finish_removals(topology, facts, plan);
  for (const auto& [node, attendance] : facts.keepers) {
    if (!attendance.is_missing) continue;
    const HealProgress progress = plan_seat(topology, facts, node, plan);
    const NodeId taker =
        progress.state == HealState::working ? plan.changes.back().change.layout->seats[0].to : NodeId{};
    plan.tasks.push_back(heal_task(topology, HealSubject::keeper, nullptr, node, taker, progress));
  }
}

}  // namespace

HealTask heal_task(const Topology& topology, HealSubject subject, const ShardInfo* shard, NodeId node,
                   NodeId target, HealProgress progress) {
  return {subject,
          progress.state,
          shard == nullptr ? "" : shard->name,
          topology.find_node(node)->name,
          target == NodeId{} ? "" : topology.find_node(target)->name,
          static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(progress.due).count()),
          std::move(progress.reason)};
}

std::optional<HealProgress> held_by_operator(const Topology& topology) {
  if (topology.healing.after_ms == 0) return HealProgress{HealState::stopped, "healing is off"};
  if (topology.healing.pause_ms != 0) return HealProgress{HealState::stopped, "healing is paused"};
  return std::nullopt;
}

std::optional<HealProgress> held_by_outage(const Topology& topology, const HealFacts& facts) {
  if (3 * facts.silent_nodes <= topology.nodes.size()) return std::nullopt;
  return HealProgress{HealState::blocked, "more than a third of the nodes do not answer"};
}

std::size_t copies_to_keep(const Topology& topology, const HealFacts& facts, const ShardInfo& shard) {
  return facts.keeps_copies ? std::min(wanted_copies(shard), copies_to_remain(topology)) : 1;
}

bool deletes_needed_copy(const Topology& topology, const HealFacts& facts, const TopologyChange& change) {
  return std::ranges::any_of(change.shards, [&](const ShardEdit& edit) {
    const ShardInfo& shard = *topology.find_shard(edit.next.id);
    return copies_in_sync(edit.next) <
           std::min(copies_in_sync(shard), copies_to_keep(topology, facts, shard));
  });
}

bool is_heal_target(const Topology& topology, const HealFacts& facts, NodeId node) {
  const auto known = facts.nodes.find(node);
  return known != facts.nodes.end() && known->second.is_fit() && !is_drained(topology, node) &&
         !contains(topology.leaving, node);
}

bool is_heal_successor(const Topology& topology, const HealFacts& facts, const ShardInfo& shard,
                       NodeId node) {
  return contains(shard.in_sync, node) && is_heal_target(topology, facts, node);
}

HealTime heal_delay(const Topology& topology) {
  const std::uint64_t ms = topology.healing.after_ms;
  return std::chrono::milliseconds(ms == 0 ? HealSettings{}.after_ms : ms);
}

std::size_t count_silent_nodes(const Topology& topology, const NodeSurvey& answering) {
  std::set<NodeId> silent;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.store == StoreKind::memory) continue;
    for (const NodeId node : members_of(shard)) {
      const bool is_replaced = pair_of(shard, node) != nullptr && !is_stand_in(shard, node);
      if (!answering.contains(node) && !is_replaced) silent.insert(node);
    }
  }
  return silent.size();
}

HealPlan heal_plan(const Topology& topology, const HealFacts& facts) {
  std::vector<const ShardInfo*> shards;
  shards.reserve(facts.shards.size());
  for (const auto& [id, known] : facts.shards) shards.push_back(topology.find_shard(id));
  std::ranges::sort(shards, {}, [](const ShardInfo* one) { return std::pair(one->in_sync.size(), one->id); });
  const Capacity capacity(topology, facts.nodes);
  HealPlan plan;
  for (const ShardInfo* shard : shards) {
    if (shard->store != StoreKind::memory) plan_stand_ins(capacity, facts, *shard, plan);
    plan_primary(topology, facts, *shard, plan);
  }
  plan_keepers(topology, facts, plan);
  std::erase_if(plan.changes,
                [&](const HealChange& step) { return deletes_needed_copy(topology, facts, step.change); });
  return plan;
}

}  // namespace dkv
