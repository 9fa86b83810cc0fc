// Compares the copies of a shard for an operator who must promote one. Their histories may have diverged, so
// the longest log need not be the latest. Does no I/O.
#pragma once

#include <string>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// Whether both copies report the epoch of their last event, and those differ. Copies report it only while
/// the register trusts no folder, and releases before 0.3.0 never do.
bool end_in_different_epochs(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other);

/// Whether the shard's copies differ because machines were rolled back. Their epochs then say nothing about
/// which is newer, since each restart skips some at random.
bool is_rollback(const ClusterView& view, const ShardInfo& shard);

/// Whether `one` has the better copy to promote, so that all shards continue with the same history. Usually
/// the later epoch wins, as it does where a shard needs no operator. After a rollback, the node wins that an
/// operator has chosen for another shard, or else the one with the most events in all such shards.
/// If a copy is not open yet, the one wins that the topology has in sync.
bool is_ahead(const ClusterView& view, const ShardInfo& shard, NodeId one, NodeId other);

/// "a and b end at event 90 of epoch 5; c ends at event 7 of epoch 1000006". Empty unless two copies
/// end_in_different_epochs(), or it is_rollback().
std::string describe_histories(const ClusterView& view, const ShardInfo& shard);

}  // namespace dkv
