// The route table. It drives the handlers of cpp-httplib, the event loop's fast path, OPTIONS, 404 and 405.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

/// A thread also serves the routes of the kinds before its own.
enum class ThreadKind {
  event_loop,  ///< never blocks
  monitor,     ///< waits for this node only, so that probes do not queue behind scans
  worker,      ///< waits for the cluster
};

/// Who may use a route on a secure node. It has no default, so a route without one does not compile.
/// Access to keys is checked in addition, by AuthorizedBackend.
struct AccessRule {
  constexpr explicit AccessRule(std::optional<UserRole> least) : role(least) {}
  std::optional<UserRole> role;  // nothing: no token is needed
};

struct Route {
  enum class Kind {
    httplib,  ///< cpp-httplib routes the request to `handler` and writes the answer
    scan,     ///< the same, once it is the request's turn among the scans
    key,      ///< the fast path: KeyApi, without a handler
    file,     ///< the same, through begin_file()
    batch,    ///< the fast path: BatchRequest, without a handler
    job,      ///< the fast path: read_job_request(), without a handler
    stream,   ///< `handler` opens an event stream
    upgrade,  ///< `handler` opens a WebSocket for calls
  };

  std::string_view path;
  std::vector<std::string_view> methods;
  AccessRule rule;
  Handler handler = nullptr;
  ThreadKind thread = ThreadKind::worker;
  Kind kind = Kind::httplib;

  /// Whether the route takes whatever follows `path`.
  bool is_prefix() const { return path.size() > 1 && path.ends_with('/'); }
};

const std::vector<Route>& routes();

/// Null if there is none. `path` is still percent-encoded.
const Route* find_route(std::string_view method, std::string_view path);
/// Like find_route(), but Terraform reaches /v1/files with any method and path that its user has chosen.
const Route* route_of(const Request& request, std::string_view path);

/// The value of the Allow header. Empty for an unknown path.
std::string allowed_methods(std::string_view path);

}  // namespace dkv::http
