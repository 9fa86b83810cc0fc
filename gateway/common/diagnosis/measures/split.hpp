// Tells a split from a reused address. In a split, nodes with empty data folders have formed their cluster a
// second time, so clients cannot tell the two apart. A cluster that was only made from a similar topology
// file has its nodes at other addresses, although it may have taken over one of them.
#pragma once

#include <algorithm>
#include <string>

#include "topology/topology.hpp"

namespace dkv {

/// Whether both clusters have `node`, and agree on the address of every node that both have.
/// REQUIRES: whole topologies, of two clusters that are foreign to each other.
inline bool is_split_at(const std::string& node, const Topology& one, const Topology& other) {
  const auto is_elsewhere = [&](const NodeInfo& here) {
    const NodeInfo* there = other.find_node(here.name);
    return there != nullptr && there->peer != here.peer;
  };
  return one.id == other.id && one.find_node(node) != nullptr && other.find_node(node) != nullptr &&
         std::ranges::none_of(one.nodes, is_elsewhere);
}

}  // namespace dkv
