// What the planners of commands (plan.cpp, shard_plan.cpp) have in common.
#pragma once

#include <string>
#include <vector>

#include "topology/plan/copy_edits.hpp"
#include "topology/plan/plan.hpp"

namespace dkv {

using Planned = Result<Step>;

Error refusal(std::string why);
Result<const NodeInfo*> node_of(const Topology& topology, const std::string& name);
Error drained_refusal(const std::string& node);
/// Made from this topology, and so far as it is: it changes the layout's id alone.
TopologyChange layout_of(const Topology& topology);
/// What breaks a rule is refused with that rule, before anybody is asked to accept it.
Planned checked(const Topology& topology, TopologyChange change);

/// Of a command that concerns slots.
Planned next_slots_step(const Topology& topology, const rpc::Control& command, const NodeSurvey& nodes);
/// How many steps of such a command are in effect. Only another command lowers the number.
std::size_t slots_steps_done(const Topology& topology, const rpc::Control& command);
/// What such a change does to shards and their slots, for people.
std::string describe(const Topology& topology, const PlacementEdit& edit, std::uint32_t weight);

}  // namespace dkv
