// A rollback or a forced promotion leaves copies whose migrations are not the register's (N7 to N10).
#include "tests/sim/scenarios/fork.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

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

/// A has deleted the records that migrated since the snapshot, and keeps running. The topology that wins has
/// no migration, but still names A's epoch. B has the last copy of the records.
void forgotten_migration_ends_the_term(FailoverCluster& cluster) {
  constexpr NodeId kKeeper{5};
  Fork fork(cluster);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  const Epoch epoch = cluster.newest_of(kShard).epoch;
  fork.empty_first_shard();
  fork.require(cluster.newest_of(kShard).epoch == epoch, "an ordinary migration has ended the term");
  cluster.cut_off(kA, true);
  fork.roll_back({kB, kC, kFourth, kKeeper});
  cluster.crash(kB);
  cluster.run_for(5s);
  fork.raise_version(kC, 8);
  fork.require(cluster.newest_of(kShard).epoch == epoch, "the histories have different epochs");
  cluster.cut_off(kA, false);
  fork.await("A has its slots again", [&] { return fork.world.topology_at(kA)->slots[0] == kShard; });
  fork.reunite();
  const Epoch next = cluster.newest_of(kShard).epoch;
  fork.raise_version(kC, 2);
  cluster.run_for(2s);
  fork.require(cluster.newest_of(kShard).epoch == next, "a later change has ended the term again");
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

/// The same, but B is level with A and saves nothing. A second rollback takes A's file, and returns its
/// records.
void second_rollback_takes_the_saved_records(FailoverCluster& cluster) {
  constexpr NodeId kKeeper{5};
  Fork fork(cluster);
  fork.snapshot();
  fork.command(kC, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  fork.await_leader();
  fork.empty_first_shard();
  cluster.cut_off(kC, true);
  fork.roll_back({kA, kB, kFourth, kKeeper});
  fork.await_leader();
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  cluster.cut_off(kC, false);
  fork.await("A saves its records", [&] { return !keys_set_aside(cluster, kA, kShard).empty(); });
  cluster.run_for(3s);
  fork.roll_back({kA});
  fork.reunite();
}

/// Nothing is written between the snapshot and the migration, so B's log does not end before it.
void idle_source_and_destination_are_rolled_back(FailoverCluster& cluster) {
  Fork fork(cluster);
  cluster.set_goal(cluster.newest()->slots, kC);  // with its first placement, a shard logs its slots
  cluster.run_for(1s);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  fork.empty_first_shard();
  fork.roll_back({kB, kC, kFourth});
  fork.reunite();
}

/// A known limit. B has the last copy of the records, but looks like any replica that was down.
void replica_that_missed_the_migration_applies_it(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  fork.write(10);
  cluster.crash(kB);
  fork.await("B is dropped", [&] { return !in_sync(cluster, kB); });
  fork.empty_first_shard();
  fork.roll_back({kC, kFourth});
  fork.excuse_all_slots();
  fork.reunite_with_losses();
}

/// The same limit. The source has deleted the records, so no disk has them.
void only_the_destination_is_rolled_back(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.write(10);
  cluster.run_for(1s);
  fork.snapshot();
  fork.empty_first_shard();
  fork.roll_back({kC, kFourth});
  fork.excuse_all_slots();
  fork.reunite_with_losses();
}

/// The slots leave while B leads without the last writes. Topology format 7 records neither cut nor
/// migration.
void second_forced_primary_saves_its_records(FailoverCluster& cluster) {
  cluster.world().imitate_old_release();
  Fork fork(cluster);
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
  stop_for_upgrade(cluster, 7);
  for (const NodeInfo& node : fork.world.topology().nodes) {
    if (node.id > kB) fork.world.start(node.id);
  }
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

/// The source loses the writes since the snapshot. The destination has them, but its migration was
/// unfinished, so it may discard them.
void source_is_rolled_back_during_a_migration(FailoverCluster& cluster) {
  Fork fork(cluster);
  fork.snapshot();
  fork.write(10);
  fork.world.intercept([](const Address&, const peer::Body& body, const auto& deliver) {
    const auto* request = std::get_if<peer::SlotsRequest>(&body);
    if (request == nullptr || request->wanted != peer::SlotsWanted::rest) deliver();
  });
  cluster.move_all(kShard, ShardId{2});
  cluster.run_for(3s);
  fork.require(cluster.newest()->slots != cluster.newest()->goal, "the migration is already over");
  fork.crash_all();
  fork.roll_back({kA, kB});
  fork.reunite();
}

}  // namespace

const std::vector<Scenario>& lost_migration_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_two_shards("forgotten-migration-is-set-aside", forgotten_migration_is_set_aside, 1),
      on_two_shards("foreign-migration-proves-nothing", migration_of_another_history_proves_nothing<false>,
                    1),
      on_two_shards("foreign-shard-removal-proves-nothing", migration_of_another_history_proves_nothing<true>,
                    1),
      on_two_shards("foreign-migration-of-an-idle-shard-proves-nothing",
                    migration_of_another_history_proves_nothing<false, true>, 1),
      on_two_shards("foreign-migration-ends-the-term", foreign_migration_ends_the_term, 1),
      on_two_shards("forgotten-migration-ends-the-term", forgotten_migration_ends_the_term),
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
      on_two_shards("second-rollback-takes-the-saved-records", second_rollback_takes_the_saved_records),
      on_two_shards("idle-source-and-destination-are-rolled-back",
                    idle_source_and_destination_are_rolled_back),
      on_two_shards("replica-that-missed-the-migration-applies-it",
                    replica_that_missed_the_migration_applies_it),
      on_two_shards("source-is-rolled-back-during-a-migration", source_is_rolled_back_during_a_migration),
      on_two_shards("only-the-destination-is-rolled-back", only_the_destination_is_rolled_back),
      on_two_shards("second-forced-primary-saves-its-records", second_forced_primary_saves_its_records),
      on_two_shards("earlier-cut-keeps-no-removed-copy", earlier_cut_keeps_no_removed_copy),
      on_two_shards("rolled-back-copy-of-a-removed-shard-is-kept", destination_is_rolled_back<true>),
  };
  return kAll;
}

}  // namespace dkv::sim
