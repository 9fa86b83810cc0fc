// Slots that are on their way from one shard to another, as nodes tell it: `status` and the commands that
// wait for them show this.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

struct Move {
  const ShardInfo* from;
  const ShardInfo* to;
  std::size_t slots = 0;
  const MemberStatus* taker = nullptr;  // of `to`, while it copies just these; else they have not begun
  std::string awaits;                   // what keeps them from moving; empty: nothing
};

/// In the order in which each shard takes them. They point into the view.
std::vector<Move> moves_of(const ClusterView& view);

/// "820 slots from delhi to pune: 1234 records (5 MiB) copied, about 300 remaining"
std::string describe(const Move& move);

/// "paused", "limited to 10 MiB/s"; empty for the default pacing.
std::string describe_rate(std::uint64_t rate_kib);
inline std::string describe_rate(const Topology& topology) { return describe_rate(topology.move_rate); }

}  // namespace dkv
