// The check for min_in_sync: at the moment a client is told that a write succeeded, enough disks have it.
#pragma once

#include <cstddef>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

/// From now on, a write that is acknowledged with fewer copies is a violation. The run must wipe no folder.
void expect_writes_on(FailoverCluster& cluster, std::size_t copies);

}  // namespace dkv::sim
