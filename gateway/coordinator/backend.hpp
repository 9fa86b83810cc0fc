// What stands behind the HTTP door: something that answers requests. In a node it is the router actor,
// reached through its thread's inbox; in the door's own tests it is a fake.
#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "messages/rpc.hpp"
#include "messages/scan.hpp"
#include "messages/watch.hpp"

namespace dkv {

class Backend {
 public:
  virtual ~Backend() = default;
  /// Answers within `timeout`, from any thread, many at once. `request.owner` must own what its operations
  /// point into: the request may outlive the call. Without an answer in time the reply holds an Error:
  /// unknown_outcome when an operation writes, unavailable otherwise.
  virtual rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout) = 0;
  /// Hands requests on, each of one operation or for the topology, and returns at once. Their replies come to
  /// HttpServer::take(), with the request ids; those to requests for the topology before those to what was
  /// handed on after them. Who waits for them has a deadline of its own. From any thread. `request.owner` as
  /// above.
  virtual void submit(std::vector<rpc::Request> requests) = 0;
  /// The same, but each is carried out by the key's owner, on whichever node that is, within some seconds.
  virtual void pass_on(std::vector<rpc::Request> requests) = 0;
  /// Operations on keys of any shards, each carried out by its owner, on whichever node that is; of an atomic
  /// request all by one. One result for each, in their order, within some seconds. From any thread. A session
  /// goes up to what they have shown.
  virtual std::vector<OperationResult> execute(const rpc::Request& request,
                                               std::shared_ptr<Session> session) = 0;
  /// A page of the whole cluster's records. Errors: those of Client::scan(); overloaded.
  virtual Result<ScanResult> scan(const ScanOptions& options) = 0;
  /// What this node counts, in Prometheus' text format.
  virtual std::string metrics() = 0;
  /// For the node's watcher, from any thread. What it answers comes to HttpServer::tell().
  virtual void tell_watcher(WatchCommand command) = 0;
};

}  // namespace dkv
