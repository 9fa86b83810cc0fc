// Removes or replaces one copy of a shard, and decides what becomes of its stand-in.
#pragma once

#include "topology/change.hpp"
#include "topology/plan/choose_place.hpp"

namespace dkv {

/// Removes the replica on `node`, if there is one. Its stand-in goes with it, unless that is the primary or
/// another copy is out of sync. Then it stands in for another copy, and healing removes it later.
ShardEdit without_copy(const ShardInfo& shard, NodeId node);

/// What a command asks for in place of the copy on `node`. It refers to `shard`.
NewCopy replacement_of(const Capacity& capacity, const ShardInfo& shard, NodeId node);

/// Gives `shard` a lasting copy in place of the one on `node`, which stays for now. H9: that is its stand-in,
/// unless there is a better place. False if it has no stand-in and there is no place.
bool replace_copy(Capacity& capacity, ShardInfo& shard, NodeId node);

}  // namespace dkv
