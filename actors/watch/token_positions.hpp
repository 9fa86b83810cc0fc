// The positions in a resume token that are not events: boundaries and pending gaps.
#pragma once

#include <cstdint>

#include "topology/topology.hpp"

namespace dkv {

/// Where a watch starts in a shard that has none of its slots in this topology. The shard need not be asked:
/// it gets slots only with a new epoch (M5), and none of the watch's keys changes there before.
inline Position boundary_after(const Topology& topology) { return {Epoch{topology.version + 1}, Seq{}}; }
/// Whether it is the start of an epoch, and not an event.
inline bool is_boundary(Position position) { return position.epoch != Epoch{} && position.seq == Seq{}; }

/// Epoch 0 has no events. Its first two positions are the zero position and peer::kBeginning.
inline constexpr std::uint64_t kFirstPendingGap = 2;

/// The position of a watch that must skip to the shard's newest event, and report a gap. No log has it, so a
/// node of an older release reports that gap too. The watch may skip the shard's migrations up to
/// `skippable`.
inline Position pending_gap(Epoch skippable) { return {Epoch{}, Seq{kFirstPendingGap + skippable.value}}; }
inline bool is_pending_gap(Position position) {
  return position.epoch == Epoch{} && position.seq.value >= kFirstPendingGap;
}
/// The argument of pending_gap(). Requires is_pending_gap().
inline Epoch skippable_of(Position position) { return Epoch{position.seq.value - kFirstPendingGap}; }

}  // namespace dkv
