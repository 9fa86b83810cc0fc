// Faults that may fork a cluster's history: rollbacks of any nodes, and forced promotions. From the first
// fork on, UniqueWrites replaces the cluster's usual checks.
#pragma once

#include <map>

#include "tests/sim/checks/unique_writes.hpp"
#include "tests/sim/runs/life.hpp"
#include "tests/sim/world/volumes.hpp"

namespace dkv::sim {

class HistoryFaults {
 public:
  explicit HistoryFaults(Life& life) : life_(life) {}

  /// Call once, before the first fault.
  void keep_writing();
  /// A rebuilt register is a violation, also after a fork, until the operator consents in finish().
  void forbid_rebuilds();
  /// Takes snapshots of all machines. The next call rolls some of them back.
  void snapshot_or_roll_back();
  /// The current copies of a shard fail, and an operator promotes a stale one.
  void force_promotion();
  /// All nodes restart, one of them without its volume, which returns later. Another keeper may just have
  /// missed its appointment. Requires a calm cluster.
  void restart_without_a_volume();

  bool has_forked() const { return cluster_.result().forks != 0; }
  /// Replaces Life::finish() after a fork.
  void finish(Duration rest);

 private:
  void fork();
  void roll_back();
  /// Repeats itself, also after the faults have ended.
  void follow_migrations();
  bool have_histories_met();
  void keep_down(NodeId node, Duration time);
  /// Skips the step if the faults have ended by then.
  void after(Duration time, const std::function<void()>& step);

  Life& life_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  UniqueWrites writes_{cluster_};
  MigratedSlots migrated_{world_};
  Volumes volumes_{cluster_};
  std::map<NodeId, MachineImage> snapshots_;
  bool is_following_ = false;
  bool has_consented_ = false;
};

}  // namespace dkv::sim
