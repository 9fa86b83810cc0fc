// What an operator should know of a layout change that succeeds.
#pragma once

#include <string>

#include "gateway/common/admin/layout.hpp"

namespace dkv::admin {

/// The warnings and notes of the command, without a message. Call it before the command is sent. It asks the
/// channel only about the nodes that matter, because a dead node delays that answer.
Outcome foresee_outcome(LayoutChannel& channel, const Topology& topology, const rpc::Control& command);

/// The note for a command that has changed nothing.
std::string no_effect_note(rpc::ControlAction action);

}  // namespace dkv::admin
