// When a snapshot leaves most of the disks and cores to clients.
#pragma once

#include <cstdint>

#include "topology/min_in_sync.hpp"

namespace dkv {

enum class FillPace : std::uint8_t { never, during_writes, always };

/// A shard that has one current copy or cannot write needs the new one at once. So does a member that has
/// been in sync before, because a rolling restart waits for it. Nobody waits for a stand-in.
inline FillPace fill_pace(const Topology& topology, const ShardInfo& shard, NodeId node) {
  if (!topology.format_8 || shard.in_sync.empty() || has_too_few_in_sync(topology, shard))
    return FillPace::never;
  if (is_stand_in(shard, node)) return FillPace::always;
  return folder_of(shard, node) == nullptr ? FillPace::during_writes : FillPace::never;
}

}  // namespace dkv
