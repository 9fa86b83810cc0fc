// The steps with which `rebalance --stop` and `heal off` take back the copies that are still filling. Each
// step removes one copy, and the step is empty once none is left.
#pragma once

#include "topology/plan/plan_step.hpp"

namespace dkv {

/// Ends a move of `rebalance --copies` in favor of the original. A move goes on if the shard already depends
/// on the new copy.
Planned cancel_copy_move(const Topology& topology);

/// Removes a stand-in that has never been in sync.
Planned cancel_stand_in_fill(const Topology& topology);

}  // namespace dkv
