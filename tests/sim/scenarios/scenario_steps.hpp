// What scripted lives have in common: their nodes, and steps that lead somewhere.
#pragma once

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

inline constexpr ShardId kShard{1};
inline constexpr NodeId kA{1};  // the file's primary
inline constexpr NodeId kB{2};
inline constexpr NodeId kC{3};  // where there are so many

bool in_sync(FailoverCluster& cluster, NodeId node);
/// A leads, and every other member is in sync and level with it.
void settle(FailoverCluster& cluster);
void wait_for_leader(FailoverCluster& cluster, NodeId node, Duration most = 6s);
/// Gives `command` to the node's steward, and lets `time` pass.
void run_command(FailoverCluster& cluster, NodeId node, rpc::Control command, Duration time = 2s);
/// A and B are asked for the same, whoever leads.
void ask_both(FailoverCluster& cluster, Duration time);
/// Stops all nodes, and leaves them the data of a release with this topology format.
void stop_for_upgrade(FailoverCluster& cluster, std::uint64_t format);
/// `distrikv min-in-sync 1`: a primary goes on alone, also in a shard with three copies.
void allow_one_copy(FailoverCluster& cluster);

}  // namespace dkv::sim
