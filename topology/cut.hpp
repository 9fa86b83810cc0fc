// A cut is a change after which a shard may lack acknowledged writes: a forced promotion, a contest, a
// salvage or a rebuilt register. A copy from before it may be the only one that has them.
#pragma once

#include <algorithm>

#include "topology/era.hpp"
#include "topology/lineage.hpp"
#include "topology/raise.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Whether `own` may be of a rebuilt register, and `primary` of the one that it replaced. That one wins on
/// its return only if its epochs were raised meanwhile, and it still names this folder.
inline bool may_be_overruled(Epoch own, Epoch primary) {
  return own.value >= kRestartStep && is_raised(primary.value) && primary.value > own.value + kEpochsPerEra;
}

/// Before format 8, any new era counts as a cut.
inline bool was_cut_since(const Topology& topology, const ShardInfo& shard, Epoch head) {
  return topology.format_8 ? head < shard.cut : head < shard.epoch && !is_same_era(head, shard.epoch);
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
         (!topology.format_9 && may_be_overruled(head, current->epoch));
}

}  // namespace dkv
