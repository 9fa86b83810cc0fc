// The part of heal_plan() that adds, replaces and removes the stand-ins of one shard.
#include <algorithm>

#include "topology/fills.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/full_copies.hpp"
#include "topology/plan/heal_step.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

/// A healthy node gets at least this long to start a stand-in and have it admitted.
constexpr HealTime kMinStandInPatience = std::chrono::seconds(30);
/// Work that the observer cannot see may be stuck. It delays a copy until so many heal_delay()s have passed.
constexpr int kDelaysUntilOverdue = 6;

/// H8: a stand-in makes way when less than one part in so many of its disk is free. All are below the quarter
/// that a new copy must leave, so it does not return.
constexpr std::uint64_t kPartsToMove = 5;
constexpr std::uint64_t kPartsToCancel = 10;
constexpr std::uint64_t kPartsToDrop = 20;
/// A disk of up to 1 GiB counts as full from here on.
constexpr std::uint64_t kPartsOfFullDisk = 8;

bool is_migrating(const Topology& topology, ShardId shard) {
  if (topology.placement == 0 || topology.move_rate == 0) return false;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if ((topology.slots[slot] == shard) != (topology.goal[slot] == shard)) return true;
  }
  return false;
}

class StandInPlanner {
 public:
  StandInPlanner(const Capacity& capacity, const HealFacts& facts, const ShardInfo& shard, HealPlan& plan)
      : capacity_(capacity),
        topology_(capacity.topology()),
        facts_(facts),
        shard_(shard),
        known_(facts.shards.at(shard.id)),
        full_(capacity, shard, known_),
        plan_(plan) {}

  void run() {
    for (const NodeId node : shard_.replicas) {
      if (pair_of(shard_, node) == nullptr && is_lacking(node)) report({{}, node}, replace({{}, node}));
    }
    if (const auto node = full_.stop_writes() ? full_.next_original() : std::nullopt)
      report({{}, *node}, make_space(*node));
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
    const std::vector<NodeId> all = stand_ins_of(shard_, pair.original);
    if (!is_filled && is_low(pair.node) && !is_missed(pair.node) && !held_by_operator(topology_))
      return drop(pair.node, true);
    if (is_filled && must_make_way(pair.node))
      return give_up(pair.node, all.size() > 1 ? all.back() : pair.original);
    if (all.size() > 1)
      return pair.node == all.back() ? tend_successor(pair) : tend_outgoing(pair, all.back());
    if (is_back(pair.original)) return retire(pair);
    if (contains(topology_.leaving, pair.original))  // the removal has added a copy elsewhere
      return is_filled ? HealProgress{HealState::covered} : await_or_abandon(pair.node);
    if (is_filled) return cover(pair);
    // It has stayed for H10, but may lack the space to catch up.
    if (is_low(pair.node) && may_move(pair.node)) {
      // The shard lacks a copy, so as in replace(), a node whose stand-in has failed is better than none.
      if (const auto place = choose_place(capacity_, stand_in_for(pair.original)))
        return {HealState::retiring, relieve(pair, place->node).reason};
    }
    if (is_fill_paused(topology_, shard_, pair.node))
      return held_by_operator(topology_).value_or(HealProgress{});
    if (is_filling(shard_, pair.node)) return {};
    // If writes still need a stand-in, make_space() adds another.
    return has_current_copy(shard_, pair.original) ? await_or_abandon(pair.node) : replace(pair);
  }

  /// H8: once its disk runs short, the stand-in gets a successor, and stays until that is in sync.
  HealProgress cover(const StandIn& pair) {
    if (!may_move(pair.node)) return {HealState::covered};
    const bool stops_writes = full_.stop_writes() && !full_.has_space(pair.node);
    NodeId successor = stops_writes ? full_.next_place().node : NodeId{};
    const bool should_move = is_short(pair.node, kPartsToMove) && !held_by_outage(topology_, facts_);
    // Even if one move does not let this shard write, it frees space for the next.
    if (successor == NodeId{} && should_move) successor = successor_for(pair.original);
    return stops_writes || should_move ? relieve(pair, successor) : HealProgress{HealState::covered};
  }

  bool may_move(NodeId node) const { return may_go(node) && !blocker({}, true) && !is_source_busy(); }

  HealProgress relieve(const StandIn& pair, NodeId successor) {
    if (successor == NodeId{})
      return {HealState::covered, "its disk is filling up, and no other node can take the stand-in"};
    assign({{}, pair.original}, successor);
    plan_.changes.back().text += ", because " + node_name(pair.node) + " is short of space";
    return {HealState::covered};
  }

  /// 0 if there is none.
  NodeId successor_for(NodeId original) const {
    const auto place =
        choose_place(capacity_, stand_in_for(original), [](const NodeFit& one) { return one.failures == 0; });
    return place ? place->node : NodeId{};
  }

