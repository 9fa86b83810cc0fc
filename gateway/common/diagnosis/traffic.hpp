// The busiest shards, keys and clients of a cluster, from the samples of its nodes. For `distrikv top` and
// GET /v1/top.
#pragma once

#include <chrono>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/admin/top.hpp"

namespace dkv {

struct NodeTraffic {
  std::string node;
  Result<TopReport> report;
};

/// One entry for each node. Only those that have answered for `view` are asked. With `samples`, the nodes
/// start or go on sampling. Without, they report only their resources.
std::vector<NodeTraffic> ask_for_traffic(Observer& client, const ClusterView& view, bool samples);

/// The shortest time that a node's report covers. Zero if there is no report.
std::chrono::milliseconds sampled_time(const std::vector<NodeTraffic>& nodes);

/// The sum of the nodes' reports. Counts are per kRateSeconds, so that low rates stay whole numbers.
struct ClusterTraffic {
  static constexpr std::uint64_t kRateSeconds = 1000;

  explicit ClusterTraffic(const std::vector<NodeTraffic>& nodes);

  LoadTable shards;
  LoadTable clients;
  LoadTable keys;
  LoadTable senders;
};

/// A count of ClusterTraffic, per second.
double per_second(std::uint64_t count);

/// The body of GET /v1/top. Keys and clients are those of busiest() with `limit`.
nlohmann::ordered_json top_json(const std::vector<NodeTraffic>& nodes, std::size_t limit, bool with_keys);

}  // namespace dkv
