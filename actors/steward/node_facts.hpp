// Judges a node by its answer to a peer::NodeQuery, for commands and for the healer alike.
#pragma once

#include "actors/member/node_verdicts.hpp"
#include "actors/store/disk_level.hpp"
#include "messages/peer/peer.hpp"
#include "topology/plan/capacity.hpp"

namespace dkv {

/// A disk counts as full a little before it refuses writes.
inline NodeFacts node_facts(NodeId node, const peer::NodeState& state, const NodeVerdicts& verdicts,
                            TimePoint now) {
  const NodeHealth health = state.health.value_or(NodeHealth{});
  const DiskLevel level = DiskLevel::of(health.free_bytes, health.disk_bytes);
  NodeFacts facts{state.keeper, health.free_bytes, health.disk_bytes, level.room < level.reserve,
                  verdicts.fitness(node, health.disk_bytes != 0 ? &health : nullptr, now)};
  facts.low_bytes = level.reserve + DiskLevel::low_room(level.reserve);
  for (const peer::CopySize& copy : state.copies) facts.copy_bytes[copy.shard] = copy.bytes;
  return facts;
}

}  // namespace dkv
