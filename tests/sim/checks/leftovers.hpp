// After ordinary faults, nothing is left for an operator.
#pragma once

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

/// Reports each file or folder that a node has set aside, except a damaged copy's. With `allows_precautions`,
/// those that `status` calls a precaution count as an exception instead. Requires a cluster at rest.
void expect_no_leftovers(FailoverCluster& cluster, bool allows_precautions);

}  // namespace dkv::sim
