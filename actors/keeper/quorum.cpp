#include "actors/keeper/quorum.hpp"

#include "topology/history.hpp"

namespace dkv {

bool counts(const Topology& topology, NodeId node, const peer::KeeperIdentity& keeper,
            const RegisterRules& rules) {
  const Keeper* named = find_keeper(topology, node);
  if (named == nullptr || !rules.tell_folders_apart) return named != nullptr;
  return named->incarnation == keeper.incarnation && named->since == keeper.since;
}

std::size_t majority_of(std::size_t keepers, const RegisterRules& rules) {
  const std::size_t majority = keepers / 2 + 1;
  return rules.need_majority || majority == 1 ? majority : majority - 1;
}

std::vector<NodeId> replaced_majority(const Topology& topology,
                                      const std::map<NodeId, peer::KeeperIdentity>& folders) {
  std::vector<NodeId> replaced;
  for (const Keeper& keeper : topology.keepers) {
    const auto folder = folders.find(keeper.node);
    if (folder != folders.end() && keeper.incarnation != 0 &&
        folder->second.incarnation != keeper.incarnation)
      replaced.push_back(keeper.node);
  }
  if (2 * replaced.size() < topology.keepers.size()) replaced.clear();
  return replaced;
}

bool supersedes(const TopologyPtr& one, const TopologyPtr& other, const RegisterRules& rules) {
  return one && other && rules.yield_to_later && is_later_history(*one, *other);
}

}  // namespace dkv
