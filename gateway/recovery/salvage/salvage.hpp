// Replaces a damaged replica with one that is built from everything in it that is readable and current.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/recovery/salvage/merge.hpp"
#include "gateway/recovery/salvage/shard_check.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct Salvaged {
  std::string originals;  // the folder with the damaged files
  std::uint64_t records = 0;
  Position position;  // of the new store and log
  std::vector<LostRange> lost_ranges;
  bool has_lost_reserved = false;  // content types, or outcomes of idempotent writes
  std::vector<LostEvents> lost_events;
  std::vector<std::string> unmatched;  // other copies whose stores could fill no gap

  bool has_lost_keys() const { return !lost_ranges.empty() || !lost_events.empty(); }
};

struct SalvageJob {
  const DataFolder& data;     // locked
  const ShardReport& report;  // of the replica
  const ShardInfo* shard;     // in the saved topology; may be null
  NodeId node;
  std::vector<OtherCopy> others;  // fill its gaps
  CheckProgress progress;
  /// The text to keep in the new folder, as kSalvageReport.
  std::function<std::string(const Salvaged&)> describe;
};

inline constexpr const char* kSalvageReport = "salvage.txt";

/// After a crash or an error, the replica is either unchanged or replaced. Errors: disk_full, io_error,
/// corrupt (nothing says which shard the folder is of).
Result<Salvaged> salvage(const SalvageJob& job);

}  // namespace dkv
