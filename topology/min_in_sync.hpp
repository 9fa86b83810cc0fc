// Topology::min_in_sync: how many copies of a shard must be in sync for it to accept writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "topology/check.hpp"
#include "topology/topology.hpp"

namespace dkv {

inline constexpr std::uint32_t kMaxMinInSync = kMaxReplicas + 1;

/// The primary's included.
inline std::size_t copies_in_sync(const ShardInfo& shard) { return shard.in_sync.size() + 1; }

inline bool has_too_few_in_sync(const Topology& topology, const ShardInfo& shard) {
  return copies_in_sync(shard) < topology.min_in_sync;
}

/// "1 copy", "2 copies".
inline std::string counted_copies(std::size_t count) {
  return std::to_string(count) + (count == 1 ? " copy" : " copies");
}

/// "shard delhi has 1 copy in sync, and min_in_sync is 2".
inline std::string describe_shortage(const Topology& topology, const ShardInfo& shard) {
  return "shard " + shard.name + " has " + counted_copies(copies_in_sync(shard)) +
         " in sync, and min_in_sync is " + std::to_string(topology.min_in_sync);
}

}  // namespace dkv
