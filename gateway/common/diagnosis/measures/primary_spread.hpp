// Whether some nodes are primary of more shards than they need to be, and which handovers correct that.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

struct PrimaryMove {
  const ShardInfo* shard;  // points into the view
  NodeId to;
};

/// The handovers after which the nodes' numbers of primaries are as even as the replicas allow. Each goes to
/// a sound, in-sync replica that stays, on a node that is neither sick nor drained.
/// Empty if no handover would improve the spread.
std::vector<PrimaryMove> primary_moves(const ClusterView& view);

/// "s1 from b to a and s3 from b to c". Abbreviates a long list.
std::string describe(const ClusterView& view, const std::vector<PrimaryMove>& moves);

/// Adds a notice, unless the cluster has problems, which come first.
void add_spread_notice(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
