#include "topology/change.hpp"

#include <algorithm>

#include "topology/check.hpp"
#include "topology/last_moves.hpp"
#include "topology/lineage.hpp"
#include "topology/raise.hpp"
#include "topology/removed_nodes.hpp"
#include "topology/stand_ins.hpp"
#include "topology/unnamed_epochs.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

Error impossible(const std::string& why) { return Error{Errc::bad_request, "topology change: " + why}; }

ShardInfo* find_shard(Topology& topology, ShardId id) {
  return const_cast<ShardInfo*>(std::as_const(topology).find_shard(id));
}

/// A primary that was forced on the shard stays.
NodeId home_after(const ShardInfo& before, const ShardEdit& edit) {
  if (edit.cuts_history && edit.next.primary != before.primary) return {};
  const NodeId home = edit.next.home == NodeId{} ? before.primary : edit.next.home;
  return contains(edit.next.replicas, home) ? home : NodeId{};
}

/// A copy is new until the register first names its folder.
std::vector<NodeId> new_copies_after(const ShardInfo& before, const ShardInfo& after) {
  std::vector<NodeId> nodes = members_of(after);
  std::erase_if(nodes, [&](NodeId node) {
    return folder_of(after, node) != nullptr || (is_member(before, node) && !contains(before.new_copies, node));
  });
  return nodes;
}

Result<void> make_edit(Topology& next, const ShardEdit& edit, std::uint64_t change) {
  ShardInfo* shard = find_shard(next, edit.next.id);
  if (shard == nullptr) return impossible("there is no such shard");
  if (edit.next.name != shard->name || edit.next.store != shard->store)
    return impossible("a shard's name and store cannot change");
  const ShardInfo before = std::exchange(*shard, edit.next);
  const bool begins_epoch = edit.begins_epoch || edit.next.primary != before.primary;
  shard->epoch = begins_epoch ? Epoch{next.version} : before.epoch;
  shard->cut = begins_epoch && edit.cuts_history ? shard->epoch : before.cut;
  shard->change = change;
  shard->weight = before.weight;
  shard->since = before.since;
  shard->gained = before.gained;
  shard->gained_from = before.gained_from;
  shard->gained_upto = before.gained_upto;
  shard->home = home_after(before, edit);
  shard->new_copies = new_copies_after(before, *shard);
  std::erase_if(shard->stand_ins, [&](const StandIn& pair) {
    return !is_member(*shard, pair.node) || !is_member(*shard, pair.original);
  });
  shard->writes_alone = shard->in_sync.empty() && wanted_copies(*shard) >= 3 &&
                        (shard->writes_alone || wanted_copies(before) < 3);
  return {};
}

Result<void> make_edit(Topology& next, const LayoutEdit& edit, std::uint64_t change) {
  record_removed_nodes(next, edit.nodes);
  next.nodes = edit.nodes;
  next.leaving = edit.leaving;
  if (edit.users) next.users = *edit.users;
  if (edit.quotas) next.quotas = *edit.quotas;
  if (edit.healing) next.healing = *edit.healing;
  if (edit.compression) next.compression = *edit.compression;
  if (edit.drained) next.drained = *edit.drained;
  std::erase_if(next.drained, [&](NodeId node) { return next.find_node(node) == nullptr; });
  if (edit.min_in_sync) {
    next.min_in_sync = std::max(*edit.min_in_sync, 1U);
    next.allows_one_copy = *edit.min_in_sync == 1;
  }
  for (const SeatEdit& seat : edit.seats) {
    const Keeper keeper{seat.to, seat.incarnation, next.version};
    if (!seat.from) {
      next.keepers.push_back(keeper);
      continue;
    }
    const auto at = std::ranges::find(next.keepers, *seat.from, &Keeper::node);
    if (at == next.keepers.end()) return impossible("the node to replace is not a keeper");
    *at = keeper;
  }
  next.layout = change;
  return {};
}

