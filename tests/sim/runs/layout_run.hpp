// A life in which operators change the cluster's layout while it serves: nodes come and are removed, copies
// are added and given up, and keepers' seats go to others, beside all that happens in failover_run.
// Commands also come in pairs, contradict each other, and meet wiped folders and keepers that stay dead.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

FailoverResult run_layout(const FailoverOptions& options);

}  // namespace dkv::sim
