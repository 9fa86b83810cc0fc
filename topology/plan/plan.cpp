#include <algorithm>
#include <functional>
#include <optional>
#include <set>

#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "topology/check.hpp"
#include "topology/endpoint.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/choose_keeper.hpp"
#include "topology/plan/heal_commands.hpp"
#include "topology/plan/heal_step.hpp"
#include "topology/plan/plan_step.hpp"
#include "topology/plan/quota_plan.hpp"
#include "topology/raise.hpp"
#include "topology/removed_nodes.hpp"
#include "topology/zones.hpp"

namespace dkv {

Error refusal(std::string why) { return {Errc::bad_request, std::move(why)}; }

TopologyChange layout_of(const Topology& topology) {
  return {0, {}, 0, LayoutEdit{topology.layout, topology.nodes, {}, topology.leaving}};
}

Planned checked(const Topology& topology, TopologyChange change) {
  change.id = 1;
  Topology next = successor_of(topology, 1);
  if (auto made = make_change(next, change); !made) return made.error();
  change.id = 0;
  return Step{std::move(change)};
}

Result<const NodeInfo*> node_of(const Topology& topology, const std::string& name) {
  if (const NodeInfo* node = topology.find_node(name)) return node;
  return refusal("there is no node \"" + name + '"');
}

Error drained_refusal(const std::string& node) {
  return refusal("node " + node + " is drained. First run: distrikv node undrain " + node);
}

namespace {

/// Ids of the file's nodes are below. Versions only rise, and each makes one node at most: so no id is ever
/// used twice.
constexpr std::uint64_t kFirstAddedId = kMaxNodes + 1;
/// A raised version does not fit into an id. There the ids are above this, and each is a step above the last.
/// The step depends on the version, which a restart changes at random (N3). So a register that was rolled
/// back or rebuilt hardly ever repeats the id of a node that it has forgotten.
constexpr std::uint64_t kLeastRaisedId = 500'000'000;
constexpr std::uint64_t kMostRaisedIdStep = 100'000;
/// If the last id may be unknown, each added node uses up a block of so many versions instead. The ids of
/// blocks exceed all others, so a cluster that has one keeps to them.
constexpr std::uint64_t kRaisedVersionsPerId = std::uint64_t{1} << 21;

/// The id for an added node. None: it needs a block.
std::optional<std::uint64_t> next_node_id(const Topology& topology) {
  if (!is_raised(topology.version)) return kFirstAddedId + topology.version;
  std::uint64_t last = std::max<std::uint64_t>(kLeastRaisedId, topology.nodes.back().id.value);
  for (const NodeId removed : topology.removed_nodes) last = std::max<std::uint64_t>(last, removed.value);
  if (topology.removed_nodes.size() == kMaxRemovedNodes || last > kFirstRaisedVersion / kRaisedVersionsPerId)
    return std::nullopt;
  return last + 1 + topology.version % kMostRaisedIdStep;
}

Result<NodeInfo> described(const rpc::Control& command) {
  NodeInfo node{{}, command.node, {}, {}, {}, {}, {}};
  std::string* const addresses[] = {&node.http, &node.rpc, &node.events, &node.peer, &node.watch};
  if (const auto zone = compat::zone(command)) {
    node.zone = *zone;
    if (auto valid = check_zone_name(node.zone); !valid) return valid.error();
  } else if (command.names.size() != std::size(addresses)) {
    return refusal("a node requires five addresses");
  }
  for (std::size_t i = 0; i < std::size(addresses); ++i) {
    const auto endpoint = read_endpoint(command.names[i]);
    if (!endpoint) return endpoint.error();
    *addresses[i] = to_string(*endpoint);
  }
  return node;
}

bool has_addresses_of(const NodeInfo& node, const NodeInfo& other) {
  NodeInfo same = other;
  same.id = node.id;
  same.zone = node.zone;
  return same == node;
}

/// Gives a known node these addresses, and this zone if there is one.
TopologyChange with_node(const Topology& topology, const NodeInfo& known, NodeInfo node) {
  node.id = known.id;
  if (node.zone.empty()) node.zone = known.zone;
  TopologyChange change = layout_of(topology);
  change.layout->nodes[static_cast<std::size_t>(&known - topology.nodes.data())] = std::move(node);
  return change;
}

Planned add_node(const Topology& topology, const rpc::Control& command) {
  auto node = described(command);
  if (!node) return node.error();
  if (const NodeInfo* known = topology.find_node(command.node)) {
    if (!has_addresses_of(*known, *node))
      return refusal("node \"" + command.node + "\" already exists at other addresses: " + known->rpc);
    TopologyChange stays = with_node(topology, *known, std::move(*node));
    if (std::erase(stays.layout->leaving, known->id) == 0 && stays.layout->nodes == topology.nodes)
      return Step{};
    return checked(topology, std::move(stays));
  }
  for (const NodeInfo& other : topology.nodes) {
    if (other.peer == node->peer)
      return refusal("node " + other.name + " has the address " + other.peer +
                     ": remove that node first, or use another address");
  }
  const auto next_id = next_node_id(topology);
  const std::uint64_t id = next_id.value_or(topology.version / kRaisedVersionsPerId + 1);
  if (id > UINT32_MAX) return refusal("node ids are exhausted");
  node->id = NodeId{static_cast<std::uint32_t>(id)};
  TopologyChange change = layout_of(topology);
  if (!next_id) change.least_version = id * kRaisedVersionsPerId;
  change.layout->nodes.push_back(std::move(*node));
  return checked(topology, std::move(change));
}

Planned move_node(const Topology& topology, const rpc::Control& command) {
  auto node = described(command);
  const auto known = node_of(topology, command.node);
  if (!known) return known.error();
  if (!node) return node.error();
  TopologyChange change = with_node(topology, **known, std::move(*node));
  if (change.layout->nodes == topology.nodes) return Step{};
  return checked(topology, std::move(change));
}

/// No copy moves: `status` says which ones should.
Planned set_zone(const Topology& topology, const rpc::Control& command) {
  const auto node = node_of(topology, command.node);
  if (!node) return node.error();
  if (command.names.size() > 1) return refusal("a node can be in only one zone");
  const std::string zone = compat::zone(command).value_or("");
  if (auto valid = check_zone_name(zone); !valid && compat::zone(command)) return valid.error();
  if ((*node)->zone == zone) return Step{};
  TopologyChange change = layout_of(topology);
  change.layout->nodes[static_cast<std::size_t>(*node - topology.nodes.data())].zone = zone;
  return checked(topology, std::move(change));
}

Planned set_compression(const Topology& topology, bool is_on) {
  if (is_on == topology.compression) return Step{};
  TopologyChange change = layout_of(topology);
  change.layout->compression = is_on;
  return Step{std::move(change), "", true};
}

/// A higher minimum waits until every shard meets it, so that the command itself stops no writes.
Planned set_min_in_sync(const Topology& topology, const rpc::Control& command) {
  const std::uint64_t wanted = compat::min_in_sync(command);
  if (wanted > kMaxMinInSync) return refusal("min_in_sync must be 1 to " + std::to_string(kMaxMinInSync));
  if (wanted == (has_default_min_in_sync(topology) ? kDefaultMinInSync : topology.min_in_sync)) return Step{};
  std::string awaits;
  for (const ShardInfo& shard : topology.shards) {
    if (wanted <= topology.min_in_sync) break;
    if (const std::size_t copies = staying_copies(topology, shard).size(); copies < wanted)
      return refusal("shard " + shard.name + " has " + counted_copies(copies) + ", and would need " +
                     std::to_string(wanted) + ". First run: distrikv shard add-copy " + shard.name + " NODE");
    if (awaits.empty() && copies_in_sync(shard) < wanted)
      awaits = "waiting until shard " + shard.name + " has " + counted_copies(wanted) + " in sync";
  }
  if (!awaits.empty()) return Step{std::nullopt, std::move(awaits)};
  TopologyChange change = layout_of(topology);
  change.layout->min_in_sync = static_cast<std::uint32_t>(wanted);
  return checked(topology, std::move(change));
}

bool keeps_enough_copies(const Topology& topology, const ShardInfo& shard) {
  return staying_copies(topology, shard).size() >= topology.min_in_sync;
}

Planned with_shard(const Topology& topology, const ShardInfo& next) {
  TopologyChange change = layout_of(topology);
  change.shards.push_back({next.change, next, false});
  return checked(topology, std::move(change));
}

Error no_place_for(const Capacity& capacity, const ShardInfo& shard, NodeId leaving) {
  const Topology& topology = capacity.topology();
  const std::string why = describe_obstacles(capacity, replacement_of(capacity, shard, leaving));
  const std::string text = "no other reachable node can take a copy of shard " + shard.name +
                           (why.empty() ? "" : " (" + why + ")") + ": add one";
  if (keeps_enough_copies(topology, shard)) return refusal(text + ", or use --fewer-copies");
  if (staying_copies(topology, shard).empty()) return refusal(text);
  return refusal(text + ", or lower min_in_sync, which is " + std::to_string(topology.min_in_sync));
}

/// A keeper whose folder was lost cannot vote.
bool can_vote(const Keeper& keeper, const KeeperFolders& folders) {
  const auto folder = folders.find(keeper.node);
  return folder != folders.end() && folder->second == keeper.incarnation;
}

/// Each keeper that is being removed needs a successor of its own. A dead one loses its copies first.
Result<void> check_successor(const Topology& topology, const NodeInfo& leaving, const NodeSurvey& nodes) {
  if (!is_keeper(topology, leaving.id) || !nodes.contains(leaving.id)) return {};
  const auto takers = std::ssize(seat_takers(topology, nodes));
  if (takers == 0)
    return refusal(leaving.name + " is a keeper, and no reachable node can replace it: add one");
  const auto reserved = std::count_if(topology.leaving.begin(), topology.leaving.end(),
                                      [&](NodeId node) { return is_keeper(topology, node); });
  if (takers > reserved) return {};
  return refusal(leaving.name +
                 " is a keeper, and every node that could replace it is needed for another keeper that is "
                 "being removed: add a node");
}

/// Provides for the removal of the shard's copy on `leaving`. False if that needs a node, and there is none.
bool prepare_removal(Capacity& capacity, ShardInfo& shard, NodeId leaving) {
  const StandIn* found = pair_of(shard, leaving);
  if (found == nullptr || (found->original == leaving && !found->is_move))
    return replace_copy(capacity, shard, leaving);
  const StandIn pair = *found;
  std::erase(shard.stand_ins, pair);
  if (has_current_copy(shard, pair.original) || pair_of(shard, pair.original) != nullptr ||
      contains(capacity.topology().leaving, pair.original))
    return true;
  if (!replace_copy(capacity, shard, pair.original)) return false;
  shard.stand_ins.push_back({shard.replicas.back(), pair.original, pair.is_move});
  return true;
}

/// The first step of a removal: each shard that has a copy there gets another one elsewhere, or keeps
/// its stand-in for good. The largest choose first, because they have the fewest places.
Planned begin_removal(const Topology& topology, const NodeInfo& leaving, const rpc::Control& command,
                      const NodeSurvey& nodes) {
  if (auto replaceable = check_successor(topology, leaving, nodes); !replaceable) return replaceable.error();
  TopologyChange change = layout_of(topology);
  auto& all = change.layout->leaving;
  all.insert(std::lower_bound(all.begin(), all.end(), leaving.id), leaving.id);
  Topology without = topology;
  without.leaving = all;
  Capacity capacity(without, nodes);
  std::multimap<std::uint64_t, const ShardInfo*, std::greater<>> by_size;
  for (const ShardInfo& shard : topology.shards) {
    if (is_member(shard, leaving.id)) by_size.emplace(capacity.bytes_of(shard.id), &shard);
  }
  for (const auto& [bytes, shard] : by_size) {
    ShardInfo next = *shard;
    if (!prepare_removal(capacity, next, leaving.id) &&
        (!compat::allows_fewer_copies(command) || !keeps_enough_copies(without, *shard)))
      return no_place_for(capacity, *shard, leaving.id);
    if (next != *shard) change.shards.push_back({shard->change, std::move(next), false});
  }
  return checked(topology, std::move(change));
}

/// What the removal waits for among the other replicas that are to stay. Empty if they are all in sync.
/// A dead node's outdated copy protects nothing, so it waits for no silent copy but a new one.
std::string behind(const Topology& topology, const ShardInfo& shard, NodeId leaving,
                   const NodeSurvey& nodes) {
  const bool is_dead = !nodes.contains(leaving) && !has_current_copy(shard, leaving);
  std::string running;
  std::string silent;
  for (const NodeId node : shard.replicas) {
    if (is_covered(shard, node) || contains(topology.leaving, node)) continue;
    if (is_dead && !nodes.contains(node) && !contains(shard.new_copies, node)) continue;
    // Of a pair only the stand-in is named, unless it goes with its original.
    const StandIn* pair = pair_of(shard, node);
    if (pair != nullptr && (pair->original == node || contains(topology.leaving, pair->original))) continue;
    std::string& names = nodes.contains(node) ? running : silent;
    join_to(names, " and ", topology.find_node(node)->name);
  }
  if (!silent.empty()) return " is waiting for its unreachable copy on " + silent;
  return running.empty() ? "" : " is catching up on " + running;
}

/// A copy goes once all others of its shard are in sync: so there are never fewer than before.
Planned remove_copies(const Topology& topology, const NodeInfo& leaving, const NodeSurvey& nodes) {
  std::string awaits;
  for (const ShardInfo& shard : topology.shards) {
    if (!is_member(shard, leaving.id)) continue;
    if (!keeps_enough_copies(topology, shard)) {  // another command has removed the replacement
      Capacity capacity(topology, nodes);
      ShardInfo next = shard;
      if (!replace_copy(capacity, next, leaving.id)) return no_place_for(capacity, shard, leaving.id);
      return with_shard(topology, next);
    }
    const std::string copying = behind(topology, shard, leaving.id, nodes);
    if (copying.empty() && shard.primary != leaving.id)
      return with_shard(topology, without_copy(shard, leaving.id).next);
    join_to(awaits, "; ",
            "shard " + shard.name + (copying.empty() ? " is waiting for a new primary" : copying));
  }
  return Step{std::nullopt, std::move(awaits)};
}

Planned give_seat_away(const Topology& topology, const NodeInfo& leaving, const NodeSurvey& nodes) {
  const auto taker = choose_keeper(topology, nodes, staying_keepers(topology));
  if (!taker)
    return refusal(leaving.name + " has no copies left, but stays a keeper, because no reachable node can " +
                   "replace it: add one, and repeat this command");
  TopologyChange change = layout_of(topology);
  change.layout->seats.push_back({leaving.id, *taker, nodes.at(*taker).keeper_folder});
  return checked(topology, std::move(change));
}

Planned remove_node(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes) {
  const NodeInfo* node = topology.find_node(command.node);
  if (node == nullptr) return Step{};
  if (!contains(topology.leaving, node->id)) return begin_removal(topology, *node, command, nodes);
  auto step = remove_copies(topology, *node, nodes);
  if (!step || step->change || !step->awaits.empty()) return step;
  if (is_keeper(topology, node->id)) return give_seat_away(topology, *node, nodes);
  TopologyChange change = layout_of(topology);
  std::erase_if(change.layout->nodes, [&](const NodeInfo& one) { return one.id == node->id; });
  std::erase(change.layout->leaving, node->id);
  return checked(topology, std::move(change));
}

Planned add_copy(const Topology& topology, const rpc::Control& command) {
  const auto node = node_of(topology, command.node);
  if (!node) return node.error();
  const ShardInfo* shard = topology.find_shard(command.shard);
  if (shard == nullptr) return refusal("there is no shard \"" + command.shard + '"');
  ShardInfo next = *shard;
  // Healing must not remove a copy that an operator has asked for.
  if (const StandIn* pair = pair_of(*shard, (*node)->id);
      pair != nullptr && (*node)->id == (pair->is_move ? pair->original : pair->node)) {
    std::erase(next.stand_ins, *pair);
    return with_shard(topology, next);
  }
  if (is_member(*shard, (*node)->id)) return Step{};
  if (is_drained(topology, (*node)->id)) return drained_refusal(command.node);
  if (contains(topology.leaving, (*node)->id)) return refusal("node " + command.node + " is being removed");
  next.replicas.push_back((*node)->id);
  return with_shard(topology, next);
}

/// Whether `node` has a working stand-in that is still needed, so that healing would undo its removal.
bool would_be_rebuilt(const Topology& topology, const ShardInfo& shard, NodeId node) {
  if (held_by_operator(topology) || is_drained(topology, node) || contains(topology.leaving, node))
    return false;
  const StandIn* pair = pair_of(shard, node);
  return pair != nullptr && !pair->is_move && has_current_copy(shard, node) &&
         !has_current_copy(shard, pair->original) && !contains(topology.leaving, pair->original);
}

/// As many copies as the other durable shards have, but at most three.
std::size_t usual_copies(const Topology& topology, const ShardInfo& shard) {
  constexpr std::size_t kRecommended = 3;
  std::size_t most = 0;
  for (const ShardInfo& other : topology.shards) {
    if (other.id != shard.id && other.store == shard.store)
      most = std::max(most, staying_copies(topology, other).size());
  }
  return most == 0 ? kRecommended : std::min(most, kRecommended);
}

/// A copy that has a stand-in is replaced only if the shard would otherwise be short of copies. So the
/// stand-in goes too if the operator has already added a replacement.
ShardEdit without_named_copy(const Topology& topology, ShardInfo shard, NodeId node, std::uint64_t min_copies,
                             const NodeSurvey& nodes) {
  const StandIn* pair = pair_of(shard, node);
  const auto needed =
      std::max<std::uint64_t>({usual_copies(topology, shard), min_copies, topology.min_in_sync});
  if (pair != nullptr && pair->original == node && !pair->is_move && wanted_copies(shard) <= needed) {
    Capacity capacity(topology, nodes);
    replace_copy(capacity, shard, node);
  }
  return without_copy(shard, node);
}

Planned remove_copy(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes) {
  const auto node = node_of(topology, command.node);
  if (!node) return node.error();
  const NodeId id = (*node)->id;
  const ShardInfo* shard = topology.find_shard(command.shard);
  if (shard == nullptr) return refusal("there is no shard \"" + command.shard + '"');
  if (!is_member(*shard, id)) return Step{};
  if (shard->primary == id)
    return refusal(command.node + " is the primary of shard " + shard->name +
                   ": run distrikv failover first");
  if (would_be_rebuilt(topology, *shard, id))
    return refusal(command.node + " stands in for " +
                   topology.find_node(pair_of(*shard, id)->original)->name +
                   ", and healing would add the copy again. First run distrikv node drain " + command.node +
                   ", or pause healing");
  TopologyChange change = layout_of(topology);
  change.shards.push_back(without_named_copy(topology, *shard, id, compat::min_copies(command), nodes));
  const std::size_t others = wanted_copies(change.shards.back().next);
  if (others < compat::min_copies(command)) {
    return refusal("shard " + shard->name + " has " + std::to_string(others) + " other copies, and " +
                   std::to_string(compat::min_copies(command)) + " are required: add one first");
  }
  if (others < topology.min_in_sync) {
    return refusal("shard " + shard->name + " would have " + counted_copies(others) +
                   ", and min_in_sync is " + std::to_string(topology.min_in_sync) +
                   ": add a copy first, or lower it with distrikv min-in-sync");
  }
  // Removing a copy that is out of sync stops no writes.
  const std::uint64_t required = std::max<std::uint64_t>(
      compat::min_copies(command), contains(shard->in_sync, id) ? topology.min_in_sync : 1);
  const std::size_t left = copies_in_sync(change.shards.back().next);
  if (left >= required) return checked(topology, std::move(change));
  return Step{std::nullopt, "shard " + shard->name + " would have " + std::to_string(left) +
                                " copies in sync without " + command.node + ", and " +
                                std::to_string(required) + " are required"};
}

/// Nodes that are to be keepers, and keepers that are not: as the names say.
struct SeatChanges {
  std::vector<NodeId> come;
  std::vector<NodeId> go;
};

Result<SeatChanges> seat_changes(const Topology& topology, const std::vector<std::string>& names,
                                 const KeeperFolders& folders) {
  SeatChanges changes;
  // Dead keepers are replaced first, while the live ones still vote.
  for (const Keeper& keeper : topology.keepers)
    changes.go.insert(can_vote(keeper, folders) ? changes.go.end() : changes.go.begin(), keeper.node);
  for (const std::string& name : names) {
    const auto node = node_of(topology, name);
    if (!node) return node.error();
    if (std::count(names.begin(), names.end(), name) > 1)
      return refusal("node \"" + name + "\" is named twice");
    if (std::erase(changes.go, (*node)->id) == 0) changes.come.push_back((*node)->id);
  }
  return changes;
}

/// More seats at once, since there are 1, 3 or 5; but one after the other is given to another node, so that a
/// majority always knows what was chosen last.
Planned give_keepers(const Topology& topology, const rpc::Control& command, const KeeperFolders& folders) {
  if (!is_keeper_count(command.names.size())) return refusal("a cluster must have 1, 3 or 5 keepers");
  if (command.names.size() < topology.keepers.size()) {
    return refusal("the cluster has " + std::to_string(topology.keepers.size()) +
                   " keepers, and that number cannot be reduced");
  }
  auto seats = seat_changes(topology, command.names, folders);
  if (!seats) return seats.error();
  if (seats->come.empty()) return Step{};
  for (const NodeId node : seats->come) {
    const std::string& name = topology.find_node(node)->name;
    if (contains(topology.leaving, node)) return refusal("node " + name + " is being removed");
    if (!folders.contains(node)) return refusal("node " + name + " does not answer");
  }
  TopologyChange change = layout_of(topology);
  const std::size_t more = command.names.size() - topology.keepers.size();
  for (std::size_t i = 0; i < std::max<std::size_t>(more, 1); ++i) {
    const NodeId to = seats->come[i];
    change.layout->seats.push_back(
        {more > 0 ? std::nullopt : std::optional(seats->go.front()), to, folders.at(to)});
  }
  return checked(topology, std::move(change));
}

bool is_named_in(const rpc::Control& command, const NodeInfo& node) {
  return std::find(command.names.begin(), command.names.end(), node.name) != command.names.end();
}

/// Whether the edit takes the node's seat, changes its addresses or starts its removal.
bool displaces(const Topology& topology, const LayoutEdit& edit, const NodeInfo& node) {
  return std::any_of(edit.seats.begin(), edit.seats.end(),
                     [&](const SeatEdit& seat) { return seat.from == node.id; }) ||
         std::none_of(edit.nodes.begin(), edit.nodes.end(),
                      [&](const NodeInfo& next) { return has_addresses_of(next, node); }) ||
         (contains(edit.leaving, node.id) && !contains(topology.leaving, node.id));
}

/// Always 0 for a command that has a single step.
std::size_t steps_done(const Topology& topology, const rpc::Control& command) {
  if (command.action == rpc::ControlAction::remove_node) {
    const NodeInfo* node = topology.find_node(command.node);
    if (node == nullptr) return 2;
    return contains(topology.leaving, node->id) ? 1 : 0;
  }
  if (command.action == rpc::ControlAction::give_keepers) {
    return static_cast<std::size_t>(std::count_if(
        topology.keepers.begin(), topology.keepers.end(),
        [&](const Keeper& keeper) { return is_named_in(command, *topology.find_node(keeper.node)); }));
  }
  if (rpc::concerns_healing(command.action)) return healing_steps_done(topology, command);
  return slots_steps_done(topology, command);
}

}  // namespace

Result<void> check_quorum(const Topology& topology, const TopologyChange& change,
                          const KeeperFolders& folders) {
  if (topology.keepers.size() == 1 || !change.layout) return {};
  std::string displaced;
  std::string silent;
  std::size_t voters = 0;
  for (const Keeper& keeper : topology.keepers) {
    const NodeInfo& node = *topology.find_node(keeper.node);
    if (displaces(topology, *change.layout, node)) {
      displaced = node.name;
    } else if (can_vote(keeper, folders)) {
      ++voters;
    } else {
      join_to(silent, ", ", node.name);
    }
  }
  if (displaced.empty() || voters > topology.keepers.size() / 2) return {};
  return refusal("the keepers would have no majority without " + displaced +
                 ". First start or replace the keepers that do not answer: " + silent);
}

Result<void> CommandProgress::observe(const Topology& topology, const rpc::Control& command) {
  if (topology.version > version_) {
    version_ = topology.version;
    const std::size_t steps = steps_done(topology, command);
    overtaken_ = overtaken_ || steps < steps_;
    steps_ = steps;
  }
  if (!overtaken_) return {};
  if (command.action == rpc::ControlAction::rebalance_copies)
    return refusal(
        "a move was cancelled: its new node has failed or is full, or another command has changed the "
        "copies. Check the status before you repeat this one");
  return refusal(
      "another command has stopped or reversed this one before it finished. Check the status before you "
      "repeat it");
}

std::string describe(const Topology& topology, const TopologyChange& change, std::uint32_t weight) {
  if (change.placement) return describe(topology, *change.placement, weight);
  if (std::string healing = describe_healing_step(topology, change); !healing.empty()) return healing;
  if (!change.layout) return "every shard begins a new epoch";
  if (change.layout->users) return "the users are updated";
  if (change.layout->quotas) return "the quotas are updated";
  if (const auto is_on = change.layout->compression)
    return *is_on ? "compression is turned on" : "compression is turned off";
  if (change.layout->min_in_sync == kDefaultMinInSync) return "min_in_sync returns to its default";
  if (change.layout->min_in_sync) return "min_in_sync becomes " + std::to_string(*change.layout->min_in_sync);
  std::string text;
  const auto say = [&](const std::string& what) { join_to(text, "; ", what); };
  const auto name_of = [&](NodeId id) {
    const NodeInfo* node = topology.find_node(id);
    return node != nullptr ? node->name : std::to_string(id.value);
  };
  const LayoutEdit& layout = *change.layout;
  for (const NodeId node : layout.leaving) {
    if (!contains(topology.leaving, node)) say("node " + name_of(node) + " is marked for removal");
  }
  for (const NodeInfo& node : layout.nodes) {
    const NodeInfo* before = topology.find_node(node.id);
    if (before == nullptr) say("node " + node.name + " is added, at " + node.rpc);
    if (before != nullptr && !has_addresses_of(*before, node))
      say("node " + node.name + " moves to " + node.rpc);
    if (node.zone != (before != nullptr ? before->zone : ""))
      say("node " + node.name + (node.zone.empty() ? " has no zone" : " is in zone " + node.zone));
  }
  if (layout.nodes.size() < topology.nodes.size()) say("the node is removed");
  for (const ShardEdit& edit : change.shards) {
    const ShardInfo& before = *topology.find_shard(edit.next.id);
    for (const NodeId node : edit.next.replicas) {
      if (!is_member(before, node)) say("shard " + before.name + " gets a copy on " + name_of(node));
    }
    for (const StandIn& pair : before.stand_ins) {
      if (pair_of(edit.next, pair.node) == nullptr && is_member(edit.next, pair.node) &&
          !contains(layout.leaving, pair.node))
        say("shard " + before.name + " keeps its copy on " + name_of(pair.node));
    }
    for (const NodeId node : before.replicas) {
      if (!is_member(edit.next, node)) say("shard " + before.name + " drops its copy on " + name_of(node));
    }
  }
  for (const SeatEdit& seat : layout.seats)
    say(name_of(seat.to) + " becomes a keeper" + (seat.from ? " in place of " + name_of(*seat.from) : ""));
  return text.empty() ? "the node's removal is cancelled" : text;
}

Planned next_step(const Topology& topology, const rpc::Control& command, const KeeperFolders& folders,
                  const NodeSurvey& facts) {
  NodeSurvey nodes;
  for (const auto& [node, folder] : folders) {
    if (facts.contains(node)) nodes[node] = facts.at(node);
    nodes[node].keeper_folder = folder;
  }
  if (rpc::concerns_healing(command.action)) return next_healing_step(topology, command, nodes);
  switch (command.action) {
    case rpc::ControlAction::raise_epochs:
      return next_raise_step(topology, compat::min_version(command));
    case rpc::ControlAction::add_node:
      return add_node(topology, command);
    case rpc::ControlAction::move_node:
      return move_node(topology, command);
    case rpc::ControlAction::remove_node:
      return remove_node(topology, command, nodes);
    case rpc::ControlAction::add_copy:
      return add_copy(topology, command);
    case rpc::ControlAction::remove_copy:
      return remove_copy(topology, command, nodes);
    case rpc::ControlAction::give_keepers:
      return give_keepers(topology, command, folders);
    case rpc::ControlAction::set_zone:
      return set_zone(topology, command);
    case rpc::ControlAction::set_min_in_sync:
      return set_min_in_sync(topology, command);
    case rpc::ControlAction::compression_on:
    case rpc::ControlAction::compression_off:
      return set_compression(topology, command.action == rpc::ControlAction::compression_on);
    case rpc::ControlAction::set_quota:
    case rpc::ControlAction::remove_quota:
      return next_quota_step(topology, command);
    default:
      return next_slots_step(topology, command, nodes);
  }
}

}  // namespace dkv
