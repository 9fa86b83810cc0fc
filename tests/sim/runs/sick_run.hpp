// Random runs with sick machines.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

/// Safety: any number of nodes are sick, beside crashes and partitions. Every write must be on two disks.
FailoverResult run_sick(const FailoverOptions& options);
/// Progress: one of three nodes gets sick, and is destroyed later. The others must serve, and lose nothing.
FailoverResult run_one_sick(const FailoverOptions& options);
/// Two faults at once among three nodes. The shards must serve whenever two nodes can.
FailoverResult run_two_sick(const FailoverOptions& options);

}  // namespace dkv::sim
