// The steps of scripts in which machines are rolled back, or promoted by force.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "tests/sim/checks/unique_writes.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/world/volumes.hpp"

namespace dkv::sim {

inline constexpr NodeId kFourth{4};

/// A new cluster whose history will fork. UniqueWrites replaces the usual checks.
class Fork {
 public:
  explicit Fork(FailoverCluster& simulated) : cluster(simulated), world(simulated.world()) {
    settle(cluster);
    cluster.end_checks();
    world.at(world.now() + 24h, [writes = writes_] {});  // replies may arrive after the script has ended
    write(3);
  }

  void require(bool holds, const std::string& otherwise) const {
    if (!holds) cluster.result().violations.push_back(otherwise);
  }
  void await(const std::string& what, const std::function<bool()>& holds) const {
    cluster.run_until(what, 30s, holds);
    require(holds(), "it did not come to this: " + what);
  }
  void await_leader() const {
    await("a primary serves", [&] { return cluster.leader(kShard) != NodeId{}; });
    cluster.run_for(2s);
  }
  void write(int keys) {
    for (int i = 0; i < keys; ++i) {
      writes_->write();
      cluster.run_for(30ms);
    }
  }
  void command(NodeId node, rpc::Control control) const { run_command(cluster, node, std::move(control)); }
  /// Each step is a topology version without an epoch.
  void raise_version(NodeId node, std::uint64_t steps) const {
    for (std::uint64_t i = 1; i <= steps; ++i)
      command(node, {rpc::ControlAction::set_healing, "", "", {}, 3'600'000 + 1'000 * i});
  }
  void hand_over(NodeId to) const {
    await("the successor is in sync", [&] { return in_sync(cluster, to) || cluster.leader(kShard) == to; });
    cluster.hand_over(kShard, cluster.leader(kShard), to);
    await("the successor leads", [&] { return cluster.leader(kShard) == to; });
    cluster.run_for(1s);
  }
  void empty_first_shard() const {
    cluster.move_all(kShard, ShardId{2});
    await("the slots have left", [&] { return std::ranges::count(cluster.newest()->slots, kShard) == 0; });
    cluster.run_for(2s);
  }
  void return_one_slot() const {
    SlotMap goal = cluster.newest()->slots;
    goal[0] = kShard;
    cluster.set_goal(goal, kC);
    await("one slot has returned", [&] { return cluster.newest()->slots == goal; });
    cluster.run_for(2s);
  }
  void crash_all() const {
    for (const NodeInfo& node : world.topology().nodes) cluster.crash(node.id);
  }
  void snapshot() {
    for (const NodeInfo& node : world.topology().nodes) images_[node.id] = world.snapshot(node.id);
    writes_->on_snapshot();
  }
  void roll_back(std::initializer_list<NodeId> nodes) {
    for (const NodeId node : nodes) {
      cluster.crash(node);
      world.roll_back(node, images_.at(node));
      world.start(node);
    }
    writes_->on_rollback();
  }
  void note_lost_volumes() { writes_->on_rollback(); }
  void excuse_all_slots() { writes_->excuse_migrated(SlotBits{}.set()); }
  /// All nodes meet, and an operator follows their advice. No write is gone, and the copies agree.
  void reunite(UniqueWrites::OldFolders old = UniqueWrites::OldFolders::counted) {
    meet(old);
    for (const std::string& limit : cluster.result().exceptions) require(false, limit);
  }
  /// The same, for a script that shows a known limit.
  void reunite_with_losses() {
    meet(UniqueWrites::OldFolders::counted);
    require(!cluster.result().exceptions.empty(), "the check has not met the limit");
  }

  FailoverCluster& cluster;
  SimWorld& world;

 private:
  void meet(UniqueWrites::OldFolders old) {
    world.heal();
    for (int attempt = 0; attempt < 3; ++attempt) {
      cluster.run_for(12s);
      resolve_conflicts(cluster);
    }
    cluster.run_for(15s);
    for (const std::string& problem : writes_->judge(old)) require(false, problem);
  }

  std::shared_ptr<UniqueWrites> writes_ = std::make_shared<UniqueWrites>(cluster);
  std::map<NodeId, MachineImage> images_;
};

/// With one keeper, on a node of its own.
inline Scenario on_two_shards(const char* name, void (*script)(FailoverCluster&), std::size_t members = 2) {
  return {.name = name, .script = script, .members = members, .keepers = 1, .shards = 2};
}

}  // namespace dkv::sim
