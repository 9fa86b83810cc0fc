// `distrikv-sim --everything`: each seed draws its own subset of all faults, commands and features.
#pragma once

#include <string>

#include "tests/sim/runs/random_run.hpp"

namespace dkv::sim {

struct DrawnPlan {
  RunPlan plan;
  std::string summary;  // the names of what was drawn
};

/// The workloads that `options` asks for are added to those drawn. Only multiples of 4 draw rollbacks.
DrawnPlan draw_everything(const FailoverOptions& options);

}  // namespace dkv::sim
