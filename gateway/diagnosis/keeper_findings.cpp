#include "gateway/diagnosis/keeper_findings.hpp"

#include "gateway/diagnosis/wire_problems.hpp"

namespace dkv {

std::optional<LostKeepers> find_lost_keepers(const ClusterView& view) {
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const std::string& problem : answer.status->problems) {
      if (finding_from(problem).code == FindingCode::keepers_lost) return LostKeepers{answer.node, problem};
    }
  }
  return std::nullopt;
}

}  // namespace dkv
