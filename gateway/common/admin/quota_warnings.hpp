// What may surprise an operator who has set a quota.
#pragma once

#include <vector>

#include "gateway/common/admin/outcome.hpp"
#include "messages/status.hpp"

namespace dkv::admin {

/// `all` are the cluster's quotas, and `before` what they were.
Warnings quota_warnings(const QuotaStatus& set, const std::vector<QuotaStatus>& all,
                        const std::vector<QuotaStatus>& before);

}  // namespace dkv::admin
