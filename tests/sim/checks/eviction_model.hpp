// What eviction must leave of a set of keys, computed in one place with all of them in view.
#pragma once

#include <string>
#include <vector>

#include "messages/quota.hpp"
#include "tests/sim/clients/quota_users.hpp"

namespace dkv::sim {

/// Empty, or how `after` differs from the model: each quota, from the innermost, deletes the keys that expire
/// first until the rest fits. `quotas` are ordered by prefix. Requires distinct expiry times, and no writes
/// between `before` and `after`.
std::string eviction_mistake(const std::vector<Quota>& quotas, const QuotaUsers::Truth& before,
                             const QuotaUsers::Truth& after);

}  // namespace dkv::sim
