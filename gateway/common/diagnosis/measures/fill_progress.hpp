// How far a replica has come that is catching up, for `status`, `heal` and the commands that wait for a copy.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

struct FillProgress {
  bool is_snapshot = false;  // it counts records. Otherwise it counts the events of the primary's log
  std::uint64_t done = 0;
  std::uint64_t total = 0;            // an estimate; 0: unknown
  std::uint64_t left_ms = 0;          // 0: unknown
  std::optional<std::uint64_t> rate;  // see fill_rate()
};

/// Empty unless the replica on `node` answers and is catching up. A snapshot's total needs
/// StatusDetail::usage.
std::optional<FillProgress> fill_progress(const ClusterView& view, const ShardInfo& shard, NodeId node);

/// "1200 of about 5000 records, about 2 min left, limited to 1 MiB/s", or "1200 of about 5000 events,
/// paused".
std::string describe(const FillProgress& fill);

}  // namespace dkv
