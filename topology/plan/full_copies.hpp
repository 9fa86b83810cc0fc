// A full copy that is in sync stops the writes of its shard, until enough other copies have free space (G3,
// G4). This class works out which stand-ins would give the shard those copies.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "topology/members.hpp"
#include "topology/plan/heal_plan.hpp"

namespace dkv {

class FullCopies {
 public:
  /// `node` is 0 if there is no place, and `obstacle` then says why.
  struct Place {
    NodeId node{};
    std::string obstacle{};
  };

  /// The arguments must outlive it.
  FullCopies(const Capacity& capacity, const ShardInfo& shard, const ShardFacts& known);

  /// A current copy is full, and the other members are too few to drop it, even when they have filled.
  bool stop_writes() const { return !are_spared_by(with_space_); }
  /// The copy on this member counts among those that let a full one be dropped.
  bool has_space(NodeId node) const { return contains(with_space_, node); }
  /// H3: `original` is current, but too short of space to do without its stand-in.
  bool needs_stand_in(NodeId original) const;

  // These require stop_writes().

  /// The copy that has been full for the longest time.
  NodeId fullest() const { return full_.front(); }
  /// The next current copy that needs a stand-in: a full one, or else one with too little space to count.
  std::optional<NodeId> next_original() const;
  /// H4: the node for the next stand-in, provided that there are nodes for all that writes need.
  Place next_place() const;

 private:
  bool will_have_space(NodeId node) const;
  bool are_spared_by(const std::vector<NodeId>& others) const;

  const Capacity& capacity_;
  const Topology& topology_;
  const ShardInfo& shard_;
  const ShardFacts& known_;
  std::vector<NodeId> full_;  // current copies
  std::vector<NodeId> with_space_;
};

}  // namespace dkv
