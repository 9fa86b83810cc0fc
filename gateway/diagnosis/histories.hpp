// Compares the copies of a shard for an operator who must promote one. Their histories may have diverged, so
// the longest log need not be the latest. Does no I/O.
#pragma once

#include <string>

#include "gateway/diagnosis/cluster_view.hpp"

namespace dkv {

/// Whether both copies report the epoch of their last event, and those differ. Copies report it only while
/// the register trusts no folder, and releases before 0.3.0 never do.
bool end_in_different_epochs(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other);

/// Whether `one` is the better copy to promote. The later epoch wins, as it does where a shard needs no
/// operator, so that all shards continue with the same history.
bool is_ahead(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other);

/// "a and b end at event 90 of epoch 5; c ends at event 7 of epoch 1000006". Empty unless two copies
/// end_in_different_epochs().
std::string describe_histories(const ClusterView& view, const ShardInfo& shard);

}  // namespace dkv