  HealProgress tend_outgoing(const StandIn& pair, NodeId successor) {
    HealProgress moving{HealState::covered, "it is short of space, and moves to " + node_name(successor)};
    if (!has_current_copy(shard_, pair.node))
      return is_missed(pair.node) ? HealProgress{HealState::retiring, moving.reason}
                                  : await_or_abandon(pair.node);
    if (!has_current_copy(shard_, successor) || !may_go(pair.node)) return moving;
    if (!has_surplus()) return {HealState::covered, "it stays while another copy is out of sync"};
    return give_up(pair.node, successor);
  }

  HealProgress tend_successor(const StandIn& pair) {
    if (has_current_copy(shard_, pair.node)) return {HealState::covered};
    return is_filling(shard_, pair.node) ? HealProgress{} : abandon(pair.node);
  }

  /// H1: it may return before its replacement has filled.
  HealProgress await_or_abandon(NodeId node) {
    const HealTime left = time_left(shard_, node);
    return left > HealTime{} ? HealProgress{HealState::retiring, "", left} : abandon(node);
  }

  /// Drops a stand-in that is not in sync, and is replaced by another copy.
  HealProgress abandon(NodeId node) {
    if (auto held = held_by_operator(topology_))
      return {HealState::retiring, "it stays while " + held->reason};
    return {HealState::retiring, drop(node, true).reason};
  }

  /// H8. If it is the primary, it first hands over, preferably to `heir`.
  HealProgress give_up(NodeId node, NodeId heir) {
    if (node == shard_.primary) return hand_over(heir);
    drop(node, true);
    plan_.changes.back().text += ", which is short of space";
    return {HealState::retiring, "it is short of space"};
  }

  /// H8: its disk is about to refuse writes, and its shard can do without it.
  bool must_make_way(NodeId node) const {
    return is_short(node, is_full(node) ? kPartsOfFullDisk : kPartsToDrop) && may_go(node) && has_surplus();
  }

  /// H10: a current copy may be deleted.
  bool has_surplus() const { return copies_in_sync(shard_) > copies_to_keep(topology_, facts_, shard_); }

  /// H10: the copy is no longer in sync, and too few others are. It may only be restarting.
  bool is_missed(NodeId node) const {
    return !is_new_copy(shard_, node) && copies_in_sync(shard_) < copies_to_keep(topology_, facts_, shard_);
  }

  /// H7
  bool may_go(NodeId node) const { return !held_by_operator(topology_) && home_of(shard_) != node; }

  /// An operator has asked for it, so the settings do not apply.
  HealProgress tend_move(const StandIn& pair) {
    if (has_current_copy(shard_, pair.node)) return drop_in_favor_of(pair.original, pair.node);
    if (is_low(pair.node) || time_left(shard_, pair.node) <= HealTime{}) return drop(pair.node, true);
    if (is_fill_paused(topology_, shard_, pair.node)) return {HealState::stopped, "moves are paused"};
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
    return node == shard_.primary ? hand_over(heir) : drop(node, false);
  }

  HealProgress hand_over(NodeId heir) {
    std::vector<NodeId> successors{shard_.home, heir};
    successors.insert(successors.end(), shard_.in_sync.begin(), shard_.in_sync.end());
    for (const NodeId to : successors) {
      if (!is_heal_successor(topology_, facts_, shard_, to)) continue;
      if (to != heir && to != shard_.home && may_go_soon(to)) continue;
      plan_.handovers.push_back({shard_.id, to});
      return {};
    }
    return {HealState::waiting, "no other copy may become the primary"};
  }

  /// False for a stand-in that has free space and is still needed.
  bool may_go_soon(NodeId node) const {
    const StandIn* pair = pair_of(shard_, node);
    if (pair == nullptr) return false;
    return pair->is_move || is_back(pair->original) || stand_ins_of(shard_, pair->original).back() != node ||
           is_short(node, kPartsToMove);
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
    const NewCopy copy = stand_in_for(pair.original);
    const auto best = choose_place(capacity_, copy);
    if (!spare) {
      if (auto blocked = blocker(best ? "" : why_no_place(copy), is_first)) return *blocked;
      if (auto held = held_by_outage(topology_, facts_); held && !is_urgent()) return *held;
    }
    if (const HealTime left = time_left(shard_, missing); left > HealTime{})  // H1
      return {HealState::waiting, is_first ? "" : "its stand-in is out of sync too", left};
    if (spare) return assign(pair, *spare);
    return start_fill(pair, copy, *best,
                      known_.copies.at(missing).missing >= kDelaysUntilOverdue * heal_delay(topology_));
  }

  /// Finds a stand-in for a current copy, so that the shard can drop its full ones.
  HealProgress make_space(NodeId original) {
    if (auto held = held_by_operator(topology_)) return *held;
    const FullCopies::Place place = full_.next_place();
    if (auto blocked = blocker(place.obstacle, true)) return *blocked;
    const std::string cause = "the disk of " + node_name(full_.fullest()) + " is full";
    const HealTime left = heal_delay(topology_) - known_.copies.at(full_.fullest()).missing;
    if (left > HealTime{}) return {HealState::waiting, cause, left};  // H1
    if (is_source_busy()) return {HealState::waiting, "its primary is filling another copy"};
    assign({{}, original}, place.node);
    plan_.changes.back().text += ", because " + cause;
    return {};
  }

