#include "topology/plan/choose_keeper.hpp"

#include <set>

#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

std::vector<NodeId> seat_takers(const Topology& topology, const NodeSurvey& nodes) {
  std::vector<NodeId> takers;
  for (const NodeInfo& node : topology.nodes) {
    if (nodes.contains(node.id) && !is_keeper(topology, node.id) && !is_drained(topology, node.id) &&
        !contains(topology.leaving, node.id))
      takers.push_back(node.id);
  }
  return takers;
}

std::optional<NodeId> choose_keeper(const Topology& topology, const NodeSurvey& nodes,
                                    const std::vector<NodeId>& group) {
  std::set<NodeId> unfit;
  for (const auto& [node, facts] : nodes) {
    if (facts.is_full || facts.fitness >= Fitness::sick) unfit.insert(node);
  }
  return pick_apart(topology, group, seat_takers(topology, nodes), {}, unfit);
}

}  // namespace dkv
