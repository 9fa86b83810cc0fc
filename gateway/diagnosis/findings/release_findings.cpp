#include "gateway/diagnosis/findings/release_findings.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "messages/list_text.hpp"
#include "messages/release_number.hpp"
#include "topology/formats.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

namespace {

bool has_all_features(const Topology& topology) { return topology.*kNewestTopologyFormat.enabled_flag; }

Finding outdated_node_problem(const std::string& node, const ReleaseNumber& release) {
  return {.code = FindingCode::release_outdated,
          .subject = {node},
          .what = "node " + node + " runs a release before " + to_string(release) +
                  ", whose features this cluster uses.",
          .impact = {"It cannot serve."},
          .actions = {{"Upgrade it."},
                      {.text = "To do without it, run:",
                       .command = AdvisedCommand::for_cluster({"node", "remove", node}),
                       .risk = Risk::lasting}}};
}

std::optional<Finding> mixed_releases_notice(const ClusterView& view) {
  std::map<ReleaseNumber, std::vector<std::string>> nodes;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    if (const auto release = parse_release(answer.status->version))
      nodes[*release].push_back(answer.node->name);
  }
  if (nodes.size() < 2) return {};
  std::string releases;
  for (const auto& [release, names] : nodes)
    join_to(releases, "; ", to_string(release) + " on " + list(names));
  Finding finding{.code = FindingCode::mixed_releases,
                  .what = "The nodes run different releases: " + releases + ".",
                  .actions = {{"Finish the upgrade, one node at a time."}}};
  if (!has_all_features(*view.topology) && nodes.begin()->first < kNewestTopologyFormat.release)
    finding.impact = {"The new features cannot be enabled yet."};
  return finding;
}

std::optional<Finding> enable_advice(const ClusterView& view, bool is_mixed) {
  const Topology& topology = *view.topology;
  const auto is_upgraded = [](const Answer& answer) {
    return answer.status && runs_at_least(*answer.status, kNewestTopologyFormat.release);
  };
  if (!has_all_features(topology) && !is_mixed && std::ranges::all_of(view.answers, is_upgraded)) {
    Finding finding{.code = FindingCode::features_off,
                    .what = "All nodes are upgraded, but the new features are off.",
                    .actions = {{.text = "Enabling them rules out a downgrade. To enable them, run:",
                                 .command = AdvisedCommand::for_cluster({"enable"}),
                                 .risk = Risk::lasting}}};
    if (!topology.resilience)
      finding.details = {"With them, a shard with three copies needs two for a write."};
    return finding;
  }
  if (!topology.resilience || !topology.allows_one_copy ||
      std::ranges::none_of(topology.shards, has_spare_copy))
    return {};
  // The plain command keeps this setting.
  return Finding{.code = FindingCode::one_copy_writes,
                 .what = "min_in_sync is 1, so a write may be on one disk only.",
                 .actions = {{.text = "To require two of three copies, run:",
                              .command = AdvisedCommand::for_cluster({"enable", "resilience"})}}};
}

}  // namespace

void add_release_findings(const ClusterView& view, Diagnosis& diagnosis) {
  // An older node can still register itself with --join, like a released `distrikv node add`.
  const TopologyFormat* format = newest_enabled_format(*view.topology);
  for (const Answer& answer : view.answers) {
    if (format != nullptr && answer.status && !runs_at_least(*answer.status, format->release))
      diagnosis.add(outdated_node_problem(answer.node->name, format->release));
  }
  const std::optional<Finding> mixed = mixed_releases_notice(view);
  if (mixed) diagnosis.add(*mixed);
  if (diagnosis.has_problems()) return;
  if (auto advice = enable_advice(view, mixed.has_value())) diagnosis.add(std::move(*advice));
}

}  // namespace dkv
