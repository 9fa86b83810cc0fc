// Which slots and records a topology sends from one shard to another.
#pragma once

#include <cstddef>
#include <string_view>

#include "messages/reserved/kinds.hpp"
#include "topology/topology.hpp"

namespace dkv {

inline bool is_slot_moving(const Topology& topology, std::size_t slot, ShardId from, ShardId to) {
  return topology.slots[slot] == from && topology.goal[slot] == to;
}

inline bool is_record_moving(const Topology& topology, std::string_view key, ShardId from, ShardId to) {
  return traits_of_key(key).migrates && is_slot_moving(topology, slot_of_record(key).value, from, to);
}

}  // namespace dkv
