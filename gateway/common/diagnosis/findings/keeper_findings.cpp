#include "gateway/common/diagnosis/findings/keeper_findings.hpp"

#include "gateway/common/diagnosis/findings/reported_conditions.hpp"

namespace dkv {

std::optional<LostKeepers> find_lost_keepers(const ClusterView& view) {
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const NodeCondition& problem : node_problems_of(*answer.status)) {
      if (problem.code == kKeepersLostCode) return LostKeepers{answer.node, problem};
    }
  }
  return std::nullopt;
}

}  // namespace dkv
