// Commands that say which shards there are, and which of them has which slots.
#include <algorithm>
#include <set>

#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/placement.hpp"
#include "topology/plan/cancel_fills.hpp"
#include "topology/plan/choose_place.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMostMovesTold = 6;

/// Where slots are to be, as far as commands have said.
const SlotMap& goal_of(const Topology& topology) {
  return topology.placement == 0 ? topology.slots : topology.goal;
}

PlacementEdit placement_of(const Topology& topology) {
  return {topology.placement, goal_of(topology), {}, {}, {}, topology.move_rate};
}

/// The layout goes with it, so that the register knows the addresses that nodes have now.
Planned place(const Topology& topology, PlacementEdit edit) {
  TopologyChange change = layout_of(topology);
  change.placement = std::make_shared<const PlacementEdit>(std::move(edit));
  return checked(topology, std::move(change));
}

/// Where slots would be by the weights of shards, the one of `changed` being another. Records go to no other
/// kind of store.
SlotMap balanced(const Topology& topology, ShardId changed = {}, std::uint32_t weight = 0) {
  SlotMap goal = goal_of(topology);
  for (const StoreKind kind : {StoreKind::lmdb, StoreKind::memory}) {
    std::vector<PlacementShard> takers;
    std::set<ShardId> others;
    for (const ShardInfo& shard : topology.shards) {
      const std::uint32_t its = shard.id == changed ? weight : shard.weight;
      if (shard.store != kind) others.insert(shard.id);
      if (shard.store == kind && its > 0) takers.push_back({shard.id, shard.name, its});
    }
    if (!takers.empty()) goal = rebalance(goal, takers, others);
  }
  return goal;
}

/// "820 slots from delhi to pune, …"; empty: none. `only_to`: of those alone that go to that shard.
std::string moves(const Topology& topology, const SlotMap& goal, ShardId only_to = {}) {
  std::string text;
  std::size_t told = 0;
  for (const auto& [from, to, slots] : moves_to(goal, topology.slots)) {
    if (only_to != ShardId{} && to != only_to) continue;
    if (told++ == kMostMovesTold) return text + " and others";
    const ShardInfo* taker = topology.find_shard(to);
    join_to(text, ", ",
            counted(slots, "slot") + " from " + topology.find_shard(from)->name + " to " +
                (taker != nullptr ? taker->name : "the new shard"));
  }
  return text;
}

std::string describe_limit(std::uint64_t rate_kib) {
  if (rate_kib == kAnyMoveRate) return "migration limit: none";
  return "migration limit: " + (rate_kib % 1024 == 0 ? std::to_string(rate_kib / 1024) + " MiB/s"
                                                     : std::to_string(rate_kib) + " KiB/s");
}

/// Until all slots are where they are to be.
Step arrival(const Topology& topology) {
  const std::string left = moves(topology, goal_of(topology));
  if (left.empty()) return {};
  return {std::nullopt, (topology.move_rate == 0 ? "moves are paused: " : "") + left};
}

/// Until the shard has the share of the slots that its weight gives it.
Planned arrival_of_share(const Topology& topology, const ShardInfo& shard) {
  const auto share = [&](const SlotMap& slots) { return std::count(slots.begin(), slots.end(), shard.id); };
  if (topology.placement != 0 && share(topology.goal) != share(balanced(topology)))
    return refusal("moves were stopped, and shard " + shard.name +
                   " does not have its share of the slots: rebalance to finish");
  return arrival(topology);
}

/// The size that a new shard will have once it has its share of the slots.
std::uint64_t share_bytes(const Capacity& capacity, StoreKind store, std::uint32_t weight) {
  std::uint64_t bytes = 0;
  std::uint64_t weights = weight;
  for (const ShardInfo& shard : capacity.topology().shards) {
    if (shard.store != store) continue;
    bytes += capacity.bytes_of(shard.id);
    weights += shard.weight;
  }
  return bytes / weights * weight;
}

/// For a new shard without members: as many nodes as the shard with the most copies has.
Result<std::vector<NodeId>> chosen_nodes(const Capacity& capacity, ShardInfo shard, std::uint32_t weight) {
  const Topology& topology = capacity.topology();
  std::size_t wanted = topology.min_in_sync;
  for (const ShardInfo& other : topology.shards)
    wanted = std::max(wanted, staying_copies(topology, other).size());
  NewCopy copy{&shard, {}, share_bytes(capacity, shard.store, weight), NodeObstacle::sick};
  while (copy.group.size() < wanted) {
    const auto next = choose_place(capacity, copy);
    if (!next) {
      const std::string why = describe_obstacles(capacity, copy);
      return refusal("too few nodes are available for " + counted_copies(wanted) + ", as other shards have" +
                     (why.empty() ? "" : " (" + why + ")") +
                     (topology.drained.empty() ? ": start" : ": undrain, start") +
                     " or add a node, or name the shard's nodes");
    }
    copy.group.push_back(next->node);
    shard.replicas.push_back(next->node);
  }
  return copy.group;
}

