// A simulation run in which stores are damaged, beside crashes, pauses and partitions. While a sound copy is
// in sync, the cluster must heal by itself. Otherwise an operator undoes the damage, and nothing may be
// missing.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

FailoverResult run_damage(FailoverOptions options);

}  // namespace dkv::sim
