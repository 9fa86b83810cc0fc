#include "topology/plan/choose_place.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "messages/text/list_text.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

/// A copy does not matter to a disk that has this many times its size free. Healing adds copies by the first
/// and removes them by the second, so that a copy that was removed does not return.
constexpr std::uint64_t kNegligibleNewCopy = 100;
constexpr std::uint64_t kNegligibleCopy = 20;

/// H4
NodeObstacle space_obstacle(const NodeFacts& node, std::uint64_t left_bytes, std::uint64_t copy_bytes) {
  if (node.is_full) return NodeObstacle::no_space;
  if (left_bytes >= node.total_bytes / 4 || left_bytes / kNegligibleNewCopy > copy_bytes)
    return NodeObstacle::none;
  const bool fits = left_bytes >= node.total_bytes / 10 || left_bytes / kNegligibleCopy > copy_bytes;
  return fits ? NodeObstacle::tight : NodeObstacle::no_space;
}

NodeObstacle health_obstacle(const NodeFacts& node) {
  if (node.fitness == Fitness::sound) return NodeObstacle::none;
  return node.fitness == Fitness::doubtful ? NodeObstacle::unreported : NodeObstacle::sick;
}

/// Lower is better.
auto rank_of_place(const NodeFit& place) {
  return std::tuple(std::max(place.obstacle, NodeObstacle::tight), place.failures, place.crowding,
                    place.obstacle == NodeObstacle::tight, place.lacks_zone, place.load);
}

/// Free space counts in powers of two, so that the choice among similar disks is repeatable.
bool is_preferred(const NodeFit& one, const NodeFit& other) {
  if (rank_of_place(one) != rank_of_place(other)) return is_better_place(one, other);
  return std::bit_width(one.left_bytes) > std::bit_width(other.left_bytes);
}

const char* obstacle_text(NodeObstacle obstacle) {
  switch (obstacle) {
    case NodeObstacle::unreported:
      return " has not reported its health";
    case NodeObstacle::sick:
      return " is sick";
    case NodeObstacle::silent:
      return " does not answer";
    case NodeObstacle::drained:
      return " is drained";
    case NodeObstacle::leaving:
      return " is being removed";
    default:
      return " has too little free space";
  }
}

}  // namespace

NodeFit judge_place(const Capacity& capacity, const NewCopy& copy, NodeId node) {
  const Topology& topology = capacity.topology();
  const bool has_copy = is_member(*copy.shard, node);
  NodeFit place{.node = node,
                .obstacle = NodeObstacle::silent,
                .crowding = count_in_zone_of(topology, node, copy.group),
                .lacks_zone = topology.find_node(node)->zone.empty(),
                .load = capacity.copies_on(node, copy.shard->store) - (has_copy ? 1U : 0U)};
  if (const auto known = capacity.nodes().find(node); known != capacity.nodes().end()) {
    const NodeFacts& facts = known->second;
    place.failures = facts.failed_stand_ins;
    place.obstacle = health_obstacle(facts);
    if (copy.shard->store != StoreKind::memory) {
      place.left_bytes = capacity.unpromised_bytes(node);
      if (!has_copy) place.left_bytes -= std::min(place.left_bytes, copy.bytes);
      place.obstacle = std::max(place.obstacle, space_obstacle(facts, place.left_bytes, copy.bytes));
    }
  }
  if (is_drained(topology, node)) place.obstacle = NodeObstacle::drained;
  if (contains(topology.leaving, node)) place.obstacle = NodeObstacle::leaving;
  return place;
}

bool is_better_place(const NodeFit& one, const NodeFit& other) {
  return rank_of_place(one) < rank_of_place(other);
}

std::optional<NodeFit> choose_place(const Capacity& capacity, const NewCopy& copy,
                                    const std::function<bool(const NodeFit&)>& accepts) {
  std::optional<NodeFit> best;
  for (const NodeInfo& node : capacity.topology().nodes) {
    if (is_member(*copy.shard, node.id)) continue;
    const NodeFit place = judge_place(capacity, copy, node.id);
    if (place.obstacle > copy.tolerated || (accepts && !accepts(place))) continue;
    if (!best || is_preferred(place, *best)) best = place;
  }
  return best;
}

std::string describe_obstacles(const Capacity& capacity, const NewCopy& copy) {
  constexpr std::size_t kMaxNamed = 4;
  std::string text;
  std::size_t named = 0;
  for (const NodeInfo& node : capacity.topology().nodes) {
    if (is_member(*copy.shard, node.id)) continue;
    const NodeObstacle obstacle = judge_place(capacity, copy, node.id).obstacle;
    if (obstacle <= copy.tolerated) continue;
    if (named++ == kMaxNamed) return text + ", and so on";
    join_to(text, ", ", node.name + obstacle_text(obstacle));
  }
  return text;
}

bool is_short_of_space(const Capacity& capacity, NodeId node, std::uint64_t bytes, std::uint64_t parts) {
  if (!capacity.nodes().contains(node)) return false;
  const std::uint64_t free_bytes = capacity.reclaimed_free_bytes(node);
  return free_bytes < capacity.nodes().at(node).total_bytes / parts && free_bytes / kNegligibleCopy < bytes;
}

}  // namespace dkv
