// What the parts of heal_plan() have in common.
#pragma once

#include <optional>
#include <string>

#include "topology/plan/heal_plan.hpp"

namespace dkv {

/// The part of a HealTask that says how far it is.
struct HealProgress {
  HealState state = HealState::working;
  std::string reason{};
  HealTime due{};
};

/// `shard` may be null, and `target` 0.
HealTask heal_task(const Topology& topology, HealSubject subject, const ShardInfo* shard, NodeId node,
                   NodeId target, HealProgress progress);

/// H7: set while healing is off or paused.
std::optional<HealProgress> held_by_operator(const Topology& topology);
/// H6: set while so many nodes are silent that the network is the likelier cause.
std::optional<HealProgress> held_by_outage(const Topology& topology, const HealFacts& facts);

/// H10: how many current copies of the shard must remain when healing deletes one.
std::size_t copies_to_keep(const Topology& topology, const HealFacts& facts, const ShardInfo& shard);
/// H10, for a change of any rule: heal_plan() returns no change for which this holds.
bool deletes_needed_copy(const Topology& topology, const HealFacts& facts, const TopologyChange& change);

/// It answers, is healthy, and is neither drained nor being removed.
bool is_heal_target(const Topology& topology, const HealFacts& facts, NodeId node);
/// It has a current copy, and may be made the primary.
bool is_heal_successor(const Topology& topology, const HealFacts& facts, const ShardInfo& shard, NodeId node);

/// Adds, replaces and removes the stand-ins of a shard that is in `facts`.
void plan_stand_ins(const Capacity& capacity, const HealFacts& facts, const ShardInfo& shard, HealPlan& plan);

}  // namespace dkv
