// Chooses the node for a new copy. Healing, `node remove`, `shard add` and `rebalance --copies` all use it,
// and differ only in the obstacle that they tolerate. README.md has the order of the criteria.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "topology/plan/capacity.hpp"

namespace dkv {

/// What speaks against a node. The worst comes last.
enum class NodeObstacle : std::uint8_t {
  none,
  unreported,  ///< it has not reported its health
  tight,       ///< the copy would leave less than a quarter of its disk free
  sick,
  no_space,  ///< it is full, or the copy would leave less than a tenth free
  silent,
  drained,
  leaving,
};

struct NewCopy {
  const ShardInfo* shard = nullptr;  // its members are not chosen
  std::vector<NodeId> group{};       // the copies whose zones it should avoid
  std::uint64_t bytes = 0;
  NodeObstacle tolerated = NodeObstacle::none;
};

/// How well a node suits a copy.
struct NodeFit {
  NodeId node;
  NodeObstacle obstacle = NodeObstacle::none;
  unsigned failures = 0;     // of recent stand-ins
  std::size_t crowding = 0;  // copies of the group in its zone
  bool lacks_zone = false;
  std::size_t load = 0;          // its other copies with the same kind of store
  std::uint64_t left_bytes = 0;  // unpromised, once it has the copy
};

/// For a member of the shard, it judges the copy that the node already has.
NodeFit judge_place(const Capacity& capacity, const NewCopy& copy, NodeId node);

/// Whether `one` is worth moving a copy from `other`. More free space alone is not.
bool is_better_place(const NodeFit& one, const NodeFit& other);

/// The best tolerated place that `accepts`, if given, agrees to.
std::optional<NodeFit> choose_place(const Capacity& capacity, const NewCopy& copy,
                                    const std::function<bool(const NodeFit&)>& accepts = {});

/// "d is sick, e is drained": why the first few nodes are not tolerated. Empty if there is no such node.
std::string describe_obstacles(const Capacity& capacity, const NewCopy& copy);

/// Whether less than one part in `parts` of the node's disk is free, and a copy of `bytes` contributes to
/// that. False for a node that does not answer.
bool is_short_of_space(const Capacity& capacity, NodeId node, std::uint64_t bytes, std::uint64_t parts);

}  // namespace dkv