Result<std::vector<NodeId>> named_nodes(const Topology& topology, const std::vector<std::string>& names) {
  std::vector<NodeId> nodes;
  for (const std::string& name : names) {
    const auto node = node_of(topology, name);
    if (!node) return node.error();
    if (contains(topology.leaving, (*node)->id)) return refusal("node \"" + name + "\" is being removed");
    if (is_drained(topology, (*node)->id)) return drained_refusal(name);
    nodes.push_back((*node)->id);
  }
  if (nodes.size() >= topology.min_in_sync) return nodes;
  return refusal("the shard would have " + counted_copies(nodes.size()) + ", and min_in_sync is " +
                 std::to_string(topology.min_in_sync) + ": name more nodes");
}

Result<ShardInfo> described(const Topology& topology, const rpc::Control& command, std::uint32_t weight,
                            const NodeSurvey& survey) {
  ShardInfo shard;
  shard.id = ShardId{std::max(topology.last_shard, topology.shards.back().id).value + 1};
  shard.name = command.shard;
  shard.weight = 0;  // no slots, until all its copies are in sync
  const std::string& store = compat::store_name(command);
  if (store == name_of(StoreKind::memory)) {
    shard.store = StoreKind::memory;
  } else if (!store.empty() && store != name_of(StoreKind::lmdb)) {
    return refusal("a shard's store must be \"lmdb\" or \"memory\"");
  }
  const auto nodes = command.names.empty() ? chosen_nodes(Capacity(topology, survey), shard, weight)
                                           : named_nodes(topology, command.names);
  if (!nodes) return nodes.error();
  shard.primary = nodes->front();
  shard.replicas.assign(nodes->begin() + 1, nodes->end());
  return shard;
}

Planned add_shard(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes) {
  if (compat::weight(command) > kMaxWeight)
    return refusal("a shard's weight must be 1 to " + std::to_string(kMaxWeight));
  const auto weight = static_cast<std::uint32_t>(std::max<std::uint64_t>(compat::weight(command), 1));
  const ShardInfo* known = topology.find_shard(command.shard);
  PlacementEdit edit = placement_of(topology);
  if (known == nullptr) {
    auto added = described(topology, command, weight, nodes);
    if (!added) return added.error();
    edit.added.push_back(std::move(*added));
    return place(topology, std::move(edit));
  }
  for (const std::string& name : command.names) {
    const NodeInfo* node = topology.find_node(name);
    if (node == nullptr || !is_member(*known, node->id))
      return refusal("shard \"" + command.shard + "\" already exists with no copy on " + name);
  }
  const std::string& store = compat::store_name(command);
  if (!store.empty() && store != name_of(known->store))
    return refusal("shard \"" + command.shard + "\" already exists with store " + name_of(known->store));
  if (known->weight > 0 && compat::weight(command) != 0 && weight != known->weight)
    return refusal("shard \"" + command.shard + "\" already exists with weight " +
                   std::to_string(known->weight));
  if (known->weight > 0) return arrival_of_share(topology, *known);
  if (known->epoch == Epoch{} || !has_all_copies(*known))
    return Step{std::nullopt, "waiting for the replicas of shard " + known->name + " to catch up"};
  edit.weights.emplace_back(known->id, weight);
  edit.goal = balanced(topology, known->id, weight);
  return place(topology, std::move(edit));
}

Planned remove_shard(const Topology& topology, const rpc::Control& command) {
  const ShardInfo* shard = topology.find_shard(command.shard);
  if (shard == nullptr) return Step{};
  const auto takes = [&](const ShardInfo& other) {
    return other.id != shard->id && other.store == shard->store && other.weight > 0;
  };
  const auto has = [&](const SlotMap& slots) {
    return std::find(slots.begin(), slots.end(), shard->id) != slots.end();
  };
  PlacementEdit edit = placement_of(topology);
  if (shard->weight > 0) {
    const bool needs_taker = std::any_of(topology.slots.begin(), topology.slots.end(), [&](ShardId owner) {
      return topology.find_shard(owner)->store == shard->store;
    });
    if (needs_taker && std::none_of(topology.shards.begin(), topology.shards.end(), takes))
      return refusal("no other shard can take the records of " + shard->name + ": add one first");
    edit.weights.emplace_back(shard->id, 0);
    edit.goal = balanced(topology, shard->id, 0);
    return place(topology, std::move(edit));
  }
  if (has(goal_of(topology)))
    return refusal("moves were stopped, and shard " + shard->name + " has slots: rebalance first");
  if (has(topology.slots)) return arrival(topology);
  edit.removed.push_back(shard->id);
  return place(topology, std::move(edit));
}

