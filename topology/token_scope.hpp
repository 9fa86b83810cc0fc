// The scope of a resume token: the slots for which its boundaries hold.
//
// A watch or scan of hash tags does not read the other shards. Its token has only a boundary for each of
// them, which says nothing about the keys of other tags. The token names its slots in an entry for shard 0,
// which does not exist. Nodes before 0.4.0 ignore that entry.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "topology/topology.hpp"

namespace dkv {

inline constexpr ShardId kTokenScopeShard{0};

/// The position in that entry: `0-(slot + 1)` for one slot, and a hash for several. Zero unless each prefix
/// has a hash tag.
inline Position token_scope(const std::set<std::string>& prefixes) {
  std::set<std::uint64_t> slots;
  for (const std::string& prefix : prefixes) {
    const auto slot = slot_of_prefix(prefix);
    if (!slot) return {};
    slots.insert(slot->value);
  }
  std::uint64_t hash = 0;
  for (const std::uint64_t slot : slots) hash = hash * (kSlotCount + 1) + slot + 1;
  return {Epoch{}, Seq{hash}};
}

}  // namespace dkv
