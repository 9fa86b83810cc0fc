#include "gateway/diagnosis/release_findings.hpp"

#include <algorithm>
#include <string>

#include "messages/compat.hpp"
#include "messages/compat_requests.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

namespace {

bool supports_transactions(const Answer& answer) {
  return answer.status && compat::knows_transactions(*answer.status);
}

bool supports_resilience(const Answer& answer) {
  return answer.status && compat::knows_resilience(*answer.status);
}

std::string outdated_node_problem(const std::string& node, const char* release, const char* feature) {
  return "node " + node + " runs a release before " + release + ", which cannot serve in a cluster with " +
         feature + ". Upgrade it, or run: distrikv node remove " + node;
}

/// One command at most, because resilience includes transactions. May be empty.
std::string enable_advice(const ClusterView& view) {
  const Topology& topology = *view.topology;
  if (!std::ranges::all_of(view.answers, supports_resilience)) {
    if (topology.transactions || !std::ranges::all_of(view.answers, supports_transactions)) return {};
    return "All nodes support transactions across shards, leases and waiting. Enabling them rules out a "
           "downgrade. To enable them, run: distrikv enable transactions";
  }
  if (!topology.resilience) {
    return std::string(
               "All nodes can work around a sick machine, and require two of three copies for a write. ") +
           (topology.transactions ? ""
                                  : "They also support transactions across shards, leases and waiting. ") +
           "Enabling that rules out a downgrade. To enable it, run: distrikv enable resilience";
  }
  if (!topology.allows_one_copy || std::ranges::none_of(topology.shards, has_spare_copy)) return {};
  return "min_in_sync is 1, so a write may be on one disk only. To require two of three copies, run: "
         "distrikv "
         "enable resilience";
}

}  // namespace

void add_release_findings(const ClusterView& view, Diagnosis& diagnosis) {
  // An older node can still register itself with --join, like a released `distrikv node add`.
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    if (view.topology->transactions && !supports_transactions(answer)) {
      diagnosis.problems.push_back(outdated_node_problem(answer.node->name, "0.2.0", "transactions"));
    } else if (view.topology->resilience && !supports_resilience(answer)) {
      diagnosis.problems.push_back(outdated_node_problem(answer.node->name, "0.3.0", "resilience"));
    }
  }
  if (!diagnosis.problems.empty()) return;
  if (std::string advice = enable_advice(view); !advice.empty())
    diagnosis.notices.push_back(std::move(advice));
}

}  // namespace dkv