Planned weigh_shard(const Topology& topology, const rpc::Control& command) {
  const ShardInfo* shard = topology.find_shard(command.shard);
  if (shard == nullptr) return refusal("there is no shard \"" + command.shard + '"');
  if (compat::weight(command) == 0 || compat::weight(command) > kMaxWeight)
    return refusal("a shard's weight must be 1 to " + std::to_string(kMaxWeight));
  if (shard->weight == 0) return refusal("shard " + shard->name + " is being added or removed");
  const auto weight = static_cast<std::uint32_t>(compat::weight(command));
  if (shard->weight == weight) return arrival_of_share(topology, *shard);
  PlacementEdit edit = placement_of(topology);
  edit.weights.emplace_back(shard->id, weight);
  edit.goal = balanced(topology, shard->id, weight);
  return place(topology, std::move(edit));
}

Planned aim(const Topology& topology, const SlotMap& goal) {
  if (goal == goal_of(topology)) return arrival(topology);
  PlacementEdit edit = placement_of(topology);
  edit.goal = goal;
  return place(topology, std::move(edit));
}

Planned limit_moves(const Topology& topology, const rpc::Control& command) {
  if (topology.move_rate == compat::move_rate_kib(command)) return Step{};
  PlacementEdit edit = placement_of(topology);
  edit.move_rate = compat::move_rate_kib(command);
  return place(topology, std::move(edit));
}

}  // namespace

std::string describe(const Topology& topology, const PlacementEdit& edit, std::uint32_t weight) {
  std::string text;
  const auto say = [&](const std::string& what) { join_to(text, "; ", what); };
  const auto name_of_shard = [&](ShardId id) { return "shard " + topology.find_shard(id)->name; };
  for (const ShardInfo& shard : edit.added) {
    Topology with = topology;
    with.shards.push_back(shard);
    say("shard " + shard.name + " is added with weight " + std::to_string(weight) + " and receives " +
        moves(with, balanced(with, shard.id, weight), shard.id));
    std::string nodes = topology.find_node(shard.primary)->name;
    for (const NodeId replica : shard.replicas) nodes += ", " + topology.find_node(replica)->name;
    say("its nodes are " + nodes);
  }
  for (const ShardId id : edit.removed) say(name_of_shard(id) + " is removed");
  for (const auto& [id, its] : edit.weights) say(name_of_shard(id) + " has weight " + std::to_string(its));
  const std::string moving = moves(topology, edit.goal);
  if (edit.added.empty() && !moving.empty()) say(moving);
  if (edit.move_rate != topology.move_rate)
    say(edit.move_rate == 0 ? "moves are paused" : describe_limit(edit.move_rate));
  return text.empty() ? "slots stay where they are" : text;
}

std::size_t slots_steps_done(const Topology& topology, const rpc::Control& command) {
  const ShardInfo* shard = topology.find_shard(command.shard);
  switch (command.action) {
    case rpc::ControlAction::add_shard:
      if (shard == nullptr) return 0;
      return shard->weight == 0 ? 1 : 2;
    case rpc::ControlAction::remove_shard:
      if (shard == nullptr) return 2;
      return shard->weight == 0 ? 1 : 0;
    case rpc::ControlAction::weigh_shard:
      return shard != nullptr && shard->weight == compat::weight(command) ? 1 : 0;
    case rpc::ControlAction::rebalance:
    case rpc::ControlAction::await_moves:
      return goal_of(topology) == balanced(topology) ? 1 : 0;
    default:
      return 0;
  }
}

Planned next_slots_step(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes) {
  switch (command.action) {
    case rpc::ControlAction::add_shard:
      return add_shard(topology, command, nodes);
    case rpc::ControlAction::remove_shard:
      return remove_shard(topology, command);
    case rpc::ControlAction::weigh_shard:
      return weigh_shard(topology, command);
    case rpc::ControlAction::rebalance:
      return aim(topology, balanced(topology));
    case rpc::ControlAction::await_moves:
      return arrival(topology);
    case rpc::ControlAction::limit_moves:
      return limit_moves(topology, command);
    case rpc::ControlAction::stop_moves:
      return goal_of(topology) == topology.slots ? cancel_copy_move(topology) : aim(topology, topology.slots);
    default:
      return refusal("not a shard or rebalance command");
  }
}

}  // namespace dkv
