// Topology::min_in_sync: how many copies of a shard must be in sync for it to accept writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "topology/check.hpp"
#include "topology/stand_ins.hpp"
#include "topology/topology.hpp"

namespace dkv {

inline constexpr std::uint32_t kMaxMinInSync = kMaxReplicas + 1;
/// In a command or an edit: G1 applies again.
inline constexpr std::uint32_t kDefaultMinInSync = 0;

/// The primary's included.
inline std::size_t copies_in_sync(const ShardInfo& shard) { return shard.in_sync.size() + 1; }

/// It can lose a machine and still have two durable copies.
inline bool has_spare_copy(const ShardInfo& shard) {
  return shard.store != StoreKind::memory && wanted_copies(shard) >= 3;
}

inline bool has_default_min_in_sync(const Topology& topology) {
  return topology.min_in_sync == 1 && !topology.allows_one_copy;
}

/// G1: unless min_in_sync is set, such a shard needs two copies for a write.
inline std::size_t copies_for_write(const Topology& topology, const ShardInfo& shard) {
  const bool needs_two = has_default_min_in_sync(topology) && has_spare_copy(shard) && !shard.writes_alone;
  return needs_two ? 2 : topology.min_in_sync;
}

inline bool has_too_few_in_sync(const Topology& topology, const ShardInfo& shard) {
  return copies_in_sync(shard) < copies_for_write(topology, shard);
}

/// "1 copy", "2 copies".
inline std::string counted_copies(std::size_t count) {
  return std::to_string(count) + (count == 1 ? " copy" : " copies");
}

/// "shard delhi has 1 copy in sync, and min_in_sync is 2".
inline std::string describe_shortage(const Topology& topology, const ShardInfo& shard) {
  return "shard " + shard.name + " has " + counted_copies(copies_in_sync(shard)) +
         (topology.min_in_sync > 1 ? " in sync, and min_in_sync is " : " in sync, and a write needs ") +
         std::to_string(copies_for_write(topology, shard));
}

}  // namespace dkv
