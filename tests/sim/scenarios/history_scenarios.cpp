// Two histories meet: after a rollback of machines, or when the folders of a rebuilt register return (N1 to
// N11).
#include <map>
#include <memory>
#include <utility>

#include "tests/sim/checks/unique_writes.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/world/volumes.hpp"
#include "topology/codec.hpp"
#include "topology/lineage.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

constexpr NodeId kFourth{4};

/// A new cluster whose history will fork. UniqueWrites replaces the usual checks.
class Fork {
 public:
  explicit Fork(FailoverCluster& simulated, bool has_newest_format = true)
      : cluster(simulated), world(simulated.world()) {
    world.start_options().starts_with_transactions = has_newest_format;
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
  void command(NodeId node, rpc::Control control) const {
    world.tell({node, Role::router, {}}, {node, Role::steward, {}}, ChangeLayout{0, std::move(control)});
    cluster.run_for(2s);
  }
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
  /// All nodes meet, and an operator follows their advice. No write is gone, and the copies agree.
  void reunite(UniqueWrites::OldFolders old = UniqueWrites::OldFolders::counted) {
    world.heal();
    for (int attempt = 0; attempt < 3; ++attempt) {
      cluster.run_for(12s);
      resolve_conflicts(cluster);
    }
    cluster.run_for(15s);
    for (const std::string& problem : writes_->judge(old)) require(false, problem);
  }

  FailoverCluster& cluster;
  SimWorld& world;

 private:
  std::shared_ptr<UniqueWrites> writes_ = std::make_shared<UniqueWrites>(cluster);
  std::map<NodeId, MachineImage> images_;
};

/// Both histories then count their versions alike, as they otherwise do by rare chance.
void skip_no_versions(NodeOptions& options) { options.member_rules.skip_versions = SafetyRule::disabled(); }

void repeated_epoch_has_another_name(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.crash_all();
  fork.snapshot();
  fork.world.start_all();
  fork.await_leader();
  fork.write(5);
  const Epoch first = cluster.newest_of(kShard).epoch;
  fork.crash_all();
  fork.roll_back({kA, kB});
  fork.await_leader();
  fork.require(cluster.newest_of(kShard).epoch == first, "the epoch's number was not repeated");
  fork.cluster.run_for(2s);
  fork.write(10);
  fork.reunite();
}

/// C's topology wins. To its primary, A and B merely look far behind.
void trimmed_log_proves_nothing(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  fork.raise_version(kA, 8);
  fork.hand_over(kC);
  for (int i = 0; i < 300; ++i) {
    cluster.put(kC, "key-" + std::to_string(i % 8), std::string(200, 'v'));
    cluster.run_for(10ms);
  }
  cluster.cut_off(kC, true);
  fork.roll_back({kA, kB});
  cluster.run_for(2s);
  fork.await_leader();
  cluster.run_for(2s);
  fork.write(10);
  fork.reunite();
}

void versions_do_not_repeat_after_a_rollback(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.crash_all();
  fork.snapshot();
  std::set<Epoch> epochs;
  for (int history = 0; history < 4; ++history) {
    fork.crash_all();
    fork.roll_back({kA, kB, kC});
    fork.await_leader();
    epochs.insert(cluster.newest_of(kShard).epoch);
  }
  fork.require(epochs.size() >= 3, "the histories have the same epochs");
}

/// A and B win with a higher version, but a lower epoch than C's.
void higher_epoch_is_outbid(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  for (const NodeId node : {kB, kC, kA}) fork.hand_over(node);
  fork.write(5);
  cluster.crash(kC);
  fork.roll_back({kA, kB});
  fork.await_leader();
  fork.raise_version(kA, 8);
  fork.write(5);
  fork.reunite();
}

/// C misses that its seat has moved, and then forms a majority with B, which is rolled back. The keepers
/// have no copies, so only the register can notice.
void two_majorities_converge(FailoverCluster& cluster) {
  constexpr NodeId kKeeperA{4};
  constexpr NodeId kKeeperB{5};
  constexpr NodeId kKeeperC{6};
  Fork fork(cluster);
  fork.raise_version(kA, 1);
  fork.snapshot();
  cluster.crash(kKeeperC);
  cluster.run_for(3s);
  fork.command(kA, {rpc::ControlAction::give_keepers, "", "", {"node-4", "node-5", "node-3"}});
  fork.await("the seat has moved", [&] { return !is_keeper(*cluster.newest(), kKeeperC); });
  for (int round = 0; round < 20; ++round) {  // each start raises the ballots
    cluster.crash(kKeeperA);
    fork.world.start(kKeeperA);
    cluster.run_for(300ms);
  }
  for (const NodeId one : {kA, kB, kKeeperB, kKeeperC}) {
    for (const NodeId other : {kC, kKeeperA}) cluster.set_cut(one, other, true, true, true);
  }
  fork.roll_back({kA, kB, kKeeperB});
  fork.world.start(kKeeperC);
  fork.await_leader();
  fork.raise_version(kA, 6);
  fork.write(5);
  fork.world.heal();
  cluster.run_for(20s);
  const auto change_at = [&](NodeId node) { return cluster.member(node, kShard)->topology()->change; };
  fork.require(change_at(kA) == change_at(kC), "the two registers stay apart");
  fork.reunite();
}

/// A and two keepers return to the topology of the file, which wins. The third is a keeper on both sides, but
/// polls only its own. No shard has copies on both.
void unchanged_topology_reaches_the_other_majority(FailoverCluster& cluster) {
  constexpr NodeId kFifth{5};
  constexpr NodeId kSixth{6};
  Fork fork(cluster);
  fork.snapshot();
  fork.await("the seats have moved", [&] {
    fork.command(kC, {rpc::ControlAction::give_keepers, "", "", {"node-2", "node-3", "node-6"}});
    return is_keeper(*cluster.newest(), kB) && is_keeper(*cluster.newest(), kC);
  });
  for (const NodeId one : {kA, kFourth, kFifth}) {
    for (const NodeId other : {kB, kC, kSixth}) cluster.set_cut(one, other, true, true, true);
  }
  fork.roll_back({kA, kFourth, kFifth});
  cluster.run_for(10s);
  fork.write(10);
  fork.world.heal();
  cluster.run_for(20s);
  fork.require(fork.world.topology_at(kA)->change == fork.world.topology_at(kC)->change,
               "the two registers stay apart");
  fork.reunite();
}

/// C's new keeper misses its appointment and one more change. Then all restart, and B without its volume.
void stuck_register_waits_for_consent(FailoverCluster& cluster) {
  Fork fork(cluster);
  cluster.crash(kC);
  fork.world.put_back(kC, ShardId{}, {});
  fork.world.hide_topologies(kC, fork.world.now() + 12s);
  fork.world.start(kC);
  cluster.run_for(5s);
  fork.hand_over(kB);
  fork.write(5);
  fork.crash_all();
  Volumes volumes(cluster);
  volumes.unmount(kB);
  fork.note_lost_volumes();
  fork.world.start_all();
  cluster.run_for(40s);
  fork.require(!has_register_restarted(*cluster.newest()), "the register was rebuilt without consent");
  fork.require(cluster.leader(kShard) == NodeId{}, "the register is not stuck");
  fork.reunite();
}

/// A's seat moves while it is down. Then all nodes fail, and only A and B return.
void missing_nodes_are_given_up_after_a_seat_has_moved(FailoverCluster& cluster) {
  Fork fork(cluster);
  cluster.crash(kA);
  cluster.run_for(5s);
  fork.command(kB, {rpc::ControlAction::give_keepers, "", "", {"node-4", "node-2", "node-3"}});
  fork.await("the seat has moved", [&] { return is_keeper(*cluster.newest(), kFourth); });
  cluster.run_for(2s);
  fork.crash_all();
  for (const NodeId node : {kA, kB}) fork.world.start(node);
  cluster.run_for(5s);
  const NodeId asked = cluster.random().chance(500'000) ? kA : kB;
  fork.await("the promoted copy leads", [&] {
    if (cluster.leader(kShard) == asked) return true;
    fork.world.tell({asked, Role::router, {}}, {asked, Role::member, kShard}, ForcePromotion{0, true});
    cluster.run_for(4s);
    return false;
  });
}

/// The old volumes of A and B return after C has rebuilt the register, with or without raised epochs.
template <bool IsRaised>
void replaced_register_stops(FailoverCluster& cluster) {
  Fork fork(cluster);
  if (IsRaised) fork.command(kA, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  cluster.run_for(3s);
  cluster.crash(kC);
  if (IsRaised) fork.command(kA, {rpc::ControlAction::raise_epochs, "", "", {}, 2 * kFirstRaisedVersion});
  cluster.run_for(3s);
  fork.write(5);
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB}) volumes.unmount(node);
  fork.world.start_all();
  cluster.run_for(5s);
  rebuild_keepers(fork.world, kC);
  fork.await_leader();
  cluster.run_for(3s);
  fork.write(5);
  const std::uint64_t history = cluster.newest()->history;
  cluster.crash(kC);
  volumes.mount_all();
  fork.note_lost_volumes();
  fork.await_leader();
  fork.write(5);
  fork.world.start(kC);
  cluster.run_for(20s);
  fork.require(cluster.leader(kShard) == NodeId{}, "the replaced register still has a primary");
  fork.require(cluster.newest()->history <= history, "the register was rebuilt without consent");
  fork.reunite();
  fork.require(cluster.newest()->history > history, "the later history has not won");
}

/// The fourth node has got a copy since the snapshot, and has the only one that was not rolled back.
void removed_copy_is_kept_without_proof(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.raise_version(kA, 1);
  fork.snapshot();
  fork.command(kA, {rpc::ControlAction::add_copy, "shard-1", "node-4"});
  fork.await("the new copy is in sync", [&] { return in_sync(cluster, kFourth); });
  fork.write(5);
  cluster.crash(kFourth);
  fork.roll_back({kA, kB, kC, NodeId{5}, NodeId{6}});  // with most keepers
  fork.await_leader();
  fork.raise_version(kA, 6);
  // If it reached the primary before it ends, it would set its writes aside (N2).
  for (const NodeId node : {kA, kB, kC}) cluster.set_cut(node, kFourth, true, true, true);
  fork.world.start(kFourth);
  cluster.run_for(8s);
  fork.reunite();
}

/// The slots have moved to the second shard since the snapshot, and only its node is not rolled back.
void forgotten_migration_is_set_aside(FailoverCluster& cluster) {
  constexpr ShardId kDestination{2};
  Fork fork(cluster);
  fork.snapshot();
  cluster.move_all(kShard, kDestination);
  fork.await("the slots have moved", [&] { return cluster.newest()->slots[0] == kDestination; });
  cluster.run_for(2s);
  fork.write(10);
  cluster.crash(kB);
  fork.roll_back({kA, kC});
  fork.await_leader();
  fork.raise_version(kA, 8);
  fork.reunite();
}

/// The first shard is emptied, and perhaps removed. Rolled back with the keeper, it then takes more writes.
/// But the topology that B remembers wins.
template <bool IsRemoved, bool IsIdle = false>
void migration_of_another_history_proves_nothing(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  // The winning epoch is the higher one, so no cut reveals the fork.
  const auto raise_epochs = [&] {
    fork.command(kB, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  };
  if (!IsIdle) raise_epochs();
  fork.await_leader();
  IsRemoved ? fork.command(kB, {rpc::ControlAction::remove_shard, "shard-1", ""})
            : cluster.move_all(kShard, ShardId{2});
  fork.await("the slots have moved", [&] {
    const TopologyPtr newest = cluster.newest();
    return IsRemoved ? newest->find_shard(kShard) == nullptr : std::ranges::count(newest->slots, kShard) == 0;
  });
  if (IsIdle) raise_epochs();  // the source's log had not grown since the snapshot
  cluster.run_for(2s);
  cluster.cut_off(kB, true);
  fork.roll_back({kA, kC});
  cluster.run_for(5s);
  fork.write(20);
  fork.reunite();
}

/// In the topology that B remembers, A has lost all slots and got one back. So the last epoch of A, which is
/// rolled back and leads, began with a migration.
void foreign_migration_ends_the_term(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  fork.command(kB, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  fork.await_leader();
  fork.empty_first_shard();
  fork.return_one_slot();
  cluster.cut_off(kB, true);
  fork.roll_back({kA, kC});
  cluster.run_for(5s);
  fork.write(20);
  fork.reunite();
}

/// How a copy that was not rolled back comes to lead again.
enum class Comeback : std::uint8_t {
  alone,        ///< the other copy has stayed down, and the register has forgotten the migration
  by_topology,  ///< the other copy has taken writes, but its topology loses
  by_force,     ///< the other copy has taken writes, and its topology wins
};

/// A has deleted the records that migrated since the snapshot, and only A is not rolled back.
template <Comeback How>
void deletes_of_a_lost_migration_prove_nothing(FailoverCluster& cluster) {
  constexpr NodeId kKeeper{5};
  Fork fork(cluster);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  if (How == Comeback::by_topology)
    fork.command(kC, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  fork.await_leader();
  fork.empty_first_shard();
  cluster.crash(kA);
  fork.roll_back({kB, kC, kFourth, kKeeper});
  if (How == Comeback::alone) cluster.crash(kB);
  cluster.run_for(5s);
  fork.raise_version(kC, 6);
  fork.write(10);
  cluster.crash(kB);
  fork.world.start(kA);
  if (How == Comeback::by_force) {
    cluster.run_for(8s);
    cluster.force_promotion(kShard, kA);
  }
  fork.await_leader();
  fork.reunite(UniqueWrites::OldFolders::ignored);
}

/// All copies of the destination are rolled back, but not the keeper. If `IsRemoved`, the source
/// is gone, and B's old copy must stay. Otherwise B follows A, which has deleted the records.
template <bool IsRemoved>
void destination_is_rolled_back(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  IsRemoved ? fork.command(kC, {rpc::ControlAction::remove_shard, "shard-1", ""})
            : cluster.move_all(kShard, ShardId{2});
  fork.await("the slots have moved",
             [&] { return std::ranges::count(cluster.newest()->slots, kShard) == 0; });
  cluster.run_for(8s);
  fork.roll_back({kB, kC, kFourth});
  fork.reunite();
}

/// B was in sync while the records migrated, but not when one slot returned.
void rolled_back_replica_has_missed_the_last_migration(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  fork.empty_first_shard();
  cluster.crash(kB);
  fork.await("B is dropped", [&] { return !in_sync(cluster, kB); });
  fork.return_one_slot();
  fork.roll_back({kB, kC, kFourth});
  fork.reunite();
}

/// The topology that C remembers wins, so A sets its records aside and deletes them. By the time that B
/// returns, another rollback could have taken that file.
void lagging_replica_keeps_records_of_lost_slots(FailoverCluster& cluster) {
  constexpr NodeId kKeeper{5};
  Fork fork(cluster);
  fork.snapshot();
  fork.command(kC, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  fork.await_leader();
  cluster.crash(kB);
  fork.await("B is dropped", [&] { return !in_sync(cluster, kB); });
  fork.empty_first_shard();
  cluster.cut_off(kC, true);
  fork.roll_back({kA, kB, kFourth, kKeeper});
  fork.await_leader();
  fork.write(10);
  cluster.crash(kB);
  cluster.run_for(3s);
  fork.write(3);
  cluster.cut_off(kC, false);
  fork.await("A saves its records", [&] { return !keys_set_aside(cluster, kA, kShard).empty(); });
  cluster.run_for(3s);
  fork.reunite();
  fork.require(!keys_set_aside(cluster, kB, kShard).empty(), "B has given up records that no shard has");
}

/// The slots leave while B leads without the last writes. Topology format 7 records neither cut nor
/// migration.
void second_forced_primary_saves_its_records(FailoverCluster& cluster) {
  Fork fork(cluster, false);
  const auto force = [&](NodeId from, NodeId to) {
    cluster.crash(from);
    fork.world.start(to);
    cluster.run_for(3s);
    cluster.force_promotion(kShard, to);
    fork.await_leader();
  };
  cluster.crash(kB);
  fork.await("B is dropped", [&] { return !in_sync(cluster, kB); });
  fork.write(10);
  force(kA, kB);
  fork.empty_first_shard();
  force(kB, kA);
  fork.reunite();
}

/// The destination was cut after the source's epoch began, but before it got the source's records.
void earlier_cut_keeps_no_removed_copy(FailoverCluster& cluster) {
  constexpr ShardId kDestination{2};
  Fork fork(cluster);
  cluster.crash(kFourth);
  cluster.run_for(3s);
  cluster.crash(kC);
  fork.world.start(kFourth);
  cluster.run_for(3s);
  cluster.force_promotion(kDestination, kFourth);
  fork.await("the forced copy leads", [&] { return cluster.leader(kDestination) == kFourth; });
  fork.require(cluster.newest_of(kDestination).cut > cluster.newest_of(kShard).epoch, "there is no cut");
  fork.world.start(kC);
  cluster.run_for(5s);
  fork.command(kC, {rpc::ControlAction::remove_shard, "shard-1", ""});
  fork.await("the shard is removed", [&] { return cluster.newest()->find_shard(kShard) == nullptr; });
  fork.reunite();
  for (const NodeId node : {kA, kB})
    fork.require(fork.world.old_folders(node, kShard).contents.empty(), "a removed copy is kept");
}

/// The fourth node was removed, but has an old topology with a higher version. Simulated connections open
/// with no topology, so the script sends it.
void outsider_is_overtaken(FailoverCluster& cluster) {
  Fork fork(cluster);
  Topology old = *cluster.newest();
  fork.command(kA, {rpc::ControlAction::remove_copy, "shard-1", "node-4"});
  fork.await("the node is removed", [&] {
    fork.command(kA, {rpc::ControlAction::remove_node, "", "node-4"});
    return cluster.newest()->find_node(kFourth) == nullptr;
  });
  const auto send = [&](NodeId from, Ballot ballot) {
    old.version += 500;
    fork.world.tell({from, Role::registrar, {}}, {kA, Role::registrar, {}},
                    peer::RegisterChosen{ballot, encode(old)});
    cluster.run_for(5s);
    return cluster.newest()->version > old.version;
  };
  fork.require(!send(kB, {}), "a member's unchosen topology has raised the version");
  fork.require(send(kFourth, {}), "the outsider stays ahead");
  send(kFourth, {1, kFourth, 1});
  fork.require(cluster.newest()->find_node(kFourth) == nullptr, "the removed node is back");
}

Scenario on_three_nodes(const char* name, void (*script)(FailoverCluster&), bool skips_versions = true) {
  return {.name = name,
          .script = script,
          .members = 3,
          .first_keeper = 1,
          .set_limits = skips_versions ? nullptr : skip_no_versions};
}

/// With one keeper, on a node of its own.
Scenario on_two_shards(const char* name, void (*script)(FailoverCluster&), std::size_t members = 2) {
  return {.name = name, .script = script, .members = members, .keepers = 1, .shards = 2};
}

}  // namespace

const std::vector<Scenario>& history_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_three_nodes("repeated-epoch-has-another-name", repeated_epoch_has_another_name, false),
      on_three_nodes("trimmed-log-proves-nothing", trimmed_log_proves_nothing, false),
      on_three_nodes("versions-do-not-repeat-after-a-rollback", versions_do_not_repeat_after_a_rollback),
      on_three_nodes("higher-epoch-is-outbid", higher_epoch_is_outbid, false),
      on_three_nodes("stuck-register-waits-for-consent", stuck_register_waits_for_consent),
      on_three_nodes("replaced-register-stops", replaced_register_stops<false>),
      on_three_nodes("replaced-register-stops-despite-higher-versions", replaced_register_stops<true>),
      {.name = "outsider-is-overtaken", .script = outsider_is_overtaken, .members = 4, .first_keeper = 1},
      {.name = "two-majorities-converge", .script = two_majorities_converge, .members = 3},
      {.name = "unchanged-topology-reaches-the-other-majority",
       .script = unchanged_topology_reaches_the_other_majority,
       .members = 1,
       .shards = 3},
      {.name = "missing-nodes-are-given-up-after-a-seat-has-moved",
       .script = missing_nodes_are_given_up_after_a_seat_has_moved,
       .members = 4,
       .first_keeper = 1},
      on_two_shards("forgotten-migration-is-set-aside", forgotten_migration_is_set_aside, 1),
      on_two_shards("foreign-migration-proves-nothing", migration_of_another_history_proves_nothing<false>,
                    1),
      on_two_shards("foreign-shard-removal-proves-nothing", migration_of_another_history_proves_nothing<true>,
                    1),
      on_two_shards("foreign-migration-of-an-idle-shard-proves-nothing",
                    migration_of_another_history_proves_nothing<false, true>, 1),
      on_two_shards("foreign-migration-ends-the-term", foreign_migration_ends_the_term, 1),
      on_two_shards("deletes-of-a-forgotten-migration-prove-nothing",
                    deletes_of_a_lost_migration_prove_nothing<Comeback::alone>),
      on_two_shards("deletes-of-a-foreign-migration-prove-nothing",
                    deletes_of_a_lost_migration_prove_nothing<Comeback::by_topology>),
      on_two_shards("deletes-of-a-promoted-copy-prove-nothing",
                    deletes_of_a_lost_migration_prove_nothing<Comeback::by_force>),
      on_two_shards("rolled-back-replica-keeps-migrated-records", destination_is_rolled_back<false>),
      on_two_shards("rolled-back-replica-has-missed-the-last-migration",
                    rolled_back_replica_has_missed_the_last_migration),
      on_two_shards("lagging-replica-keeps-records-of-lost-slots",
                    lagging_replica_keeps_records_of_lost_slots),
      {.name = "second-forced-primary-saves-its-records",
       .script = second_forced_primary_saves_its_records,
       .keepers = 1,
       .shards = 2,
       .resilience = true},
      on_two_shards("earlier-cut-keeps-no-removed-copy", earlier_cut_keeps_no_removed_copy),
      on_two_shards("rolled-back-copy-of-a-removed-shard-is-kept", destination_is_rolled_back<true>),
      {.name = "removed-copy-is-kept-without-proof",
       .script = removed_copy_is_kept_without_proof,
       .members = 3},
  };
  return kAll;
}

}  // namespace dkv::sim
