// What the quota commands make of the topology. Each is one step, and is safe to repeat.
#pragma once

#include <string_view>

#include "topology/plan/plan.hpp"

namespace dkv {

/// The quota on exactly this prefix, or nullptr.
const Quota* find_quota(const Topology& topology, std::string_view prefix);

/// Removing a quota that does not exist succeeds. Errors: bad_request.
Result<Step> next_quota_step(const Topology& topology, const rpc::Control& command);

}  // namespace dkv
