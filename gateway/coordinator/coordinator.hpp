// A node's Backend: sends each request to the local router, or to the nodes that own its keys.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gateway/coordinator/backend.hpp"
#include "gateway/coordinator/client_pool.hpp"
#include "gateway/coordinator/forwarder.hpp"

namespace dkv {

class ZmqWorld;

class Coordinator final : public Backend {
 public:
  /// The callbacks run on any thread.
  struct Options {
    std::string own_rpc_endpoint;
    std::function<std::string()> metrics;
    std::function<Result<std::string>()> cluster_report;
    std::function<void(NodeStatus&)> amend_status;  // adds what the router does not know
    Forwarder::TakeReplies on_replies;              // to forwarded requests
    /// The node's credentials folder. Empty on an open node.
    std::string credentials{};
    bool allow_open = false;  // with credentials, also connect to nodes whose ports are open
    std::uint64_t memory_budget = UINT64_MAX;  // of the node
  };

  /// `world` must outlive the coordinator.
  Coordinator(ZmqWorld& world, Options options);

  std::vector<rpc::Reply> send(std::vector<rpc::Request> requests, const Delivery& delivery) override;
  Result<ScanResult> scan(const ScanOptions& options) override;
  std::string metrics() override { return options_.metrics(); }
  Result<std::string> cluster_report() override { return options_.cluster_report(); }
  void tell_watcher(WatchCommand command) override;

  /// For another client that reaches the cluster as this node does.
  ClientOptions node_client_options() const;

  /// Refuses batches and scans that have not started. Call it before the HTTP server stops.
  void begin_stop() { clients_.stop(); }
  /// Ends forwarding. Call it after the HTTP server has stopped.
  void finish_stop() { forwarder_.stop(); }

 private:
  rpc::Reply call_node(rpc::Request request, std::chrono::milliseconds timeout);
  rpc::Reply call_cluster(const rpc::Request& request);

  ZmqWorld& world_;
  const Options options_;
  ClientPool clients_;
  Forwarder forwarder_;
};

}  // namespace dkv
