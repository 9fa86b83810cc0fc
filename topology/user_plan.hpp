// What the user commands make of the topology. Each is one step, and is safe to repeat.
#pragma once

#include "topology/plan.hpp"

namespace dkv {

/// `first_admin` is the only user while the topology has none. The first change stores it there.
/// Errors: not_found (the user), bad_request.
Result<Step> next_user_step(const Topology& topology, const rpc::Control& command, const User& first_admin);

}  // namespace dkv
