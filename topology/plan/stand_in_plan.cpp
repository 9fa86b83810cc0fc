// The part of heal_plan() that adds, replaces and removes the stand-ins of one shard.
#include <algorithm>

#include "topology/min_in_sync.hpp"
#include "topology/plan/heal_step.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

/// A healthy node gets at least this long to start a stand-in and have it admitted.
constexpr HealTime kMinStandInPatience = std::chrono::seconds(30);
/// Work that the observer cannot see may be stuck. It delays a copy until so many heal_delay()s have passed.
constexpr int kDelaysUntilOverdue = 6;

/// H4: a quarter of the disk stays free, or the copy is too small to matter.
bool has_space_for(const NodeFacts& node, std::uint64_t bytes) {
  return node.total_bytes == 0 || node.free_bytes >= bytes + node.total_bytes / 4 ||
         node.free_bytes / 100 > bytes;
}

/// Far enough from has_space_for() that a cancelled copy does not start again.
bool runs_low(const NodeFacts& node, std::uint64_t bytes) {
  return node.is_full || (node.free_bytes < node.total_bytes / 10 && node.free_bytes / 20 < bytes);
}

bool is_migrating(const Topology& topology, ShardId shard) {
  if (topology.placement == 0 || topology.move_rate == 0) return false;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if ((topology.slots[slot] == shard) != (topology.goal[slot] == shard)) return true;
  }
  return false;
}

class StandInPlanner {
 public:
  StandInPlanner(const Topology& topology, const HealFacts& facts, const ShardInfo& shard, HealPlan& plan)
      : topology_(topology), facts_(facts), shard_(shard), known_(facts.shards.at(shard.id)), plan_(plan) {}

  void run() {
    for (const NodeId node : shard_.replicas) {
      if (pair_of(shard_, node) == nullptr && is_lacking(node)) report({{}, node}, replace({{}, node}));
    }
    for (const StandIn& pair : shard_.stand_ins) report(pair, pair.is_move ? tend_move(pair) : tend(pair));
  }

 private:
  void report(const StandIn& pair, HealProgress progress) {
    const HealSubject subject = pair.is_move ? HealSubject::move : HealSubject::copy;
    plan_.tasks.push_back(
        heal_task(topology_, subject, &shard_, pair.original, pair.node, std::move(progress)));
  }

  HealProgress tend(const StandIn& pair) {
    const bool is_filled = has_current_copy(shard_, pair.node);
    const bool is_back = has_current_copy(shard_, pair.original);
    if (is_filled && !is_back) return {HealState::covered};
    if (!is_filled && is_low(pair.node) && !held_by_operator(topology_)) return drop(pair.node, true);
    if (is_back) return retire(pair);
    return is_filling(shard_, pair.node) ? HealProgress{} : replace(pair);
  }

  /// An operator has asked for it, so the settings do not apply.
  HealProgress tend_move(const StandIn& pair) {
    if (has_current_copy(shard_, pair.node)) return drop_in_favor_of(pair.original, pair.node);
    if (is_low(pair.node) || time_left(shard_, pair.node) <= HealTime{}) return drop(pair.node, true);
    return {};
  }

  /// H3
  HealProgress retire(const StandIn& pair) {
    if (auto held = held_by_operator(topology_))
      return {HealState::retiring, "it stays while " + held->reason};
    const HealTime left = heal_delay(topology_) - known_.copies.at(pair.original).well;
    if (left > HealTime{}) return {HealState::retiring, "", left};
    if (!has_current_copy(shard_, pair.node)) return drop(pair.node, false);
    if (home_of(shard_) == pair.node)
      return {HealState::retiring,
              "the stand-in was chosen as the primary, and stays until the next failover"};
    return {HealState::retiring, drop_in_favor_of(pair.node, pair.original).reason};
  }

