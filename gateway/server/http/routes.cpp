#include "gateway/server/http/routes.hpp"

#include <algorithm>

#include "gateway/server/http/access/watch_cookie.hpp"
#include "gateway/server/http/admin/dashboard.hpp"
#include "gateway/server/http/admin/handlers.hpp"
#include "gateway/server/http/admin/layout.hpp"
#include "gateway/server/http/admin/leases.hpp"
#include "gateway/server/http/admin/quotas.hpp"
#include "gateway/server/http/admin/users.hpp"
#include "gateway/server/http/files/file_api.hpp"
#include "gateway/server/http/files/terraform.hpp"
#include "gateway/server/http/kv/handlers.hpp"
#include "gateway/server/http/kv/key_request.hpp"
#include "gateway/server/http/kv/range_delete.hpp"
#include "gateway/server/http/protocol/pages.hpp"
#include "gateway/server/http/queues/dead_jobs.hpp"
#include "gateway/server/http/queues/job_api.hpp"
#include "gateway/server/http/queues/job_by_id.hpp"
#include "gateway/server/http/queues/job_list.hpp"
#include "gateway/server/http/queues/queue_handlers.hpp"
#include "gateway/server/http/queues/queue_metrics.hpp"

namespace dkv::http {

namespace {

constexpr AccessRule kAnyone{std::nullopt};
constexpr AccessRule kUsers{UserRole::user};
constexpr AccessRule kMonitors{UserRole::monitor};
constexpr AccessRule kAdmins{UserRole::admin};

bool has_method(const std::vector<std::string_view>& methods, std::string_view method) {
  return std::find(methods.begin(), methods.end(), method) != methods.end();
}

bool has_path(const Route& route, std::string_view path) {
  return route.is_prefix() ? path.starts_with(route.path) : path == route.path;
}

std::vector<std::string_view> operation_methods() {
  std::vector<std::string_view> methods;
  for (const OpCode code : all_operations()) {
    const std::string_view method = kind_of(code).http_method;
    if (method.empty() || has_method(methods, method)) continue;
    methods.push_back(method);
    if (method == "GET") methods.emplace_back("HEAD");
  }
  return methods;
}

Route key_route(std::string_view path, std::vector<std::string_view> methods, AccessRule rule) {
  return {path, std::move(methods), rule, nullptr, ThreadKind::event_loop, Route::Kind::key};
}

Route job_route(std::string_view path, std::vector<std::string_view> methods) {
  return {path, std::move(methods), kUsers, nullptr, ThreadKind::event_loop, Route::Kind::job};
}

}  // namespace

[[gnu::noinline]] const std::vector<Route>& routes() {
  static const std::vector<Route> table = {
      key_route(kKeyPrefix, operation_methods(), kUsers),
      key_route("/get", {"GET", "HEAD"}, kUsers),
      key_route("/set", {"GET", "POST"}, kUsers),
      key_route("/delete", {"GET", "POST", "DELETE"}, kUsers),
      key_route(kLeasesPath, {"POST"}, kUsers),
      key_route(kLeaseIdPrefix, {"POST", "DELETE"}, kUsers),
      {"/v1/watch", {"GET", "HEAD"}, kUsers, handle_watch, ThreadKind::worker, Route::Kind::stream},
      {kWatchCookiePath, {"POST", "DELETE"}, kUsers, handle_watch_cookie},
      {"/v1/kv", {"GET", "HEAD"}, kUsers, handle_scan, ThreadKind::worker, Route::Kind::scan},
      {"/v1/kv", {"DELETE"}, kUsers, handle_delete_range, ThreadKind::worker, Route::Kind::scan},
      {"/v1/batch", {"POST"}, kUsers, nullptr, ThreadKind::event_loop, Route::Kind::batch},
      {kCallStreamPath, {"GET"}, kUsers, handle_call_stream, ThreadKind::event_loop, Route::Kind::upgrade},
      {kFilePrefix,
       {"GET", "HEAD", "PUT", "POST", "DELETE", "LOCK", "UNLOCK"},
       kUsers,
       nullptr,
       ThreadKind::event_loop,
       Route::Kind::file},
      job_route(kQueuePrefix, {"POST"}),
      job_route(kTakePrefix, {"POST"}),
      job_route(kReceiptPrefix, {"POST", "DELETE"}),
      {kQueuePrefix, {"GET", "HEAD"}, kUsers, handle_queue_counts, ThreadKind::worker, Route::Kind::scan},
      {kJobsPrefix, {"GET", "HEAD"}, kUsers, handle_list_jobs, ThreadKind::worker, Route::Kind::scan},
      {kJobsPrefix, {"POST", "DELETE"}, kUsers, handle_job_by_id, ThreadKind::worker, Route::Kind::scan},
      {kPausedPrefix, {"PUT", "DELETE"}, kUsers, handle_pause_queue},
      {kDeadJobsPrefix,
       {"GET", "HEAD"},
       kUsers,
       handle_list_dead_jobs,
       ThreadKind::worker,
       Route::Kind::scan},
      {kDeadJobsPrefix,
       {"POST", "DELETE"},
       kUsers,
       handle_change_dead_jobs,
       ThreadKind::worker,
       Route::Kind::scan},
      {"/healthz", {"GET", "HEAD"}, kAnyone, handle_health, ThreadKind::event_loop},
      {"/readyz", {"GET", "HEAD"}, kAnyone, handle_readiness, ThreadKind::monitor},
      {"/metrics", {"GET", "HEAD"}, kMonitors, handle_metrics, ThreadKind::monitor},
      {"/metrics/queues",
       {"GET", "HEAD"},
       kMonitors,
       handle_queue_metrics,
       ThreadKind::worker,
       Route::Kind::scan},
      {"/v1/status", {"GET", "HEAD"}, kMonitors, handle_status, ThreadKind::monitor},
      {"/v1/cluster", {"GET", "HEAD"}, kMonitors, handle_cluster_report},
      {"/v1/slow", {"GET", "HEAD"}, kMonitors, handle_slow_requests},
      {"/v1/top", {"GET", "HEAD"}, kMonitors, handle_top},
      {"/v1/usage", {"GET", "HEAD"}, kUsers, handle_usage, ThreadKind::worker, Route::Kind::scan},
      {"/v1/quotas", {"GET", "HEAD"}, kUsers, handle_list_quotas, ThreadKind::monitor},
      {kQuotaPrefix, {"PUT"}, kAdmins, handle_set_quota},
      {kQuotaPrefix, {"DELETE"}, kAdmins, handle_remove_quota},
      {"/v1/whoami", {"GET", "HEAD"}, kUsers, handle_whoami, ThreadKind::monitor},
      {"/v1/topology", {"GET", "HEAD"}, kUsers, handle_topology},
      {"/v1/openapi.json", {"GET", "HEAD"}, kUsers, handle_openapi},
      {"/", {"GET", "HEAD"}, kUsers, handle_index},
      {"/ui", {"GET", "HEAD"}, kAnyone, handle_dashboard_redirect, ThreadKind::monitor},
      {kDashboardPrefix, {"GET", "HEAD"}, kAnyone, handle_dashboard_file, ThreadKind::monitor},
      {kLeasesPath, {"GET", "HEAD"}, kAdmins, handle_list_leases},
      {kLeaseIdPrefix, {"GET", "HEAD"}, kAdmins, handle_show_lease},
      {kRevokeLeasePrefix, {"POST"}, kAdmins, handle_revoke_lease},
      {kFailoverPrefix, {"POST"}, kAdmins, handle_failover},
      {"/v1/nodes/", {"PUT", "DELETE"}, kAdmins, handle_layout<read_node>},
      {"/v1/copies/", {"PUT", "DELETE"}, kAdmins, handle_layout<read_copy>},
      {"/v1/keepers", {"PUT"}, kAdmins, handle_layout<read_keepers>},
      {"/v1/drains/", {"PUT", "DELETE"}, kAdmins, handle_layout<read_drain>},
      {"/v1/heal", {"PUT", "DELETE"}, kAdmins, handle_layout<read_heal>},
      {"/v1/heal/pause", {"PUT", "DELETE"}, kAdmins, handle_layout<read_heal_pause>},
      {"/v1/compression", {"PUT", "DELETE"}, kAdmins, handle_layout<read_compression>},
      {"/v1/min-in-sync", {"PUT", "DELETE"}, kAdmins, handle_layout<read_min_in_sync>},
      {"/v1/shards/", {"PUT", "DELETE"}, kAdmins, handle_layout<read_shard>},
      {"/v1/rebalance", {"POST"}, kAdmins, handle_layout<read_rebalance>},
      {"/v1/users", {"GET", "HEAD"}, kAdmins, handle_show_users},
      {kUserPrefix, {"GET", "HEAD"}, kAdmins, handle_show_users},
      {kUserPrefix, {"POST", "DELETE"}, kAdmins, handle_change_user},
  };
  return table;
}

[[gnu::flatten]] const Route* find_route(std::string_view method, std::string_view path) {
  for (const Route& route : routes()) {
    if (has_path(route, path) && has_method(route.methods, method)) return &route;
  }
  return nullptr;
}

[[gnu::flatten]] const Route* route_of(const Request& request, std::string_view path) {
  const bool is_terraform = request.terraform != TerraformAction::none ||
                            (has_terraform_headers(request) && path.starts_with(kFilePrefix));
  return is_terraform ? find_route("POST", kFilePrefix) : find_route(request.method, path);
}

std::string allowed_methods(std::string_view path) {
  std::string allowed;
  for (const Route& route : routes()) {
    if (!has_path(route, path)) continue;
    for (const std::string_view method : route.methods) allowed.append(method).append(", ");
  }
  return allowed.empty() ? allowed : allowed + "OPTIONS";
}

}  // namespace dkv::http
