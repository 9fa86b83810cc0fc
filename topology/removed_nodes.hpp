// A topology may lack a node because an operator has removed it, or because the register was rolled back to a
// time before it joined. The list of removed nodes tells the two apart (N11).
#pragma once

#include <cstddef>
#include <vector>

#include "topology/history.hpp"
#include "topology/members.hpp"

namespace dkv {

inline constexpr std::size_t kMaxRemovedNodes = 64;

/// Call before `remaining` replaces the topology's nodes.
inline void record_removed_nodes(Topology& topology, const std::vector<NodeInfo>& remaining) {
  std::vector<NodeId>& removed = topology.removed_nodes;
  for (const NodeInfo& node : topology.nodes) {
    if (std::ranges::find(remaining, node.id, &NodeInfo::id) != remaining.end()) continue;
    if (removed.size() == kMaxRemovedNodes) removed.erase(removed.begin());
    removed.push_back(node.id);
  }
}

/// Whether `newer` lacks a node of `known`, and provably has not removed it.
inline bool has_forgotten_node(const Topology& newer, const Topology& known, NodeId node) {
  if (!known.format_9 || !newer.format_9 || newer.version < known.version) return false;
  const std::vector<NodeId>& removed = newer.removed_nodes;
  const bool reaches_back =
      removed.size() < kMaxRemovedNodes || contains(known.removed_nodes, removed.front());
  return known.find_node(node) != nullptr && newer.find_node(node) == nullptr && reaches_back &&
         !contains(removed, node);
}

/// Whether `other` has a node that `known` has removed, although no operator has preferred its history.
inline bool revives_removed_node(const Topology& other, const Topology& known) {
  return !is_later_history(other, known) && std::ranges::any_of(known.removed_nodes, [&](NodeId node) {
    return other.find_node(node) != nullptr;
  });
}

}  // namespace dkv
