// What request handlers work with.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "gateway/server/coordinator/authorized_backend.hpp"
#include "gateway/server/http/limits/gate.hpp"
#include "gateway/server/http/protocol/answer.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/protocol/target.hpp"

namespace dkv::http {

class JobMoves;
class QueueMetricsCache;

/// See HttpServerOptions.
struct ApiOptions {
  std::string node_name;
  std::size_t max_value_bytes = 0;
  std::chrono::milliseconds call_timeout{};
  bool forwards = false;
  std::vector<std::string> allowed_origins{};
  std::string own_host{};
  std::function<bool(const std::string&)> is_foreign{};
  AccessControl* access = nullptr;
  bool is_local = false;  // it listens on loopback, or clients are told to find it there
};

/// Of one request.
struct Context {
  const ApiOptions& options;
  AuthorizedBackend backend;
  Gate& answers;  // for large answers, until they are sent
  /// The decoded path after a route's prefix. Errors: bad_request for bad percent-encoding.
  Result<std::string> name = std::string();
  QueueMetricsCache* queue_metrics = nullptr;  // set for a Handler
  JobMoves* job_moves = nullptr;               // likewise
};

/// Runs on many threads at once.
using Handler = Answer (*)(const Context&, const Request&, const Target&);

}  // namespace dkv::http
