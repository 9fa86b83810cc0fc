#include "topology/plan/heal_commands.hpp"

#include <algorithm>
#include <tuple>

#include "messages/compat.hpp"
#include "topology/fills.hpp"
#include "topology/plan/cancel_fills.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

Planned set_healing(const Topology& topology, const rpc::Control& command) {
  const std::uint64_t ms = compat::heal_ms(command);
  if (ms != 0 && (ms < kMinHealMs || ms > kMaxHealMs))
    return refusal("the duration must be 1 second to 30 days");
  HealSettings wanted{ms};
  if (command.action == rpc::ControlAction::pause_healing) {
    if (topology.healing.after_ms == 0)
      return refusal("healing is off. To turn it on: distrikv heal after 10m");
    wanted = {topology.healing.after_ms, ms, ms == 0 ? 0 : topology.version};
  }
  const bool turns_off = wanted.after_ms == 0;
  if (wanted == topology.healing) return turns_off ? cancel_stand_in_fill(topology) : Step{};
  TopologyChange change = layout_of(topology);
  change.layout->healing = wanted;
  return Step{std::move(change), "", !turns_off};
}

Planned set_drained(const Topology& topology, NodeId node, bool drains) {
  if (is_drained(topology, node) == drains) return Step{};
  TopologyChange change = layout_of(topology);
  std::vector<NodeId>& drained = change.layout->drained.emplace(topology.drained);
  if (std::erase(drained, node) == 0) drained.insert(std::ranges::lower_bound(drained, node), node);
  return checked(topology, std::move(change));
}

Planned drain_node(const Topology& topology, const NodeInfo& node) {
  const auto may_lead = [&](NodeId other) {
    return !is_drained(topology, other) && !contains(topology.leaving, other);
  };
  std::string awaits;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.primary != node.id) continue;
    if (std::ranges::none_of(shard.replicas, may_lead))
      return refusal("no other node may lead shard " + shard.name +
                     ". Undrain one of its nodes, or first run: distrikv shard add-copy " + shard.name +
                     " NODE");
    awaits = "shard " + shard.name + " is waiting for " +
             (std::ranges::any_of(shard.in_sync, may_lead) ? "a new primary" : "a replica to catch up");
  }
  if (!is_drained(topology, node.id)) return set_drained(topology, node.id, true);
  return Step{std::nullopt, std::move(awaits)};
}

/// It leaves the layout alone, so that a cluster still takes its addresses from the topology file.
Planned set_homes(const Topology& topology, const rpc::Control& command) {
  const std::string& only = command.shard;
  if (!only.empty() && topology.find_shard(only) == nullptr)
    return refusal("there is no shard \"" + only + '"');
  TopologyChange change;
  for (const ShardInfo& shard : topology.shards) {
    const bool is_temporary = is_stand_in(shard, shard.primary) || is_drained(topology, shard.home);
    const bool is_meant = only.empty() ? !is_temporary : shard.name == only;
    if (is_meant && !command.node.empty() && topology.find_node(shard.primary)->name != command.node)
      return Error{Errc::unavailable, command.node + " is no longer the primary of shard " + shard.name};
    if (!is_meant || shard.home == NodeId{}) continue;
    change.shards.push_back({shard.change, shard});
    change.shards.back().next.home = shard.primary;
  }
  if (change.shards.empty()) return Step{};
  return Step{std::move(change), "", true};
}

/// Falls with every move of a copy, and rises when one is cancelled. It counts the pairs of copies that share
/// a zone, and then the squares of the nodes' copies, both as they will be once all stand-ins have ended.
std::size_t unevenness(const Topology& topology) {
  std::size_t crowding = 0;
  CopyCounts copies;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.store == StoreKind::memory) continue;
    std::vector<NodeId> lasting = members_of(shard);
    for (const StandIn& pair : shard.stand_ins) std::erase(lasting, pair.is_move ? pair.original : pair.node);
    while (!lasting.empty()) {
      const NodeId node = lasting.back();
      lasting.pop_back();
      crowding += count_in_zone_of(topology, node, lasting);
      ++copies[node];
    }
  }
  std::size_t sum = crowding << 32;
  for (const auto& [node, count] : copies) sum += count * count;
  return sum;
}

struct CopyMove {
  const ShardInfo* shard = nullptr;
  NodeFit from;
  NodeFit to;

  /// Zones first, then the numbers of copies. Prefers replicas.
  auto gain() const {
    const auto less = [](std::size_t before, std::size_t after) {
      return static_cast<std::int64_t>(before) - static_cast<std::int64_t>(after);
    };
    return std::tuple(less(from.crowding, to.crowding), less(from.load, to.load),
                      from.node != home_of(*shard));
  }
};

/// The move that lowers unevenness() most.
std::optional<CopyMove> best_copy_move(const Capacity& capacity, NodeObstacle tolerated) {
  std::optional<CopyMove> best;
  for (const ShardInfo& shard : capacity.topology().shards) {
    if (shard.store == StoreKind::memory || shard.weight == 0) continue;
    for (const NodeId node : members_of(shard)) {
      NewCopy copy = replacement_of(capacity, shard, node);
      copy.tolerated = tolerated;
      const NodeFit from = judge_place(capacity, copy, node);
      const auto to = choose_place(capacity, copy, [&](const NodeFit& place) {
        return std::pair(place.crowding, place.load) < std::pair(from.crowding, from.load);
      });
      if (!to) continue;
      if (const CopyMove move{&shard, from, *to}; !best || move.gain() > best->gain()) best = move;
    }
  }
  return best;
}

