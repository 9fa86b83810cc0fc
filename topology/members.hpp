// What is asked about the members of a shard and about the keepers, of a state that is known.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"
#include "topology/topology.hpp"

namespace dkv {

inline bool contains(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

/// nullptr when `node` is no keeper's.
inline const Keeper* find_keeper(const Topology& topology, NodeId node) {
  const auto at = std::ranges::find(topology.keepers, node, &Keeper::node);
  return at == topology.keepers.end() ? nullptr : &*at;
}

inline bool is_keeper(const Topology& topology, NodeId node) {
  return find_keeper(topology, node) != nullptr;
}

/// The node's folder as the register knows it; nullptr when it knows none.
inline const MemberFolder* folder_of(const ShardInfo& shard, NodeId node) {
  const auto found = std::ranges::find(shard.folders, node, &MemberFolder::node);
  return found == shard.folders.end() ? nullptr : &*found;
}

/// Whether it is this one that the register knows: what any other had counts for nothing.
inline bool knows_folder(const ShardInfo& shard, NodeId node, std::uint64_t incarnation) {
  const MemberFolder* folder = folder_of(shard, node);
  return folder != nullptr && folder->incarnation == incarnation;
}

/// The register knows it from now on, and no other of that node. They are in the order of their nodes.
inline void set_folder(ShardInfo& shard, NodeId node, std::uint64_t incarnation) {
  std::erase_if(shard.folders, [&](const MemberFolder& folder) { return folder.node == node; });
  const auto place = std::ranges::lower_bound(shard.folders, node, {}, &MemberFolder::node);
  shard.folders.insert(place, {node, incarnation});
}

/// Whether a record that the shard has is its own; empty where all are, because no slot has ever moved.
inline std::function<bool(std::string_view key)> records_of(const Topology& topology, ShardId shard) {
  if (topology.placement == 0) return {};
  return [&topology, shard](std::string_view key) { return topology.owns(shard, key); };
}

/// Where all of a shard's keys live: what is told to who has asked another node.
inline Moved to_primary(const Topology& topology, const ShardInfo& shard) {
  const NodeInfo* primary = topology.find_node(shard.primary);
  DKV_ASSERT(primary != nullptr);
  return {shard.id, shard.name, primary->name, primary->rpc, primary->http, topology.version};
}

}  // namespace dkv