Result<void> make_edit(Topology& next, const PlacementEdit& edit, std::uint64_t change) {
  if (next.last_shard == ShardId{}) next.last_shard = next.shards.back().id;
  for (const ShardInfo& shard : edit.added) {
    if (shard.id <= next.last_shard) return impossible("an added shard has an id that was used before");
    next.last_shard = shard.id;
    next.shards.push_back(shard);
    next.shards.back().change = change;
    next.shards.back().since = next.version;
    next.shards.back().new_copies = members_of(shard);
  }
  for (const ShardId id : edit.removed)
    std::erase_if(next.shards, [&](const ShardInfo& shard) { return shard.id == id; });
  for (const auto& [id, weight] : edit.weights) {
    ShardInfo* shard = find_shard(next, id);
    if (shard == nullptr) return impossible("a weight is set for an unknown shard");
    shard->weight = weight;
  }
  next.goal = edit.goal;
  next.move_rate = edit.move_rate;
  next.placement = change;
  return {};
}

Result<void> make_edit(Topology& next, const OwnerEdit& edit) {
  ShardInfo* to = find_shard(next, edit.to);
  if (to == nullptr) return impossible("slots are assigned to an unknown shard");
  // The source may be removed, while a node that is down still has a copy of it.
  if (const ShardInfo* from = next.find_shard(edit.from)) to->cut = std::max(to->cut, from->cut);
  to->gained = Epoch{next.version};
  to->gained_from = edit.from;
  to->gained_upto = edit.last;
  record_move(next, edit.from, edit.last, edit.epochs);
  record_move(next, edit.to, edit.arrived);
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (next.slots[slot] == edit.from && next.goal[slot] == edit.to) next.slots[slot] = edit.to;
  }
  return {};
}

}  // namespace

Fit fit_of(const Topology& topology, const TopologyChange& change) {
  if (change.layout && topology.layout == change.id) return Fit::made;
  if (change.placement && topology.placement == change.id) return Fit::made;
  bool fits = !change.layout || topology.layout == change.layout->expected;
  fits = fits && (!change.placement || topology.placement == change.placement->expected);
  fits = fits && (!change.owners || topology.placement == change.owners->placement);
  for (const ShardEdit& edit : change.shards) {
    const ShardInfo* shard = topology.find_shard(edit.next.id);
    if (shard != nullptr && shard->change == change.id) return Fit::made;
    fits = fits && shard != nullptr && shard->change == edit.expected;
  }
  return fits ? Fit::fits : Fit::overtaken;
}

Topology in_newest_format(Topology topology) {
  if (!topology.format_8) {
    topology.is_rebuilt = has_register_restarted(topology) && !is_raised(topology.version);
    for (ShardInfo& shard : topology.shards) shard.cut = unnamed::first_recorded_cut(shard);
  }
  topology.transactions = topology.resilience = topology.format_8 = topology.format_9 = true;
  return topology;
}

Topology successor_of(const Topology& from, std::uint64_t id) {
  Topology next = in_newest_format(from);
  ++next.version;
  next.change = id;
  return next;
}

Result<void> make_change(Topology& next, const TopologyChange& change) {
  if (change.id == 0 || (change.shards.empty() && !change.layout && !change.placement))
    return impossible("it has no id, or changes nothing");
  Topology made = next;
  made.version = std::max(made.version, change.least_version);
  for (const ShardEdit& edit : change.shards) {
    if (auto done = make_edit(made, edit, change.id); !done) return done;
  }
  if (change.layout) {
    if (auto done = make_edit(made, *change.layout, change.id); !done) return done;
  }
  if (change.placement) {
    if (auto done = make_edit(made, *change.placement, change.id); !done) return done;
  }
  if (change.owners) {
    if (auto done = make_edit(made, *change.owners); !done) return done;
  }
  if (auto valid = check(made); !valid) return valid;
  next = std::move(made);
  return {};
}

}  // namespace dkv
