#include "gateway/common/diagnosis/traffic.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "gateway/common/diagnosis/node_reports.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv {

namespace {

/// Of each key: by operations, and again by bytes.
constexpr std::size_t kShownSenders = 3;

void add_rates(LoadTable& table, const LoadRows& rows, std::uint64_t sampled_ms) {
  const auto rate = [&](std::uint64_t count) {
    return count * ClusterTraffic::kRateSeconds * 1000 / sampled_ms;
  };
  for (const auto& [subject, load] : rows) {
    table[subject].add({rate(load.reads), rate(load.writes), rate(load.read_bytes), rate(load.written_bytes),
                        load.largest_value});
  }
}

nlohmann::ordered_json with_load(nlohmann::ordered_json json, const Load& load) {
  json["reads_per_second"] = per_second(load.reads);
  json["writes_per_second"] = per_second(load.writes);
  json["read_bytes_per_second"] = per_second(load.read_bytes);
  json["written_bytes_per_second"] = per_second(load.written_bytes);
  json["largest_value_bytes"] = load.largest_value;
  return json;
}

nlohmann::ordered_json clients_json(const LoadRows& rows) {
  auto json = nlohmann::ordered_json::array();
  for (const auto& [subject, load] : rows)
    json.push_back(with_load({{"user", subject.user}, {"client", subject.client}}, load));
  return json;
}

nlohmann::ordered_json busiest_keys_json(const ClusterTraffic& traffic, std::size_t limit) {
  auto json = nlohmann::ordered_json::array();
  for (const auto& [subject, load] : busiest(traffic.keys, limit)) {
    nlohmann::ordered_json key;
    set_bytes(key, "key", subject.key);
    key["shard"] = subject.shard;
    key = with_load(std::move(key), load);
    key["clients"] = clients_json(busiest(senders_of(traffic.senders, subject.key), kShownSenders));
    json.push_back(std::move(key));
  }
  return json;
}

}  // namespace

std::vector<NodeTraffic> ask_for_traffic(Observer& client, const ClusterView& view, bool samples) {
  const auto reports = client.top_reports(client.answering_endpoints(view), samples);
  return reports_by_node<NodeTraffic>(view, reports, decode_top_report);
}

std::chrono::milliseconds sampled_time(const std::vector<NodeTraffic>& nodes) {
  std::optional<std::uint64_t> shortest;
  for (const auto& [node, report] : nodes) {
    if (report) shortest = std::min(shortest.value_or(UINT64_MAX), report->sampled_ms);
  }
  return std::chrono::milliseconds(shortest.value_or(0));
}

ClusterTraffic::ClusterTraffic(const std::vector<NodeTraffic>& nodes) {
  for (const auto& [node, report] : nodes) {
    if (!report || report->sampled_ms == 0) continue;
    add_rates(shards, report->shards, report->sampled_ms);
    add_rates(clients, report->clients, report->sampled_ms);
    add_rates(keys, report->keys, report->sampled_ms);
    add_rates(senders, report->senders, report->sampled_ms);
  }
}

double per_second(std::uint64_t count) {
  return static_cast<double>(count) / static_cast<double>(ClusterTraffic::kRateSeconds);
}

nlohmann::ordered_json top_json(const std::vector<NodeTraffic>& nodes, std::size_t limit, bool with_keys) {
  const ClusterTraffic traffic(nodes);
  nlohmann::ordered_json json;
  json["shards"] = nlohmann::ordered_json::array();
  for (const auto& [subject, load] : busiest(traffic.shards, traffic.shards.size()))
    json["shards"].push_back(with_load({{"shard", subject.shard}}, load));
  json["clients"] = clients_json(busiest(traffic.clients, limit));
  if (with_keys) json["keys"] = busiest_keys_json(traffic, limit);
  json["nodes"] = nlohmann::ordered_json::array();
  for (const auto& [node, report] : nodes) {
    nlohmann::ordered_json one{{"name", node}};
    if (report) {
      one["sampled_ms"] = report->sampled_ms;
    } else {
      one["error"] = report.error().message;
    }
    json["nodes"].push_back(std::move(one));
  }
  return json;
}

}  // namespace dkv
