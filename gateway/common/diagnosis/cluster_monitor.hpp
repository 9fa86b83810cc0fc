// A node's answer to GET /v1/cluster. However many callers there are, it queries the cluster about once a
// second at most, and never while nobody asks.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "gateway/client/options.hpp"
#include "gateway/common/diagnosis/cluster_report.hpp"
#include "gateway/common/diagnosis/failover_log.hpp"
#include "messages/result.hpp"

namespace dkv {

class AccessControl;
class Observer;
struct ClusterView;
struct NodeSlowness;
struct NodeTraffic;

/// Thread-safe.
class ClusterMonitor {
 public:
  /// The only seed of `client` is the node itself, whose name is `node`. `access` has the credentials that
  /// the node has accepted, and is null on an open node.
  ClusterMonitor(ClientOptions client, std::string node, std::shared_ptr<const AccessControl> access);
  ~ClusterMonitor();
  ClusterMonitor(const ClusterMonitor&) = delete;
  ClusterMonitor& operator=(const ClusterMonitor&) = delete;

  /// See FailoverLog::observe().
  void observe(const TopologyPtr& topology);

  /// One caller refreshes the report, which takes a second or more if a node is down.
  /// Meanwhile, others get the previous report if it is recent. Otherwise a few wait, and the rest get
  /// `overloaded`. Other errors: unavailable.
  Result<ClusterReport> report();
  /// The answer to GET /v1/slow, which is refreshed with the report while it is asked for. Errors: as
  /// report().
  Result<std::string> slow_requests(bool with_keys);
  /// The answer to GET /v1/top, which is refreshed with the report while it is asked for. If the nodes are
  /// not sampling yet, it waits for their first samples. Errors: as report().
  Result<std::string> top(std::size_t limit, bool with_keys);

 private:
  // Both release the lock while they wait.
  Result<ClusterReport> recent_report(std::unique_lock<std::mutex>& lock);
  Result<ClusterReport> next_report(std::unique_lock<std::mutex>& lock);
  Result<ClusterReport> query(bool with_requests);
  std::shared_ptr<const std::vector<NodeTraffic>> refresh_traffic(const ClusterView& view);
  void publish(Result<ClusterReport> report);

  ClientOptions options_;
  const std::string node_;
  std::shared_ptr<const AccessControl> access_;
  FailoverLog failovers_;
  std::unique_ptr<Observer> client_;  // used only by the caller that refreshes

  std::mutex mutex_;
  std::condition_variable published_;
  Result<ClusterReport> report_ = Error{};
  std::shared_ptr<const std::vector<NodeSlowness>> slowness_;  // null unless the latest report has requests
  std::chrono::steady_clock::time_point requests_until_;
  std::chrono::steady_clock::time_point reported_at_;
  std::shared_ptr<const std::vector<NodeTraffic>> traffic_;  // null unless the latest report has samples
  std::chrono::steady_clock::time_point samples_until_;
  std::uint64_t reports_ = 0;
  bool is_refreshing_ = false;
  std::size_t waiting_ = 0;
};

}  // namespace dkv
