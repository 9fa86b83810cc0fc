// What the HTTP API needs from its node. Coordinator implements it, and tests use a fake.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "actors/runtime/call.hpp"
#include "gateway/common/admin/lease_operator.hpp"
#include "gateway/common/diagnosis/cluster_report.hpp"
#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "messages/watch.hpp"

namespace dkv {

class ShardOutages;
class TrafficSampler;

/// Who may execute a request.
enum class Scope {
  node,     ///< This node. A key that it does not serve gets Errc::moved.
  cluster,  ///< The primary of the shard, on any node. For handovers.
};

/// Operations for the owners of their keys, on any nodes.
struct ClusterRequest {
  CallPtr call;
  /// Until then, the request is retried through failovers and migrations.
  std::chrono::steady_clock::time_point deadline{};
  /// Optional. It is told the size of each value as it arrives. If it returns false, which it may only without
  /// writes, the request ends at once. Runs on any thread, and must not wait.
  std::function<bool(std::size_t)> reserve_value{};
  /// A read that waiting requests share. Backend::cancel_waits() can end it too.
  bool is_for_waits = false;
  /// See CallOptions::fixed_order.
  bool fixed_order = true;
  /// If set, the deadline is extended while the request or its reply crosses a slow link between nodes, and
  /// each new deadline is stored here.
  std::shared_ptr<std::atomic<std::chrono::steady_clock::time_point>> extended_until{};
};

/// All functions are thread-safe.
class Backend {
 public:
  virtual ~Backend() = default;

  // Requests run with the node's own rights, so those of HTTP callers pass AuthorizedBackend first.
  // A request's `owner` must keep its bytes alive until the reply.

  /// Blocks for the reply. A timeout is unknown_outcome for a write and unavailable otherwise.
  virtual rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope) = 0;
  // The next two return at once, and each call comes back to its on_reply. A call that the router has may be
  // lost or late, so the caller keeps a deadline.

  /// The reply to a topology request precedes the replies to later calls.
  virtual void submit_to_node(CallPtr call) = 0;
  /// A reply has a result for each operation, or an error for all of them. The error overloaded means that
  /// nothing ran.
  virtual void submit_to_cluster(std::vector<ClusterRequest> requests) = 0;
  /// Ends such requests with rpc::Wait early, by their ids. Their replies follow soon: a put's outcome if it
  /// has one, and unavailable if it never will.
  virtual void cancel_waits(std::vector<std::uint64_t> request_ids) = 0;

  /// A page of the whole cluster's records. Errors: those of Client::scan(); overloaded.
  virtual Result<ScanResult> scan(const ScanOptions& options) = 0;
  /// Errors of both: those of LeaseOperator; overloaded.
  virtual Result<LeasePage> list_leases(const LeaseListing& listing) = 0;
  virtual Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now) = 0;
  /// The node's metrics in Prometheus' text format.
  virtual std::string metrics() = 0;
  /// The whole cluster's state and diagnosis. Errors: unavailable, overloaded.
  virtual Result<ClusterReport> cluster_report() = 0;
  /// The slow and large requests of all nodes as JSON. Errors: the same.
  virtual Result<std::string> slow_requests(bool with_keys) = 0;
  /// The busiest shards, clients and keys as JSON. Errors: the same.
  virtual Result<std::string> top(std::size_t limit, bool with_keys) = 0;
  /// Where the API counts its operations for top(). Null: nowhere. It never changes.
  virtual TrafficSampler* sampler() { return nullptr; }
  /// The shards that range deletes must not wait for. Null: none are known. It never changes.
  virtual ShardOutages* outages() { return nullptr; }
  /// Whether a request thread has stopped serving. Never waits.
  virtual bool has_hung_thread() { return false; }
  /// See ZmqWorld::explain_slow_links().
  virtual std::string explain_slow_links() { return {}; }
  /// The watcher answers through HttpServer::tell().
  virtual void tell_watcher(WatchCommand command) = 0;
};

/// One result for each of `count` operations. Requires the body of a reply from Scope::cluster.
inline std::vector<OperationResult> results_of(decltype(rpc::Reply::body) body, std::size_t count) {
  if (const auto* error = std::get_if<Error>(&body))
    return {count, OperationResult::failed(error->code, error->message)};
  return std::get<std::vector<OperationResult>>(std::move(body));
}

}  // namespace dkv
