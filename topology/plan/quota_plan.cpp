#include "topology/plan/quota_plan.hpp"

#include <algorithm>

#include "topology/plan/plan_step.hpp"

namespace dkv {

const Quota* find_quota(const Topology& topology, std::string_view prefix) {
  const auto found = std::ranges::find(topology.quotas, prefix, &Quota::prefix);
  return found == topology.quotas.end() ? nullptr : &*found;
}

Result<Step> next_quota_step(const Topology& topology, const rpc::Control& command) {
  std::vector<Quota> quotas = topology.quotas;
  std::erase_if(quotas, [&](const Quota& old) { return old.prefix == command.quota.prefix; });
  if (command.action == rpc::ControlAction::set_quota)
    quotas.insert(std::ranges::lower_bound(quotas, command.quota.prefix, {}, &Quota::prefix), command.quota);
  if (quotas == topology.quotas) return Step{};
  TopologyChange change = layout_of(topology);
  change.layout->quotas = std::move(quotas);
  return checked(topology, std::move(change));
}

}  // namespace dkv
