#include "topology/plan/full_copies.hpp"

#include <algorithm>
#include <functional>

#include "topology/plan/choose_place.hpp"
#include "topology/spare_copy.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

FullCopies::FullCopies(const Capacity& capacity, const ShardInfo& shard, const ShardFacts& known)
    : capacity_(capacity), topology_(capacity.topology()), shard_(shard), known_(known) {
  // A copy has only one stand-in, which is too few for a shard with one copy.
  if (wanted_copies(shard) < 2) return;
  for (const NodeId node : members_of(shard)) {
    if (!known.copies.at(node).is_full) {
      if (will_have_space(node)) with_space_.push_back(node);
    } else if (has_current_copy(shard, node)) {
      full_.push_back(node);
    }
  }
  std::ranges::stable_sort(full_, std::greater{}, [&](NodeId node) { return known.copies.at(node).missing; });
}

/// A current copy that has not answered gets the benefit of the doubt, so that no data moves without need.
bool FullCopies::will_have_space(NodeId node) const {
  const bool is_current = has_current_copy(shard_, node);
  const auto found = capacity_.nodes().find(node);
  if (found == capacity_.nodes().end()) return is_current;
  const NodeFacts& facts = found->second;
  if (is_current) return facts.free_bytes >= facts.low_bytes;
  return facts.fitness < Fitness::sick && capacity_.unpromised_bytes(node) >= facts.low_bytes;
}

bool FullCopies::are_spared_by(const std::vector<NodeId>& others) const {
  return std::ranges::all_of(full_, [&](NodeId node) { return may_spare_copy(topology_, node, others); });
}

/// A disk that was only low needs twice that space, so that its stand-in does not come and go.
bool FullCopies::needs_stand_in(NodeId original) const {
  if (known_.copies.at(original).is_full) return true;
  const auto found = capacity_.nodes().find(original);
  if (found == capacity_.nodes().end()) return false;
  const NodeFacts& facts = found->second;
  const auto is_unwell = [&](const StandIn& pair) {
    return pair.original != original && known_.copies.at(pair.original).well < heal_delay(topology_);
  };
  return facts.is_full ||
         (facts.free_bytes < 2 * facts.low_bytes && std::ranges::any_of(shard_.stand_ins, is_unwell));
}

std::optional<NodeId> FullCopies::next_original() const {
  std::vector<NodeId> nodes = members_of(shard_);
  nodes.insert(nodes.begin(), full_.begin(), full_.end());
  for (const NodeId node : nodes) {
    if (has_current_copy(shard_, node) && !has_space(node) && pair_of(shard_, node) == nullptr &&
        !contains(topology_.leaving, node))
      return node;
  }
  return std::nullopt;
}

FullCopies::Place FullCopies::next_place() const {
  NewCopy copy{&shard_, with_space_, capacity_.bytes_of(shard_.id), NodeObstacle::none};
  const auto has_space_left = [&](const NodeFit& place) {
    return !contains(copy.group, place.node) &&
           place.left_bytes >= capacity_.nodes().at(place.node).low_bytes;
  };
  const auto completes_group = [&](const NodeFit& place) {
    std::vector<NodeId> group = copy.group;
    group.push_back(place.node);
    return has_space_left(place) && are_spared_by(group);
  };
  while (copy.group.size() < wanted_copies(shard_)) {
    const auto last = choose_place(capacity_, copy, completes_group);
    const auto place = last ? last : choose_place(capacity_, copy, has_space_left);
    if (!place) break;
    copy.group.push_back(place->node);
    if (last) return {copy.group[with_space_.size()]};
  }
  if (members_of(shard_).size() == topology_.nodes.size()) return {{}, "every node already has a copy"};
  const std::size_t needed = copies_to_remain(topology_);
  if (copy.group.size() >= needed) return {{}, "the copies with free space would all be in one zone"};
  const std::string why = describe_obstacles(capacity_, copy);
  return {{},
          "writes need " + std::to_string(needed) +
              " copies with free space, and too few nodes can take one" + (why.empty() ? "" : ": " + why)};
}

}  // namespace dkv
