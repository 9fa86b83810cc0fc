// A life in which data folders are lost, whole or in part, and replaced by older copies of themselves, beside
// all that happens in failover_run; in clusters of every shape, run as a supervisor runs them. Some whole
// copy of what was acknowledged is always left, be it on a node that is down. What an older copy has
// forgotten others know, who are there when it comes back.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

FailoverResult run_folders(FailoverOptions options);

}  // namespace dkv::sim
