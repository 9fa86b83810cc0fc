// /v1/quotas and /v1/usage.
#pragma once

#include <string_view>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kQuotaPrefix = "/v1/quotas/";

Answer handle_list_quotas(const Context& context, const Request& request, const Target& target);
Answer handle_set_quota(const Context& context, const Request& request, const Target& target);
Answer handle_remove_quota(const Context& context, const Request& request, const Target& target);
Answer handle_usage(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
