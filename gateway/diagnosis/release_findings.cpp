#include "gateway/diagnosis/release_findings.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "messages/release_number.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

namespace {

/// The oldest release that reads the topology, if it has any feature that must be enabled.
std::optional<ReleaseNumber> required_release(const Topology& topology) {
  if (topology.format_9) return kReleaseWithHistories;
  if (topology.format_8) return kReleaseWithHealing;
  if (topology.resilience) return kReleaseWithResilience;
  return topology.transactions ? std::optional(kReleaseWithTransactions) : std::nullopt;
}

std::string outdated_node_problem(const std::string& node, const ReleaseNumber& release) {
  return "node " + node + " runs a release before " + to_string(release) +
         ", whose features this cluster uses, so it cannot serve. Upgrade it, or run: distrikv node remove " +
         node;
}

/// One command at most. May be empty.
std::string enable_advice(const ClusterView& view) {
  const Topology& topology = *view.topology;
  const auto is_upgraded = [](const Answer& answer) {
    return answer.status && runs_at_least(*answer.status, kReleaseWithHistories);
  };
  if (!topology.format_9 && std::ranges::all_of(view.answers, is_upgraded)) {
    return std::string("All nodes are upgraded, but the new features are off. ") +
           (topology.resilience ? "" : "With them, a shard with three copies needs two for a write. ") +
           "Enabling them rules out a downgrade. To enable them, run: distrikv enable";
  }
  if (!topology.resilience || !topology.allows_one_copy ||
      std::ranges::none_of(topology.shards, has_spare_copy))
    return {};
  // The plain command keeps this setting.
  return "min_in_sync is 1, so a write may be on one disk only. To require two of three copies, run: "
         "distrikv enable resilience";
}

}  // namespace

void add_release_findings(const ClusterView& view, Diagnosis& diagnosis) {
  // An older node can still register itself with --join, like a released `distrikv node add`.
  const std::optional<ReleaseNumber> required = required_release(*view.topology);
  for (const Answer& answer : view.answers) {
    if (required && answer.status && !runs_at_least(*answer.status, *required))
      diagnosis.problems.push_back(outdated_node_problem(answer.node->name, *required));
  }
  if (!diagnosis.problems.empty()) return;
  if (std::string advice = enable_advice(view); !advice.empty())
    diagnosis.notices.push_back(std::move(advice));
}

}  // namespace dkv
