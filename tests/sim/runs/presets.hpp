// Fixed plans for the random run, each with one family of faults.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

/// Nodes crash, freeze, lose their folders and are cut off, disks fill up, and operators hand over.
FailoverResult run_failover(const FailoverOptions& options);
/// The same with min_in_sync 2, and without lost folders.
FailoverResult run_min_in_sync(const FailoverOptions& options);
/// The same on two to four shards. Some clusters have min_in_sync 2.
FailoverResult run_sharded(const FailoverOptions& options);
/// That with transactions.
FailoverResult run_transactions(FailoverOptions options);
FailoverResult run_layout(FailoverOptions options);
FailoverResult run_folders(FailoverOptions options);
FailoverResult run_damage(FailoverOptions options);
/// Safety: any number of nodes are sick, beside crashes and partitions. Every write must be on two disks.
FailoverResult run_sick(const FailoverOptions& options);

// Scenarios that draw their faults.

/// Progress: one of three nodes gets sick, and is destroyed later. The others must serve, and lose nothing.
FailoverResult run_one_sick(const FailoverOptions& options);
/// Two faults at once among three nodes. The shards must serve whenever two nodes can.
FailoverResult run_two_sick(const FailoverOptions& options);

}  // namespace dkv::sim