  /// Both have a current copy, or at least `heir`.
  HealProgress drop_in_favor_of(NodeId node, NodeId heir) {
    if (has_current_copy(shard_, node) &&
        std::ranges::any_of(shard_.replicas, [&](NodeId other) { return is_lacking(other); }))
      return {HealState::waiting, "another copy is out of sync"};
    if (node != shard_.primary) return drop(node, false);
    std::vector<NodeId> successors{shard_.home, heir};
    successors.insert(successors.end(), shard_.in_sync.begin(), shard_.in_sync.end());
    for (const NodeId to : successors) {
      if (!is_heal_successor(topology_, facts_, shard_, to)) continue;
      if (to != heir && to != shard_.home && pair_of(shard_, to) != nullptr) continue;  // it may go too
      plan_.handovers.push_back({shard_.id, to});
      return {};
    }
    return {HealState::waiting, "no other copy may become the primary"};
  }

  HealProgress drop(NodeId node, bool has_failed) {
    TopologyChange change = layout_of(topology_);
    change.shards.push_back(without_copy(shard_, node));
    plan_.changes.push_back(
        {change, describe(topology_, change), {}, node, has_failed, pair_of(shard_, node)->is_move});
    return {};
  }

  /// Finds a stand-in for `pair.original`. `pair.node` is the one that is failing (H5), or 0.
  HealProgress replace(const StandIn& pair) {
    const bool is_first = pair.node == NodeId{};
    const NodeId missing = is_first ? pair.original : pair.node;
    if (known_.copies.at(pair.original).is_catching_up) return {HealState::waiting, "it is catching up"};
    if (auto held = held_by_operator(topology_)) return *held;
    const std::optional<NodeId> spare = spare_stand_in();
    const std::vector<NodeId> targets = possible_targets();
    if (!spare) {
      if (known_.is_damaged) return {HealState::blocked, "the primary's copy is damaged"};
      if (targets.empty()) return {HealState::blocked, why_no_target()};
      if (is_first && shard_.replicas.size() >= kMaxReplicas)
        return {HealState::blocked, "the shard has the most copies allowed"};
      if (auto held = held_by_outage(topology_, facts_); held && !is_urgent()) return *held;
    }
    if (const HealTime left = time_left(shard_, missing); left > HealTime{})  // H1
      return {HealState::waiting, is_first ? "" : "its stand-in is out of sync too", left};
    if (spare) return assign(pair, *spare);
    return start_fill(pair, targets,
                      known_.copies.at(missing).missing >= kDelaysUntilOverdue * heal_delay(topology_));
  }

  HealProgress start_fill(const StandIn& pair, const std::vector<NodeId>& targets, bool is_overdue) {
    if (is_source_busy()) return {HealState::waiting, "its primary is filling another copy"};
    const bool can_wait = !is_overdue && !is_urgent();
    if (can_wait &&
        std::ranges::any_of(topology_.leaving, [&](NodeId one) { return is_member(shard_, one); }))
      return {HealState::waiting, "a node is being removed"};
    if (can_wait && is_migrating(topology_, shard_.id)) return {HealState::waiting, "slots are moving"};

    std::vector<NodeId> group = shard_.in_sync;
    group.push_back(shard_.primary);
    std::vector<NodeId> idle = targets;
    std::erase_if(idle, [&](NodeId node) { return is_target_busy(node); });
    const CopyCounts load = copies_by_node(topology_);
    const NodeId best = pick_apart(topology_, group, targets, load).value_or(targets.front());
    const auto free = pick_apart(topology_, group, idle, load);
    if (free && count_in_zone_of(topology_, *free, group) <= count_in_zone_of(topology_, best, group))
      return assign(pair, *free);
    if (!can_wait) return assign(pair, best);
    return {HealState::waiting, node_name(best) + " is receiving another copy"};
  }

  HealProgress assign(const StandIn& pair, NodeId target) {
    TopologyChange change = layout_of(topology_);
    ShardInfo& next = change.shards.emplace_back(without_copy(shard_, pair.node)).next;
    std::erase_if(next.stand_ins, [&](const StandIn& other) { return other.node == target; });
    next.stand_ins.push_back({target, pair.original});
    const bool is_new = !is_member(shard_, target);
    if (is_new) next.replicas.push_back(target);
    const bool has_failed = pair.node != NodeId{};
    std::string text = "shard " + shard_.name + " gets a stand-in on " + node_name(target) +
                       " for its copy on " + node_name(pair.original);
    if (has_failed) text += ", in place of the one on " + node_name(pair.node);
    plan_.changes.push_back({std::move(change), text, is_new ? target : NodeId{}, pair.node, has_failed});
    return {};
  }