Error unfit_target_refusal(const Capacity& capacity, const CopyMove& move) {
  const std::string node = "node " + capacity.topology().find_node(move.to.node)->name;
  if (move.to.obstacle == NodeObstacle::sick) return refusal(node + " is sick, and cannot take its share");
  const auto in_mib = [](std::uint64_t bytes) { return std::to_string((bytes + (1U << 19)) >> 20) + " MiB"; };
  return refusal(node + " has too little free space for its share: " +
                 in_mib(capacity.unpromised_bytes(move.to.node)) + " are free, a copy of shard " +
                 move.shard->name + " takes " + in_mib(capacity.bytes_of(move.shard->id)) +
                 ", and a quarter of the disk must stay free. To leave it out, run: distrikv node drain " +
                 capacity.topology().find_node(move.to.node)->name);
}

std::string describe_move(const Topology& topology, const ShardInfo& shard, const StandIn& pair) {
  return "the copy of shard " + shard.name + " moves from " + topology.find_node(pair.original)->name +
         " to " + topology.find_node(pair.node)->name;
}

/// One copy at a time, and only while all others are in place.
Planned rebalance_copies(const Topology& topology, const NodeSurvey& nodes) {
  const CopyCounts copies = copies_by_node(topology);
  for (const NodeInfo& node : topology.nodes) {
    const bool is_leaving = contains(topology.leaving, node.id);
    if ((is_leaving || is_drained(topology, node.id)) && !copies.contains(node.id)) continue;
    if (is_leaving) return refusal("node " + node.name + " is being removed: finish that first");
    if (!nodes.contains(node.id))
      return refusal("node " + node.name + " does not answer: start or remove it first");
  }
  for (const ShardInfo& shard : topology.shards) {
    if (!shard.stand_ins.empty() && shard.stand_ins[0].is_move) {
      const bool is_paused = is_fill_paused(topology, shard, shard.stand_ins[0].node);
      return Step{std::nullopt, (is_paused ? "moves are paused: " : "") +
                                    describe_move(topology, shard, shard.stand_ins[0])};
    }
    if (!shard.stand_ins.empty())
      return refusal("shard " + shard.name + " has a stand-in: see distrikv heal");
    if (!has_all_copies(shard))
      return Step{std::nullopt, "waiting for the replicas of shard " + shard.name + " to catch up"};
  }
  const Capacity capacity(topology, nodes);
  const auto move = best_copy_move(capacity, NodeObstacle::unreported);
  if (!move) {
    const auto wanted = best_copy_move(capacity, NodeObstacle::no_space);
    return wanted ? Planned(unfit_target_refusal(capacity, *wanted)) : Planned(Step{});
  }
  TopologyChange change = layout_of(topology);
  change.shards.push_back({move->shard->change, *move->shard});
  change.shards.back().next.replicas.push_back(move->to.node);
  change.shards.back().next.stand_ins.push_back({move->to.node, move->from.node, true});
  return checked(topology, std::move(change));
}

std::string describe_settings(const HealSettings& settings) {
  const auto text_of = [](std::uint64_t ms) {
    return ms % 60'000 == 0 ? std::to_string(ms / 60'000) + " min" : std::to_string(ms / 1000) + " s";
  };
  if (settings.after_ms == 0) return "healing is turned off";
  if (settings.pause_ms != 0) return "healing pauses for " + text_of(settings.pause_ms);
  return "a missing copy is rebuilt after " + text_of(settings.after_ms);
}

}  // namespace

Planned next_healing_step(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes) {
  using Action = rpc::ControlAction;
  if (command.action == Action::set_homes) return set_homes(topology, command);
  if (command.action == Action::rebalance_copies) return rebalance_copies(topology, nodes);
  if (command.action == Action::set_healing || command.action == Action::pause_healing)
    return set_healing(topology, command);
  const auto node = node_of(topology, command.node);
  if (!node) return node.error();
  if (command.action == Action::drain_node) return drain_node(topology, **node);
  return set_drained(topology, (*node)->id, false);
}

std::size_t healing_steps_done(const Topology& topology, const rpc::Control& command) {
  if (command.action == rpc::ControlAction::drain_node) {
    const NodeInfo* node = topology.find_node(command.node);
    return node != nullptr && is_drained(topology, node->id) ? 1 : 0;
  }
  if (command.action == rpc::ControlAction::set_healing && compat::heal_ms(command) == 0)
    return topology.healing.after_ms == 0 ? 1 : 0;
  return command.action == rpc::ControlAction::rebalance_copies ? SIZE_MAX - unevenness(topology) : 0;
}

std::string describe_healing_step(const Topology& topology, const TopologyChange& change) {
  for (const ShardEdit& edit : change.shards) {
    if (edit.next.home == edit.next.primary) return "the current primaries become the homes of their shards";
    for (const StandIn& pair : edit.next.stand_ins) {
      if (pair.is_move && pair_of(*topology.find_shard(edit.next.id), pair.original) == nullptr)
        return describe_move(topology, edit.next, pair);
    }
  }
  if (!change.layout) return "";
  if (change.layout->healing) return describe_settings(*change.layout->healing);
  if (!change.layout->drained) return "";
  for (const NodeInfo& node : topology.nodes) {
    const bool drains = contains(*change.layout->drained, node.id);
    if (drains != is_drained(topology, node.id))
      return "node " + node.name + (drains ? " is drained" : " is no longer drained");
  }
  return "";
}

}  // namespace dkv
