#include "gateway/common/diagnosis/findings/release_findings.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <map>
#include <optional>
#include <string>

#include "messages/release_number.hpp"
#include "messages/text/list_text.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

namespace {

std::optional<Finding> mixed_releases_notice(const ClusterView& view) {
  std::map<ReleaseNumber, std::vector<std::string>> nodes;
  for (const Answer& answer : view.answers) {
    if (!answer.status || is_unsupported_release(answer.status)) continue;
    if (const auto release = parse_release(answer.status->version))
      nodes[*release].push_back(answer.node->name);
  }
  if (nodes.size() < 2) return {};
  std::string releases;
  for (const auto& [release, names] : nodes)
    join_to(releases, "; ", fmt::format("{} on {}", to_string(release), list(names)));
  return Finding{.code = FindingCode::mixed_releases,
                 .what = fmt::format("The nodes run different releases: {}.", releases),
                 .actions = {{"Finish the upgrade, one node at a time."}}};
}

std::optional<Finding> one_copy_advice(const Topology& topology) {
  if (!topology.allows_one_copy || std::ranges::none_of(topology.shards, has_spare_copy)) return {};
  return Finding{.code = FindingCode::one_copy_writes,
                 .what = "min_in_sync is 1, so a write may be on one disk only.",
                 .actions = {{.text = "To require two of three copies, run:",
                              .command = AdvisedCommand::for_cluster({"min-in-sync", "default"})}}};
}

}  // namespace

Finding outdated_node_problem(const Answer& answer) {
  const std::string& node = answer.node->name;
  const std::string oldest = to_string(kOldestSupportedRelease);
  return {.code = FindingCode::release_outdated,
          .subject = {node},
          .what = fmt::format("node {} runs an unsupported release: {}.", node,
                              answer.status ? answer.status->version : "one before " + oldest),
          .impact = {fmt::format("Only nodes of {} or later may run beside this release.", oldest)},
          .actions = {{"Stop it, and start it with the newest release."},
                      {.text = "To do without it, run:",
                       .command = AdvisedCommand::for_cluster({"node", "remove", node}),
                       .risk = Risk::lasting}}};
}

void add_release_findings(const ClusterView& view, Diagnosis& diagnosis) {
  if (auto mixed = mixed_releases_notice(view)) diagnosis.add(std::move(*mixed));
  if (diagnosis.has_problems()) return;
  if (auto advice = one_copy_advice(*view.topology)) diagnosis.add(std::move(*advice));
}

}  // namespace dkv
