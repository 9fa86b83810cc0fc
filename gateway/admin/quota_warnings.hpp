// What the command line and the HTTP API tell an operator who has set a quota.
#pragma once

#include <string>
#include <vector>

#include "messages/quota.hpp"
#include "messages/status.hpp"

namespace dkv {

/// What the node knows of the quota, once it has these settings and every shard's count. Else nullptr.
const QuotaStatus* counted_quota(const NodeStatus& node, const Quota& quota);

/// What may surprise the operator who has just set the quota. `all` are the cluster's quotas, and
/// `before` what they were.
std::vector<std::string> quota_warnings(const QuotaStatus& set, const std::vector<QuotaStatus>& all,
                                        const std::vector<QuotaStatus>& before);

/// One sentence about a quota that has just been set.
std::string quota_in_force_text(const QuotaStatus& quota);

}  // namespace dkv
