// Warns of disks that are almost full, before they refuse writes.
#pragma once

#include <cstdint>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// The alert DistrikvDiskAlmostFull has the same limit.
inline constexpr std::uint64_t kLowDiskPercent = 10;

/// False for a disk of unknown size.
bool is_almost_full(const NodeHealth& health);

/// Leaves out the nodes that already refuse writes.
void add_disk_warnings(const ClusterView& view, Diagnosis& diagnosis);

/// Makes a node's problem the cause of its warning, if shards have left its full disk. Call it last.
void link_disk_warnings(Diagnosis& diagnosis);

}  // namespace dkv