  /// Why no stand-in can be filled. `no_place` is empty if a node can take it.
  std::optional<HealProgress> blocker(const std::string& no_place, bool adds_copy) const {
    if (known_.is_damaged) return HealProgress{HealState::blocked, "the primary's copy is damaged"};
    if (!no_place.empty()) return HealProgress{HealState::blocked, no_place};
    if (adds_copy && shard_.replicas.size() >= kMaxReplicas)
      return HealProgress{HealState::blocked, "the shard has the most copies allowed"};
    return std::nullopt;
  }

  HealProgress start_fill(const StandIn& pair, const NewCopy& copy, const NodeFit& best, bool is_overdue) {
    if (is_source_busy()) return {HealState::waiting, "its primary is filling another copy"};
    const bool can_wait = !is_overdue && !is_urgent();
    if (can_wait &&
        std::ranges::any_of(topology_.leaving, [&](NodeId one) { return is_member(shard_, one); }))
      return {HealState::waiting, "a node is being removed"};
    if (can_wait && is_migrating(topology_, shard_.id)) return {HealState::waiting, "slots are moving"};

    const auto idle = choose_place(capacity_, copy, [&](const NodeFit& place) {
      return place.failures == best.failures && place.crowding == best.crowding &&
             !is_target_busy(place.node);
    });
    if (idle || !can_wait) return assign(pair, idle.value_or(best).node);
    return {HealState::waiting, node_name(best.node) + " is receiving another copy"};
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
      if (!pair.is_move && has_current_copy(shard_, pair.node) && is_back(pair.original)) return pair.node;
    }
    return std::nullopt;
  }

  /// H4. It keeps apart from the nodes that hold the other copies now, or are about to.
  NewCopy stand_in_for(NodeId original) const {
    std::vector<NodeId> group = staying_copies(topology_, shard_);
    std::erase(group, original);
    for (NodeId& node : group) {
      const StandIn* pair = pair_of(shard_, node);
      if (pair != nullptr && (pair->is_move || !has_current_copy(shard_, node))) node = pair->node;
    }
    return {&shard_, std::move(group), capacity_.bytes_of(shard_.id), NodeObstacle::none};
  }

  std::string why_no_place(const NewCopy& copy) const {
    const std::string why = describe_obstacles(capacity_, copy);
    return why.empty() ? "every node already has a copy" : "no node can take a copy: " + why;
  }

  /// An urgent shard waits only for its own stand-ins. None waits for one on a low disk.
  bool is_source_busy() const {
    return std::ranges::any_of(facts_.shards, [&](const auto& one) {
      if (is_urgent() && one.first != shard_.id) return false;
      const ShardInfo& led = *topology_.find_shard(one.first);
      return std::ranges::any_of(led.stand_ins, [&](const StandIn& pair) {
        return is_filling(led, pair.node) && !is_low(pair.node);
      });
    });
  }

  bool is_target_busy(NodeId node) const {
    return std::ranges::any_of(topology_.shards, [&](const ShardInfo& other) {
      return is_stand_in(other, node) && !has_current_copy(other, node) &&
             !is_fill_paused(topology_, other, node) && facts_.nodes.contains(other.primary);
    });
  }

  bool is_filling(const ShardInfo& led, NodeId stand_in) const {
    return !has_current_copy(led, stand_in) && !is_fill_paused(topology_, led, stand_in) &&
           is_healthy(stand_in) && time_left(led, stand_in) > HealTime{};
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
  bool is_full(NodeId node) const { return facts_.nodes.contains(node) && facts_.nodes.at(node).is_full; }
  bool is_short(NodeId node, std::uint64_t parts) const {
    return is_short_of_space(capacity_, node, capacity_.bytes_of(shard_.id), parts);
  }
  /// A fill there is cancelled.
  bool is_low(NodeId node) const { return is_full(node) || is_short(node, kPartsToCancel); }
  bool is_back(NodeId original) const {
    return has_current_copy(shard_, original) && !full_.needs_stand_in(original);
  }
  /// A removal replaces the copies of a leaving node itself.
  bool is_lacking(NodeId node) const {
    return !is_covered(shard_, node) && !contains(topology_.leaving, node);
  }
  /// H6: it cannot write, or is down to its last copy.
  bool is_urgent() const { return needs_copy_urgently(topology_, shard_) || full_.stop_writes(); }
  const std::string& node_name(NodeId node) const { return topology_.find_node(node)->name; }

  const Capacity& capacity_;
  const Topology& topology_;
  const HealFacts& facts_;
  const ShardInfo& shard_;
  const ShardFacts& known_;
  FullCopies full_;
  HealPlan& plan_;
};

}  // namespace

void plan_stand_ins(const Capacity& capacity, const HealFacts& facts, const ShardInfo& shard,
                    HealPlan& plan) {
  StandInPlanner(capacity, facts, shard, plan).run();
}

}  // namespace dkv
