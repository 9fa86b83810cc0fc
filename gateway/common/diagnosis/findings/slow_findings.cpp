#include "gateway/common/diagnosis/findings/slow_findings.hpp"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "gateway/common/diagnosis/findings/node_findings.hpp"
#include "gateway/common/diagnosis/node_reports.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv {

namespace {

/// The slow copies of one node.
struct SlowShards {
  std::vector<std::string> delayed;  // the shards whose writes still wait for the node
  std::uint64_t takes_ms = 0;

  void add(const ClusterView& view, NodeId node, const SlowCopy& copy) {
    const ShardInfo* shard = view.topology->find_shard(copy.shard);
    if (shard != nullptr && (shard->primary == node || view.sync_state(*shard, node) != SyncState::behind) &&
        std::ranges::count(delayed, copy.shard) == 0)
      delayed.push_back(copy.shard);
    takes_ms = std::max(takes_ms, copy.takes_ms);
  }
};

/// Whether a primary waits for all of several in-sync replicas, none of which has a slow disk. Their common
/// cause is then the primary.
bool waits_for_all(const ClusterView& view, const SlowReport& report, const std::string& shard_name,
                   const std::map<std::string, SlowShards>& disks) {
  const ShardInfo* shard = view.topology->find_shard(shard_name);
  const auto is_slow = [&](NodeId replica) {
    const std::string& name = view.name_of(replica);
    return !disks.contains(name) && std::ranges::any_of(report.copies, [&](const SlowCopy& copy) {
      return copy.shard == shard_name && copy.replica == name;
    });
  };
  return shard != nullptr && shard->in_sync.size() > 1 && std::ranges::all_of(shard->in_sync, is_slow);
}

nlohmann::ordered_json slow_request_json(const std::string& node, const SlowRequest& request, bool with_key) {
  const auto milliseconds = [](std::uint64_t us) { return static_cast<double>(us) / 1e3; };
  nlohmann::ordered_json json = {{"time_ms", request.time_ms},
                                 {"node", node},
                                 {"api", request.api},
                                 {"operation", request.operation},
                                 {"operations", request.operations},
                                 {"outcome", request.outcome},
                                 {"shard", request.shard}};
  if (with_key && !request.key.empty()) set_bytes(json, "key", request.key);
  json["user"] = request.user;
  json["client"] = request.client;
  json["request_bytes"] = request.request_bytes;
  json["reply_bytes"] = request.reply_bytes;
  json["slow"] = request.is_slow;
  json["large"] = request.is_large;
  json["duration_ms"] = milliseconds(request.duration_us());
  json["replica"] = request.replica;
  auto& stages = json["stages_ms"] = nlohmann::ordered_json::object();
  for (std::size_t i = 0; i < kStages; ++i) {
    if (const std::uint64_t spent = request.stages_us.at(i); spent != 0)
      stages[std::string(name_of(static_cast<Stage>(i)))] = milliseconds(spent);
  }
  return json;
}

}  // namespace

ClusterSlowness ask_for_slowness(Observer& client, const ClusterView& view, bool with_requests) {
  const auto reports = client.slow_reports(client.answering_endpoints(view), with_requests);
  return reports_by_node<NodeSlowness>(view, reports, decode_slow_report);
}

