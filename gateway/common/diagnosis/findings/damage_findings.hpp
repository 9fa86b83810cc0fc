// What `status` says about damaged copies, failing disks and scrubs. Does no I/O.
#pragma once

#include <cstdint>
#include <string>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Whether a copy of the shard is damaged, and no reachable copy is both sound and in sync. The cluster
/// cannot repair such a shard by itself.
bool lacks_repair_source(const ClusterView& view, const ShardInfo& shard);

/// Each damaged copy and failing disk, with what happens next or what to do.
void add_damage_findings(const ClusterView& view, Diagnosis& diagnosis);

/// The copies whose scrub is long overdue. `now_ms` is a Unix time.
void add_scrub_warnings(const ClusterView& view, std::uint64_t now_ms, Diagnosis& diagnosis);

/// "45 s", "12 min", "5 h" or "3 d".
std::string format_age(std::uint64_t ms);

}  // namespace dkv
