// A node's Backend: sends each request to the local router, or to the nodes that own its keys.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "actors/flow/memory_plan.hpp"
#include "gateway/server/coordinator/backend.hpp"
#include "gateway/server/coordinator/client_pool.hpp"
#include "gateway/server/coordinator/request_loop.hpp"

namespace dkv {

class ZmqWorld;

class Coordinator final : public Backend {
 public:
  /// The callbacks run on any thread.
  struct Options {
    std::string own_rpc_endpoint;
    std::function<std::string()> metrics;
    std::function<Result<ClusterReport>()> cluster_report;
    std::function<Result<std::string>(bool with_keys)> slow_requests{};
    std::function<Result<std::string>(std::size_t limit, bool with_keys)> top{};
    TrafficSampler* sampler = nullptr;
    std::function<void(NodeStatus&)> amend_status;  // adds what the router does not know
    /// The node's credentials folder. Empty on an open node.
    std::string credentials{};
    bool allow_open = false;                   // with credentials, also connect to nodes whose ports are open
    std::uint64_t memory_budget = UINT64_MAX;  // of the node
    NodeBudgets budgets{};
  };

  /// `world` must outlive the coordinator.
  Coordinator(ZmqWorld& world, const Options& options);

  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope) override;
  void submit_to_node(CallPtr call) override;
  void submit_to_cluster(std::vector<ClusterRequest> requests) override;
  void cancel_waits(std::vector<std::uint64_t> request_ids) override { waits_.cancel(request_ids); }
  Result<ScanResult> scan(const ScanOptions& options) override;
  Result<LeasePage> list_leases(const LeaseListing& listing) override;
  Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now) override;
  std::string metrics() override { return options_.metrics(); }
  Result<ClusterReport> cluster_report() override { return options_.cluster_report(); }
  Result<std::string> slow_requests(bool with_keys) override { return options_.slow_requests(with_keys); }
  Result<std::string> top(std::size_t limit, bool with_keys) override {
    return options_.top(limit, with_keys);
  }
  TrafficSampler* sampler() override { return options_.sampler; }
  ShardOutages* outages() override { return outages_.get(); }
  bool has_hung_thread() override;
  std::string explain_slow_links() override;
  void tell_watcher(WatchCommand command) override;

  /// Tells which keys are local, so that their batches go straight to the router, and which shards have a new
  /// primary. Any thread.
  void learn(const Topology& topology, NodeId self);

  /// For another client that reaches the cluster as this node does.
  const ClientOptions& node_client_options() const { return client_options_; }

  /// So many scans can run at once.
  std::size_t max_scans() const { return scan_clients_.max_clients(); }

  /// Refuses scans that have not started. Call it before the HTTP server is destroyed.
  void begin_stop();
  /// Ends the requests to the cluster. Call it after the HTTP server has stopped, and before it is destroyed.
  void finish_stop();

 private:
  Coordinator(ZmqWorld& world, const Options& options, const RequestLoop::Options& loop);

  ZmqWorld& world_;
  const Options options_;
  const ClientOptions client_options_;
  const std::shared_ptr<ShardOutages> outages_;
  ClientPool scan_clients_;
  ClientPool admin_clients_;  // handovers and leases: these may wait for a shard for seconds
  // Writes have their own connections: a node discards replies while a connection has large ones unread, and
  // only a read can always be repeated.
  RequestLoop reads_;
  RequestLoop writes_;
  RequestLoop waits_;  // thousands of them must not use up the memory of the others
};

}  // namespace dkv