void add_slow_findings(const ClusterView& view, const ClusterSlowness& nodes, Diagnosis& diagnosis) {
  std::map<std::string, SlowShards> disks;
  std::map<std::string, SlowShards> primaries;
  std::map<std::string, SlowShards> replicas;
  const auto note = [&](std::map<std::string, SlowShards>& kind, const std::string& node,
                        const SlowCopy& copy) {
    const NodeInfo* slow = view.topology->find_node(node);
    if (slow != nullptr && view.answers_at(slow->id)) kind[node].add(view, slow->id, copy);
  };
  for (const auto& [node, report] : nodes) {
    if (!report) continue;
    for (const SlowCopy& copy : report->copies) {
      if (copy.replica.empty()) note(disks, node, copy);
    }
  }
  for (const auto& [node, report] : nodes) {
    if (!report) continue;
    for (const SlowCopy& copy : report->copies) {
      if (copy.replica.empty()) continue;
      if (waits_for_all(view, *report, copy.shard, disks)) {
        note(primaries, node, copy);
      } else {
        note(replicas, copy.replica, copy);
      }
    }
  }
  const auto add = [&](const std::string& node, Ailment ailment, const std::string& symptom) {
    add_ailment(diagnosis, node, ailment, ailment_finding(node, ailment, symptom));
  };
  for (const auto& [node, shards] : disks) {
    add(node, Ailment::slow_disk,
        "has a slow disk: a sync takes about " + std::to_string(shards.takes_ms) + " ms" +
            (shards.delayed.empty() ? "" : ", which delays writes to " + name_shards(shards.delayed)));
  }
  for (const auto& [node, shards] : primaries) {
    add(node, Ailment::slow,
        "is a slow primary: it waits about " + std::to_string(shards.takes_ms) + " ms for every replica" +
            (shards.delayed.empty() ? "" : " of " + name_shards(shards.delayed)));
  }
  for (const auto& [node, shards] : replicas) {
    const std::string time = "about " + std::to_string(shards.takes_ms) + " ms";
    add(node, Ailment::slow,
        shards.delayed.empty()
            ? "is a slow replica: it took " + time + " to confirm a write"
            : "is a slow replica: writes to " + name_shards(shards.delayed) + " wait " + time + " for it");
  }
}

void add_lost_packets(Observer& client, const ClusterView& view, Diagnosis& diagnosis) {
  const std::vector<std::string> endpoints = client.answering_endpoints(view);
  const auto replies = client.large_replies(endpoints);
  std::size_t asked = 0;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    const std::string& endpoint = endpoints[asked];
    const auto& reply = replies[asked++];
    if (reply || reply.error().code != Errc::unavailable) continue;
    if (!client.answers_anew(endpoint)) {
      diagnosis.add({.code = FindingCode::node_unreachable,
                     .subject = {answer.node->name},
                     .what = "node " + answer.node->name + " stopped answering during this check.",
                     .actions = {{"To see the impact, run:", AdvisedCommand::for_cluster({"status"})}}});
      continue;
    }
    add_ailment(diagnosis, answer.node->name, Ailment::bad_link,
                {.code = FindingCode::bad_link,
                 .what = "node " + answer.node->name + " sent a small reply, but a large one did not arrive.",
                 .actions = {{"If this repeats, its network loses large packets: check the MTU."}}});
  }
}

std::vector<RecordedRequest> recorded_requests(const ClusterSlowness& nodes) {
  std::vector<RecordedRequest> all;
  for (const NodeSlowness& one : nodes) {
    if (!one.report) continue;
    for (const SlowRequest& request : one.report->requests) all.push_back({&one.node, &request});
  }
  std::ranges::stable_sort(all, std::greater(),
                           [](const RecordedRequest& one) { return one.request->time_ms; });
  return all;
}

nlohmann::ordered_json slow_json(const ClusterSlowness& nodes, bool with_keys) {
  auto requests = nlohmann::ordered_json::array();
  for (const auto& [node, request] : recorded_requests(nodes))
    requests.push_back(slow_request_json(*node, *request, with_keys));
  auto limits = nlohmann::ordered_json::array();
  for (const auto& [node, report] : nodes) {
    if (!report) {
      limits.push_back({{"name", node}, {"error", report.error().message}});
      continue;
    }
    limits.push_back({{"name", node},
                      {"threshold_ms", report->threshold_ms},
                      {"large_bytes", report->large_bytes},
                      {"omitted", report->omitted}});
  }
  return {{"requests", std::move(requests)}, {"nodes", std::move(limits)}};
}

}  // namespace dkv