  /// One whose original is back. It needs no filling.
  std::optional<NodeId> spare_stand_in() const {
    for (const StandIn& pair : shard_.stand_ins) {
      if (!pair.is_move && has_current_copy(shard_, pair.node) && has_current_copy(shard_, pair.original))
        return pair.node;
    }
    return std::nullopt;
  }

  /// H4. Of these, only the nodes on which the fewest stand-ins have failed.
  std::vector<NodeId> possible_targets() const {
    std::map<unsigned, std::vector<NodeId>> by_failures;
    for (const auto& [id, node] : facts_.nodes) {
      if (!is_member(shard_, id) && is_heal_target(topology_, facts_, id) &&
          has_space_for(node, known_.bytes))
        by_failures[node.failed_stand_ins].push_back(id);
    }
    return by_failures.empty() ? std::vector<NodeId>{} : by_failures.begin()->second;
  }

  std::string why_no_target() const {
    constexpr std::size_t kMaxNamed = 4;
    std::string text;
    std::size_t named = 0;
    for (const NodeInfo& node : topology_.nodes) {
      if (is_member(shard_, node.id)) continue;
      if (named++ == kMaxNamed) return text + ", and so on";
      text += (text.empty() ? "no node can take a copy: " : ", ") + node.name + obstacle_of(node.id);
    }
    return text.empty() ? "every node already has a copy" : text;
  }

  const char* obstacle_of(NodeId node) const {
    if (contains(topology_.leaving, node)) return " is being removed";
    if (is_drained(topology_, node)) return " is drained";
    const auto known = facts_.nodes.find(node);
    if (known == facts_.nodes.end()) return " does not answer";
    if (known->second.fitness == Fitness::doubtful) return " has not reported its health";
    return known->second.fitness == Fitness::sound ? " has too little free space" : " is sick";
  }

  /// A shard that cannot write waits only for its own stand-ins.
  bool is_source_busy() const {
    return std::ranges::any_of(facts_.shards, [&](const auto& one) {
      if (is_urgent() && one.first != shard_.id) return false;
      const ShardInfo& led = *topology_.find_shard(one.first);
      return std::ranges::any_of(led.stand_ins,
                                 [&](const StandIn& pair) { return is_filling(led, pair.node); });
    });
  }

  bool is_target_busy(NodeId node) const {
    return std::ranges::any_of(topology_.shards, [&](const ShardInfo& other) {
      return is_stand_in(other, node) && !has_current_copy(other, node) &&
             facts_.nodes.contains(other.primary);
    });
  }

  bool is_filling(const ShardInfo& led, NodeId stand_in) const {
    return !has_current_copy(led, stand_in) && is_healthy(stand_in) && time_left(led, stand_in) > HealTime{};
  }

  /// Until a copy that is out of sync is given up.
  HealTime time_left(const ShardInfo& led, NodeId node) const {
    HealTime limit = heal_delay(topology_);
    if (is_stand_in(led, node) && is_healthy(node)) limit = std::max(limit, kMinStandInPatience);
    const Attendance& copy = facts_.shards.at(led.id).copies.at(node);
    return copy.is_catching_up ? limit : limit - copy.missing;
  }

  bool is_healthy(NodeId node) const {
    return facts_.nodes.contains(node) && facts_.nodes.at(node).fitness < Fitness::sick;
  }
  bool is_low(NodeId node) const {
    return facts_.nodes.contains(node) && runs_low(facts_.nodes.at(node), known_.bytes);
  }
  /// A removal replaces the copies of a leaving node itself.
  bool is_lacking(NodeId node) const {
    return !is_covered(shard_, node) && !contains(topology_.leaving, node);
  }
  bool is_urgent() const { return has_too_few_in_sync(topology_, shard_); }
  const std::string& node_name(NodeId node) const { return topology_.find_node(node)->name; }

  const Topology& topology_;
  const HealFacts& facts_;
  const ShardInfo& shard_;
  const ShardFacts& known_;
  HealPlan& plan_;
};

}  // namespace

void plan_stand_ins(const Topology& topology, const HealFacts& facts, const ShardInfo& shard,
                    HealPlan& plan) {
  StandInPlanner(topology, facts, shard, plan).run();
}

}  // namespace dkv
