// The commands for which rpc::concerns_healing() holds. They only record what is wanted, and then wait: the
// healer of each shard's primary does the rest.
#pragma once

#include <string>

#include "topology/plan/plan.hpp"

namespace dkv {

/// See next_step().
Result<Step> next_healing_step(const Topology& topology, const rpc::Control& command,
                               const NodeSurvey& nodes);

/// Falls only when a step of the command is undone.
std::size_t healing_steps_done(const Topology& topology, const rpc::Control& command);

/// What a change does to the settings, the drained nodes or the homes, or which move it starts. Else empty.
std::string describe_healing_step(const Topology& topology, const TopologyChange& change);

}  // namespace dkv
