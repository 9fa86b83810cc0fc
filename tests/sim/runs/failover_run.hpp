// One simulated life of a cluster that heals itself: nodes crash, freeze, lose their folders and are cut off,
// disks fill up, bits flip, clocks drift and operators hand over, and shards change their primaries.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

FailoverResult run_failover(const FailoverOptions& options);
/// The same with min_in_sync 2, and without lost folders.
FailoverResult run_min_in_sync(const FailoverOptions& options);
/// The same on two to four shards. Some clusters have min_in_sync 2.
FailoverResult run_sharded(const FailoverOptions& options);
/// That with transactions.
FailoverResult run_transactions(FailoverOptions options);

}  // namespace dkv::sim
