// Warns of disks that are almost full, before they refuse writes.
#pragma once

#include <cstdint>

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv {

/// The alert DistrikvDiskAlmostFull has the same limit.
inline constexpr std::uint64_t kLowDiskPercent = 10;

/// False for a disk of unknown size.
bool is_almost_full(const NodeHealth& health);

/// Leaves out the nodes that already refuse writes.
void add_disk_warnings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
