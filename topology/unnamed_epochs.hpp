// The guesses for older topology formats. Epochs have no names before format 9, and no cut is recorded before
// format 8. What remains is that a forced promotion, a contest or a rebuilt register starts a new era, and
// makes the register forget the other copies' folders (R29).
//
// Truth::unknown means that ordinary events would look the same. Data is then kept as a precaution.
#pragma once

#include <optional>

#include "messages/admin/epoch_comparison.hpp"
#include "topology/era.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/raise.hpp"

namespace dkv::unnamed {

/// Whether `own` is of a rebuilt register, and `primary` of the one that it replaced. That one wins on its
/// return only if its epochs were raised meanwhile, and it still names this folder.
inline Truth is_overruled(Epoch own, Epoch primary) {
  if (own.value < kRestartStep || !is_raised(primary.value) || primary.value <= own.value + kEpochsPerEra)
    return Truth::no;
  return is_raised(own.value) ? Truth::unknown : Truth::yes;  // two imports raise them twice
}

/// The latest epoch that may have begun with a cut. This misses a salvage.
inline Epoch last_cut(const ShardInfo& shard) {
  return Epoch{shard.epoch.value / kEpochsPerEra * kEpochsPerEra};
}

/// What format 8 starts with. A member whose folder the register lacks may have missed a salvage too.
inline Epoch first_recorded_cut(const ShardInfo& shard) {
  return shard.folders.size() > shard.replicas.size() ? last_cut(shard) : shard.epoch;
}

/// Whether there was a cut after `head`, for the copy that has just won the shard's epoch.
inline Truth was_leader_cut(const ShardInfo& shard, Epoch head) {
  if (head >= last_cut(shard)) return Truth::no;
  // A second folder is registered only after an epoch has begun, and this copy was in sync with it.
  if (shard.folders.size() > 1) return is_overruled(head, shard.epoch);
  const bool is_rebuilt = !is_raised(shard.epoch.value) && shard.epoch.value >= head.value + kRestartStep;
  return shard.replicas.empty() && !is_rebuilt ? Truth::unknown : Truth::yes;
}

/// Whether a cut may have made the register forget the folder of `node`, or all others.
inline bool has_forgotten_folders(const ShardInfo& shard, NodeId node) {
  return folder_of(shard, node) == nullptr || (shard.primary == node && shard.folders.size() == 1);
}

/// Whether a tail from `after` to `head` has begun an era, which a register that has returned knows nothing
/// of.
inline Truth has_begun_era(Epoch after, Epoch head) {
  if (is_same_era(after, head)) return Truth::no;
  return is_raised(head.value) && !is_raised(after.value) ? Truth::unknown : Truth::yes;
}

/// Whether the primary of `epoch` lacks acknowledged writes of a replica whose log ends in `head`. Nothing
/// until `shard` has that epoch.
inline std::optional<Truth> was_replica_cut(const ShardInfo& shard, Epoch head, Epoch epoch,
                                            bool is_registered) {
  // Releases before 0.3.0 started no era with a forced promotion. Only first_recorded_cut() hints at one.
  if (is_same_era(head, epoch))
    return head >= shard.cut || head == epoch || is_registered ? Truth::no : Truth::unknown;
  if (shard.epoch < epoch) return std::nullopt;
  return is_registered ? Truth::no : Truth::yes;
}

}  // namespace dkv::unnamed
