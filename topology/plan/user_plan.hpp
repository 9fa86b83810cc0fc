// What the user commands make of the topology. Each is one step, and is safe to repeat.
#pragma once

#include "topology/plan/plan.hpp"

namespace dkv {

/// `first_admin` is the only user while the topology has none. The first change stores it there.
/// Errors: not_found (the user), bad_request.
Result<Step> next_user_step(const Topology& topology, const rpc::Control& command, const User& first_admin);

/// Grants only add rights. Returns the prefixes of read grants that look like restrictions but are none,
/// because `user` may write there after the command. Only those that the command concerns.
std::vector<std::string> writable_read_grants(User user, const rpc::Control& command);

}  // namespace dkv
