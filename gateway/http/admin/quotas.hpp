// /v1/quotas and /v1/usage, and what the command line shares with them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gateway/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kQuotaPrefix = "/v1/quotas/";

/// What the node knows of the quota, once it has these settings and every shard's count. Else nullptr.
const QuotaStatus* counted_quota(const NodeStatus& node, const Quota& quota);

/// What may surprise the operator who has just set the quota. `all` are the cluster's quotas, and
/// `before` what they were.
std::vector<std::string> quota_warnings(const QuotaStatus& set, const std::vector<QuotaStatus>& all,
                                        const std::vector<QuotaStatus>& before);

/// One sentence about a quota that has just been set.
std::string quota_in_force_text(const QuotaStatus& quota);

Answer handle_list_quotas(const Context& context, const Request& request, const Target& target);
Answer handle_set_quota(const Context& context, const Request& request, const Target& target);
Answer handle_remove_quota(const Context& context, const Request& request, const Target& target);
Answer handle_usage(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
