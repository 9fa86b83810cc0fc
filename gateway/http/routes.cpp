#include "gateway/http/routes.hpp"

#include <algorithm>

#include "gateway/http/admin/handlers.hpp"
#include "gateway/http/admin/layout.hpp"
#include "gateway/http/kv/handlers.hpp"
#include "gateway/http/kv/key_request.hpp"

namespace dkv::http {

namespace {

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
    if (has_method(methods, method)) continue;
    methods.push_back(method);
    if (method == "GET") methods.emplace_back("HEAD");
  }
  return methods;
}

Route key_route(std::string_view path, std::vector<std::string_view> methods) {
  return {path, std::move(methods), nullptr, ThreadKind::event_loop, Route::Kind::key};
}

}  // namespace

const std::vector<Route>& routes() {
  static const std::vector<Route> table = {
      key_route(kKeyPrefix, operation_methods()),
      key_route("/get", {"GET", "HEAD"}),
      key_route("/set", {"GET", "POST"}),
      key_route("/delete", {"GET", "POST", "DELETE"}),
      {"/v1/watch", {"GET", "HEAD"}, handle_watch, ThreadKind::worker, Route::Kind::stream},
      {"/v1/kv", {"GET", "HEAD"}, handle_scan},
      {"/v1/kv", {"DELETE"}, handle_delete_range},
      {"/v1/batch", {"POST"}, handle_batch},
      {"/healthz", {"GET", "HEAD"}, handle_health, ThreadKind::event_loop},
      {"/readyz", {"GET", "HEAD"}, handle_readiness, ThreadKind::monitor},
      {"/metrics", {"GET", "HEAD"}, handle_metrics, ThreadKind::monitor},
      {"/v1/status", {"GET", "HEAD"}, handle_status, ThreadKind::monitor},
      {"/v1/topology", {"GET", "HEAD"}, handle_topology},
      {"/v1/openapi.json", {"GET", "HEAD"}, handle_openapi},
      {"/", {"GET", "HEAD"}, handle_index},
      {kNodesPath, {"PUT", "DELETE"}, handle_layout},
      {kCopiesPath, {"PUT", "DELETE"}, handle_layout},
      {kKeepersPath, {"PUT"}, handle_layout},
      {kShardsPath, {"PUT", "DELETE"}, handle_layout},
      {kRebalancePath, {"POST"}, handle_layout},
  };
  return table;
}

const Route* find_route(std::string_view method, std::string_view path) {
  for (const Route& route : routes()) {
    if (has_path(route, path) && has_method(route.methods, method)) return &route;
  }
  return nullptr;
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
