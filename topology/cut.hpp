// A cut is a change after which a shard may lack acknowledged writes: a forced promotion, a contest, a
// salvage or a rebuilt register. A copy from before it may be the only one that has them.
#pragma once

#include <algorithm>

#include "topology/topology.hpp"
#include "topology/unnamed_epochs.hpp"

namespace dkv {

inline bool was_cut_since(const Topology& topology, const ShardInfo& shard, Epoch head) {
  return head < (topology.format_8 ? shard.cut : unnamed::last_cut(shard));
}

/// The same for the copy that has just won the shard's epoch.
inline Truth was_leader_cut(const Topology& topology, const ShardInfo& shard, Epoch head) {
  if (!topology.format_8) return unnamed::was_leader_cut(shard, head);
  return was_cut_since(topology, shard, head) ? Truth::yes : Truth::no;
}

/// False if the register cannot prove it.
inline bool was_never_cut(const Topology& topology, const ShardInfo& shard) {
  return topology.format_8 && shard.cut == Epoch{} && !shard.folders.empty();
}

/// Whether a copy of `shard` whose log ends in the epoch `head` may hold writes that the cluster has lost
/// (C6). The shard may have been removed. Before format 8, this does not notice a salvage.
inline bool may_hold_lost_writes(const Topology& topology, ShardId shard, Epoch head) {
  const auto was_cut = [&](const ShardInfo& one) { return was_cut_since(topology, one, head); };
  const ShardInfo* current = topology.find_shard(shard);
  // A shard that the register never had was added in another history.
  if (current == nullptr)
    return (topology.format_9 && shard > topology.last_shard) ||
           std::ranges::any_of(topology.shards, was_cut);
  // From format 9, any restart may skip that many versions (N3), and the list of epochs decides (N7).
  return was_cut(*current) || head > current->epoch ||
         (!topology.format_9 && unnamed::is_overruled(head, current->epoch) != Truth::no);
}

}  // namespace dkv
