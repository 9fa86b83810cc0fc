// What the HTTP API needs from its node. Coordinator implements it, and tests use a fake.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "messages/watch.hpp"

namespace dkv {

/// Who may execute a request.
enum class Scope {
  node,     ///< This node. A key that it does not serve gets Errc::moved.
  cluster,  ///< The owner of each key, on any node. For operations, and for a handover with `wait`.
};

struct Delivery {
  Scope scope = Scope::node;
  /// Set: block for the replies. Scope::cluster blocks until the deadline of the node's clients instead.
  std::optional<std::chrono::milliseconds> wait{};
};

/// All functions are thread-safe.
class Backend {
 public:
  virtual ~Backend() = default;

  /// Sends requests with the node's own rights. Those of HTTP callers pass AuthorizedBackend first.
  ///
  /// With `delivery.wait`, returns one reply per request. A timeout is unknown_outcome for a write and
  /// unavailable otherwise. A reply from Scope::cluster to operations always holds one result for each.
  ///
  /// Without it, returns nothing at once. Replies go to HttpServer::take() and may be lost, so the caller
  /// keeps a deadline. The reply to a topology request precedes the replies to later requests.
  ///
  /// REQUIRES: `owner` keeps the bytes of a request alive (a blocking send to the cluster copies them).
  /// Without `wait`, a request holds at most one operation.
  virtual std::vector<rpc::Reply> send(std::vector<rpc::Request> requests, const Delivery& delivery) = 0;

  /// A page of the whole cluster's records. Errors: those of Client::scan(); overloaded.
  virtual Result<ScanResult> scan(const ScanOptions& options) = 0;
  /// The node's metrics in Prometheus' text format.
  virtual std::string metrics() = 0;
  /// The whole cluster's state and diagnosis as JSON. Errors: unavailable, overloaded.
  virtual Result<std::string> cluster_report() = 0;
  /// The watcher answers through HttpServer::tell().
  virtual void tell_watcher(WatchCommand command) = 0;
};

/// Backend::send() for one request.
inline rpc::Reply send_and_wait(Backend& backend, rpc::Request request, std::chrono::milliseconds timeout,
                                Scope scope = Scope::node) {
  std::vector<rpc::Request> requests;
  requests.push_back(std::move(request));
  return std::move(backend.send(std::move(requests), {scope, timeout}).at(0));
}

}  // namespace dkv
