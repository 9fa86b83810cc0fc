// Handlers of the dashboard's files, and of the routes that it needs besides the key API.
#pragma once

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kDashboardPrefix = "/ui/";
inline constexpr std::string_view kFailoverPrefix = "/v1/failover/";

Answer handle_dashboard_file(const Context& context, const Request& request, const Target& target);
/// Adds the slash to /ui, which the page's relative URLs need.
Answer handle_dashboard_redirect(const Context& context, const Request& request, const Target& target);
Answer handle_cluster_report(const Context& context, const Request& request, const Target& target);
Answer handle_slow_requests(const Context& context, const Request& request, const Target& target);
Answer handle_top(const Context& context, const Request& request, const Target& target);
Answer handle_failover(const Context& context, const Request& request, const Target& target);
Answer handle_whoami(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
