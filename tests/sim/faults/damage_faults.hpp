// Damaged stores and failing disks. While a sound copy is in sync, the cluster must repair itself. Otherwise
// an operator undoes the damage, and nothing may be missing.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

class DamageFaults {
 public:
  explicit DamageFaults(Life& life) : life_(life) {}

  /// Call once, before the first fault.
  void act_as_operator();
  void damage_any_copy();
  void interrupt_disks(NodeId node);
  void break_log(NodeId node);
  /// Whether any of these faults still has an effect.
  bool is_active();

 private:
  Life& life_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  TimePoint outage_ends_{};
};

}  // namespace dkv::sim
