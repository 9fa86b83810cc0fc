// What a recovery leaves to the operator. Does no I/O.
#pragma once

#include <vector>

#include "gateway/recovery/recover/recovery_plan.hpp"

namespace dkv {

/// What must be done before the recovery can finish.
std::vector<NextStep> next_steps_of(const ClusterView& view, const RecoveryPlan& plan);

/// What is left afterwards, to reach the cluster that the operator had chosen.
std::vector<NextStep> later_steps_of(const ClusterView& view, const RecoveryPlan& plan);

}  // namespace dkv
