#include "topology/plan/copy_edits.hpp"

#include <algorithm>

#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

void erase_replica(ShardInfo& shard, NodeId node) {
  std::erase(shard.replicas, node);
  std::erase(shard.in_sync, node);
  std::erase_if(shard.folders, [&](const MemberFolder& folder) { return folder.node == node; });
}

/// The original of `pair` has been removed.
void release_stand_in(ShardInfo& shard, const StandIn& pair) {
  std::vector<NodeId> unpaired = members_of(shard);
  std::erase_if(unpaired, [&](NodeId node) { return pair_of(shard, node) != nullptr; });
  std::erase(shard.stand_ins, pair);
  const auto lacking =
      std::ranges::find_if(unpaired, [&](NodeId node) { return !has_current_copy(shard, node); });
  if (lacking != unpaired.end() && has_current_copy(shard, pair.node)) {
    shard.stand_ins.push_back({pair.node, *lacking});
  } else if (pair.node != shard.primary) {
    return erase_replica(shard, pair.node);
  } else if (!unpaired.empty()) {
    shard.stand_ins.push_back({pair.node, unpaired.back()});
  } else {
    return;
  }
  if (pair.node == shard.primary && shard.home == pair.original) shard.home = shard.stand_ins.back().original;
}

}  // namespace

ShardEdit without_copy(const ShardInfo& shard, NodeId node) {
  ShardEdit edit{shard.change, shard, false};
  erase_replica(edit.next, node);
  for (const StandIn& pair : shard.stand_ins) {
    if (pair.original == node && !pair.is_move) {
      release_stand_in(edit.next, pair);
    } else if (pair.original == node || pair.node == node) {
      std::erase(edit.next.stand_ins, pair);
    }
  }
  return edit;
}

NewCopy replacement_of(const Capacity& capacity, const ShardInfo& shard, NodeId node) {
  std::vector<NodeId> group = staying_copies(capacity.topology(), shard);
  std::erase(group, node);
  return {&shard, std::move(group), capacity.bytes_of(shard.id), NodeObstacle::sick};
}

bool replace_copy(Capacity& capacity, ShardInfo& shard, NodeId node) {
  const NewCopy copy = replacement_of(capacity, shard, node);
  const auto best = choose_place(capacity, copy);
  if (const std::vector<NodeId> stand_ins = stand_ins_of(shard, node); !stand_ins.empty()) {
    const NodeId newest = stand_ins.back();
    if (!best || !is_better_place(*best, judge_place(capacity, copy, newest))) {
      std::erase_if(shard.stand_ins, [&](const StandIn& pair) { return pair.node == newest; });
      return true;
    }
    capacity.discount_copy(newest, shard.store);
  }
  if (!best) return false;
  shard.replicas.push_back(best->node);
  capacity.add_copy(best->node, shard.store, copy.bytes);
  return true;
}

}  // namespace dkv
