// Orders the histories of a register. Only an operator's rebuild starts a new one. The folders of an earlier
// history may return, with any ballots and versions. They yield to the later one (N4).
#pragma once

#include <algorithm>
#include <cstdint>

#include "topology/lineage.hpp"

namespace dkv {

/// The name of a history that replaces `earlier`. It counts the rebuilds in its upper half. The random lower
/// half orders two rebuilds that did not know of each other.
inline std::uint64_t history_after(std::uint64_t earlier, std::uint64_t random) {
  return ((earlier >> 32) + 1) << 32 | random >> 32;
}

/// Whether `one` belongs to a history that has replaced that of `other`. Histories have no names before
/// format 9. There a rebuild shows in the versions that it skips, and in the keepers' new folders.
inline bool is_later_history(const Topology& one, const Topology& other) {
  if (one.history != 0 || other.history != 0) return one.history > other.history;
  if (one.version < other.version + kRestartStep / 2) return false;
  const auto has_new_folder = [&](const Keeper& keeper) {
    const auto before = std::ranges::find(other.keepers, keeper.node, &Keeper::node);
    return before != other.keepers.end() && before->incarnation != 0 &&
           before->incarnation != keeper.incarnation;
  };
  return 2 * std::ranges::count_if(one.keepers, has_new_folder) >= std::ssize(one.keepers);
}

}  // namespace dkv
