#include "topology/zones.hpp"

#include <algorithm>
#include <string>

#include "topology/check.hpp"
#include "topology/ranking.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

Result<void> check_zone_name(std::string_view zone) {
  if (is_name(zone)) return {};
  return Error{Errc::bad_request,
               "a zone name must have 1 to 63 characters of a-z, 0-9 and -, and not start with -"};
}

bool has_zones(const Topology& topology) {
  return std::any_of(topology.nodes.begin(), topology.nodes.end(),
                     [](const NodeInfo& node) { return !node.zone.empty(); });
}

std::vector<NodeId> members_of(const ShardInfo& shard) {
  std::vector<NodeId> nodes{shard.primary};
  nodes.insert(nodes.end(), shard.replicas.begin(), shard.replicas.end());
  return nodes;
}

std::vector<NodeId> staying_copies(const Topology& topology, const ShardInfo& shard) {
  std::vector<NodeId> nodes = members_of(shard);
  std::erase_if(nodes,
                [&](NodeId node) { return contains(topology.leaving, node) || is_stand_in(shard, node); });
  return nodes;
}

std::vector<NodeId> staying_keepers(const Topology& topology) {
  std::vector<NodeId> nodes;
  for (const Keeper& keeper : topology.keepers) {
    if (!contains(topology.leaving, keeper.node)) nodes.push_back(keeper.node);
  }
  return nodes;
}

CopyCounts copies_by_node(const Topology& topology) {
  CopyCounts copies;
  for (const ShardInfo& shard : topology.shards) {
    ++copies[shard.primary];
    for (const NodeId node : shard.replicas) ++copies[node];
  }
  return copies;
}

std::size_t count_in_zone_of(const Topology& topology, NodeId node, const std::vector<NodeId>& nodes) {
  const std::string& zone = topology.find_node(node)->zone;
  if (zone.empty()) return 0;
  return static_cast<std::size_t>(std::count_if(
      nodes.begin(), nodes.end(), [&](NodeId other) { return topology.find_node(other)->zone == zone; }));
}

std::optional<NodeId> pick_apart(const Topology& topology, const std::vector<NodeId>& group,
                                 const std::vector<NodeId>& candidates, const CopyCounts& load,
                                 const std::set<NodeId>& unfit) {
  std::vector<RankedNode> ranked;
  for (const NodeId node : candidates) {
    if (contains(group, node)) continue;
    const std::uint64_t crowding =
        2 * count_in_zone_of(topology, node, group) + (topology.find_node(node)->zone.empty() ? 1U : 0U);
    const std::uint64_t cost = crowding << 32 | (load.contains(node) ? load.at(node) : 0);
    ranked.push_back({node, unfit.contains(node) ? Fitness::sick : Fitness::sound, UINT64_MAX - cost});
  }
  return best_candidate(ranked);
}

std::vector<NodeId> default_keepers(const Topology& topology) {
  std::vector<NodeId> nodes;
  nodes.reserve(topology.nodes.size());
  for (const NodeInfo& node : topology.nodes) nodes.push_back(node.id);
  const std::size_t count = nodes.size() >= 5 ? 5 : nodes.size() >= 3 ? 3 : 1;
  std::vector<NodeId> keepers;
  while (keepers.size() < count) {
    const auto next = pick_apart(topology, keepers, nodes);
    DKV_ASSERT(next.has_value());
    keepers.push_back(*next);
  }
  std::sort(keepers.begin(), keepers.end());
  return keepers;
}

}  // namespace dkv
