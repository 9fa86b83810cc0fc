#include "gateway/diagnosis/resilience_findings.hpp"

#include <algorithm>

#include "messages/compat.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

void add_resilience_findings(const ClusterView& view, Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  const auto is_upgraded = [](const Answer& answer) {
    return answer.status && compat::knows_resilience(*answer.status);
  };
  for (const Answer& answer : view.answers) {
    // add_transaction_findings() reports the still older releases.
    if (topology.resilience && answer.status && answer.status->disk && !is_upgraded(answer))
      diagnosis.problems.push_back("node " + answer.node->name +
                                   " runs a release before 0.3.0, which cannot serve in a cluster with "
                                   "resilience. Upgrade it, or run: distrikv node remove " +
                                   answer.node->name);
  }
  if (!diagnosis.problems.empty() || !std::ranges::all_of(view.answers, is_upgraded)) return;
  if (!topology.resilience) {
    diagnosis.notices.emplace_back(
        "All nodes can work around a sick machine, and require two of three copies for a write. Enabling "
        "that rules out a downgrade. To enable it, run: distrikv enable resilience");
  } else if (topology.allows_one_copy && std::ranges::any_of(topology.shards, has_spare_copy)) {
    diagnosis.notices.emplace_back(
        "min_in_sync is 1, so a write may be on one disk only. To require two of three copies, run: distrikv "
        "enable resilience");
  }
}

}  // namespace dkv
