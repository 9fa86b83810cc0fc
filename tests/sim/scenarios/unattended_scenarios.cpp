// Ordinary faults need no operator: the shard serves while nodes stay away, and no lost writes are reported.
#include "tests/sim/checks/leftovers.hpp"
#include "tests/sim/scenarios/fork.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

// ---- nodes that stay away

/// C still gets every frame.
void let_c_follow_out_of_sync(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().cut(kC, kA, true);
  cluster.run_until("C is dropped", 5s, [&] { return !in_sync(cluster, kC); });
  cluster.run_for(500ms);
}

void crash_members(FailoverCluster& cluster) {
  for (const NodeId node : {kA, kB, kC}) cluster.crash(node);
}

void uncommitted_tail_is_fetched(FailoverCluster& cluster) {
  let_c_follow_out_of_sync(cluster);
  cluster.world().cut(kA, kB, true);
  cluster.put(kA, "key-1", "second");
  cluster.run_for(50ms);
  crash_members(cluster);
  cluster.world().heal({{kA, Absence::down}});
  wait_for_leader(cluster, kB);
  cluster.run_until("C is in sync", 5s, [&] { return in_sync(cluster, kC); });
  cluster.world().heal();
  cluster.run_for(5s);
  expect_no_leftovers(cluster, false);
}

/// C's last write was acknowledged, but its log does not say so. B must not lead without it.
void rolled_back_replica_fetches_an_acknowledged_tail(FailoverCluster& cluster) {
  let_c_follow_out_of_sync(cluster);
  const Folders old = cluster.world().copy_of_folders(kB);
  cluster.put(kA, "key-0", "second");
  cluster.run_for(50ms);
  crash_members(cluster);
  cluster.world().put_back(kB, kShard, old);
  cluster.world().heal({{kA, Absence::down}});
  wait_for_leader(cluster, kB);
  cluster.get(kB, "key-0");
  cluster.run_for(1s);
}

/// C's log shows that B has lost committed writes, and only A has the last one.
void rolled_back_replica_waits_for_the_primary(FailoverCluster& cluster) {
  let_c_follow_out_of_sync(cluster);
  const Folders old = cluster.world().copy_of_folders(kB);
  for (const std::string value : {"second", "third", "last"}) {
    if (value == "last") cluster.crash(kC);
    cluster.put(kA, "key-0", value);
    cluster.run_for(200ms);
  }
  crash_members(cluster);
  cluster.world().put_back(kB, kShard, old);
  cluster.world().heal({{kA, Absence::down}});
  cluster.run_for(10s);
  if (cluster.leader(kShard) != NodeId{}) cluster.violated("a copy leads without an acknowledged write");
}

/// A's last words are that it is opening its log.
void copy_dies_during_a_survey(FailoverCluster& cluster) {
  SimWorld& world = cluster.world();
  settle(cluster);
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  world.intercept([&world, has_answered = false](const Address& from, const peer::Body& body,
                                                 const auto& deliver) mutable {
    const auto* query = std::get_if<peer::CopyQuery>(&body);
    if (query == nullptr || from.role != Role::member || std::exchange(has_answered, true)) return deliver();
    world.tell({kA, Role::member, kShard}, from,
               peer::CopyState{kShard, query->process, query->request, peer::CopyPart::opening});
  });
  world.start(kB);
  wait_for_leader(cluster, kB);
}

/// Another program takes the last free space, so the primary cannot finish its writes for a handover.
void primary_with_a_blocked_log_gives_way(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().heal({{kA, Absence::full}});
  cluster.put(kA, "key-1", std::string(10'000, 'v'));
  cluster.run_until("a replica leads", 6s, [&] { return cluster.leader(kShard) > kA; });
}

/// The power fails as the slots of a removed shard arrive, and the destination's primary stays away. Its
/// replica has no event of the epoch that the migration has begun. If `IsRolledBack`, it lacks records too.
template <bool IsRolledBack>
void power_fails_as_slots_arrive(FailoverCluster& cluster) {
  constexpr ShardId kDestination{2};
  SimWorld& world = cluster.world();
  settle(cluster);
  for (int i = 0; i < 20; ++i) cluster.put_new_key();
  cluster.run_for(2s);
  const Folders old = world.copy_of_folders(kFourth);
  world.delay(kC, kFourth, 30ms);
  run_command(cluster, kA, {rpc::ControlAction::remove_shard, "shard-1", ""}, 0s);
  cluster.run_until("the slots arrive", 10s,
                    [&] { return cluster.newest_of(kDestination).gained != Epoch{}; });
  for (const NodeInfo& node : world.topology().nodes) cluster.crash(node.id);
  if (IsRolledBack) world.put_back(kFourth, kDestination, old);
  world.heal({{kC, Absence::down}});
  cluster.run_for(10s);
  if ((cluster.leader(kDestination) == kFourth) == IsRolledBack)
    cluster.violated(IsRolledBack ? "a copy leads without the migrated records"
                                  : "the replica does not lead");
}

// ---- nothing is left

/// The raised epochs must not look like a forced promotion.
void epochs_are_raised_during_a_migration(FailoverCluster& cluster) {
  settle(cluster);
  for (int i = 0; i < 200; ++i) cluster.put_new_key();
  cluster.run_for(2s);
  const NodeId destination = cluster.leader(ShardId{2});
  cluster.world().delay(kA, destination, 100ms);
  cluster.move_all(kShard, ShardId{2});
  cluster.run_for(1s);
  if (cluster.newest()->slots == cluster.newest()->goal) cluster.violated("the migration is already over");
  run_command(cluster, kA, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion});
  cluster.run_for(10s);
  expect_no_leftovers(cluster, false);
}

void replica_misses_more_epochs_than_are_listed(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kC);
  cluster.run_for(3s);
  for (std::size_t i = 0; i < EpochList::kMaxEpochs + 4; ++i) {
    const NodeId next = i % 2 == 0 ? kB : kA;
    cluster.run_until("the handover is done", 5s, [&] {
      if (cluster.leader(kShard) == next) return true;
      cluster.hand_over(kShard, next == kA ? kB : kA, next);
      cluster.run_for(200ms);
      return false;
    });
  }
  cluster.world().start(kC);
  cluster.run_until("C is in sync", 30s, [&] { return in_sync(cluster, kC); });
  expect_no_leftovers(cluster, true);
  if (cluster.result().exceptions.empty()) cluster.violated("a copy was replaced without proof");
}

}  // namespace

const std::vector<Scenario>& unattended_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"uncommitted-tail-is-fetched", uncommitted_tail_is_fetched, 3},
      {"rolled-back-replica-fetches-an-acknowledged-tail", rolled_back_replica_fetches_an_acknowledged_tail,
       3},
      {"rolled-back-replica-waits-for-the-primary", rolled_back_replica_waits_for_the_primary, 3},
      {"copy-dies-during-a-survey", copy_dies_during_a_survey},
      {"primary-with-a-blocked-log-gives-way", primary_with_a_blocked_log_gives_way, 3},
      on_two_shards("power-fails-as-slots-arrive", power_fails_as_slots_arrive<false>),
      on_two_shards("replica-without-the-migrated-records-waits", power_fails_as_slots_arrive<true>),
      on_two_shards("epochs-are-raised-during-a-migration", epochs_are_raised_during_a_migration),
      on_two_shards("epochs-of-lone-copies-are-raised-during-a-migration",
                    epochs_are_raised_during_a_migration, 1),
      {"replica-misses-more-epochs-than-are-listed", replica_misses_more_epochs_than_are_listed, 3},
  };
  return kAll;
}

}  // namespace dkv::sim
