// Checks rule H10 without the planner's code: unless an operator has asked for it, no steward proposes to
// delete a current copy that its shard needs.
#pragma once

#include <map>
#include <set>
#include <string>

#include "actors/runtime/message.hpp"
#include "topology/topology.hpp"

namespace dkv::sim {

class HealCheck {
 public:
  /// Returns a violation, or an empty string.
  std::string observe(const Envelope& envelope);

 private:
  std::string judge(const Topology& topology, const ShardEdit& edit) const;

  std::map<NodeId, TopologyPtr> known_;                    // to each node's steward
  std::set<std::pair<std::string, std::string>> ordered_;  // removals, by shard and node. No shard: all
};

}  // namespace dkv::sim
