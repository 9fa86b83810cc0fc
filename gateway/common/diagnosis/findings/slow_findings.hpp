// What the nodes report of slow disks, replicas and requests, for `distrikv status`, `distrikv slow` and the
// dashboard.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/diagnosis.hpp"
#include "messages/admin/slow.hpp"

namespace dkv {

struct NodeSlowness {
  std::string node;
  Result<SlowReport> report;
};
using ClusterSlowness = std::vector<NodeSlowness>;

/// One entry for each node. Only those that have answered for `view` are asked.
ClusterSlowness ask_for_slowness(Observer& client, const ClusterView& view, bool with_requests);

/// Reports each node with a slow disk, and each other node that primaries wait for.
void add_slow_findings(const ClusterView& view, const ClusterSlowness& nodes, Diagnosis& diagnosis);

/// Reports each node that has answered for `view`, but cannot send a large reply, or has stopped since.
/// Call it last: a lost packet blocks the connection.
void add_lost_packets(Observer& client, const ClusterView& view, Diagnosis& diagnosis);

struct RecordedRequest {
  const std::string* node;
  const SlowRequest* request;
};
/// The requests of all nodes, newest first. They point into `nodes`.
std::vector<RecordedRequest> recorded_requests(const ClusterSlowness& nodes);

/// The body of GET /v1/slow.
nlohmann::ordered_json slow_json(const ClusterSlowness& nodes, bool with_keys);

}  // namespace dkv
