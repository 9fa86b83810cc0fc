// Sums a node's request counters for its status.
#pragma once

#include <cstdint>

#include "actors/runtime/measures.hpp"
#include "messages/status.hpp"

namespace dkv {

/// Covers operations and scans on both APIs. A redirected operation counts only on the node that executes it.
/// Errors are failures of the cluster, not those of the caller, such as a missing key or a failed condition.
NodeUsage node_usage_of(const Measures& measures, Duration uptime);

/// The resident bytes of this process, without mapped files. 0 if /proc is missing.
std::uint64_t memory_in_use();

}  // namespace dkv
