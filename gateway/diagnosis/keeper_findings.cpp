#include "gateway/diagnosis/keeper_findings.hpp"

#include "messages/lost_keepers.hpp"

namespace dkv {

std::optional<LostKeepers> find_lost_keepers(const ClusterView& view) {
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const std::string& problem : answer.status->problems) {
      if (problem.starts_with(kLostKeepers)) return LostKeepers{answer.node, problem};
    }
  }
  return std::nullopt;
}

}  // namespace dkv
