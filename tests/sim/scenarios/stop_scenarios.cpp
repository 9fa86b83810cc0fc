// Planned stops: the handover at shutdown, and the shard's return.
#include <algorithm>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

void announce_stop(FailoverCluster& cluster, NodeId node) {
  cluster.world().tell({node, Role::router, {}}, {node, Role::member, kShard}, Stopping{});
}

/// Ends each process once its member has stopped, or after 3 s, as a node does. Returns the last primary.
NodeId end_when_stopped(FailoverCluster& cluster, std::vector<NodeId> nodes) {
  const TimePoint deadline = cluster.world().now() + 3s;
  NodeId primary;
  while (!nodes.empty()) {
    cluster.run_for(10ms);
    primary = cluster.newest_of(kShard).primary;
    const TimePoint now = cluster.world().now();
    std::erase_if(nodes, [&](NodeId node) {
      if (now < deadline && !cluster.member(node, kShard)->has_stopped(cluster.world().now_at(node)))
        return false;
      cluster.crash(node);
      return true;
    });
  }
  return primary;
}

void stop_as_planned(FailoverCluster& cluster, const std::vector<NodeId>& nodes) {
  for (const NodeId node : nodes) announce_stop(cluster, node);
  end_when_stopped(cluster, nodes);
}

/// Whichever member is stopped, another one serves by the time that its process ends.
void rolling_restart(FailoverCluster& cluster) {
  settle(cluster);
  cluster.start_clients(4, 10, cluster.world().now() + 8s);
  for (const NodeId node : {kA, kA, kB, kA, kB}) {
    stop_as_planned(cluster, {node});
    // The successor may be returning the shard. A failover would take much longer.
    cluster.run_for(20ms);
    cluster.run_until("the shard serves without the stopped node", 50ms,
                      [&] { return cluster.leader(kShard) != NodeId{} && !in_sync(cluster, node); });
    cluster.world().start(node);
    cluster.run_until("it is in sync again", 5s, [&] { return in_sync(cluster, node); });
  }
  if (cluster.result().unknown_outcomes > 0)
    cluster.violated("a planned stop left a write's outcome unknown");
}

/// Starts a stopped node, and waits until it is in sync or leads.
void rejoin(FailoverCluster& cluster, NodeId node) {
  cluster.world().start(node);
  cluster.run_until("it is in sync again", 5s,
                    [&] { return in_sync(cluster, node) || cluster.leader(kShard) == node; });
}

void expect_lasting_primary(FailoverCluster& cluster, NodeId node) {
  wait_for_leader(cluster, node);
  const Epoch epoch = cluster.newest_of(kShard).epoch;
  cluster.run_for(12s);  // longer than the pause between attempts to return a shard
  if (cluster.newest_of(kShard).epoch != epoch) cluster.violated("the primary has changed again");
}

/// In every order, and also if the next node stops before the shard has returned.
void rolling_restart_keeps_the_primary(FailoverCluster& cluster) {
  settle(cluster);
  cluster.start_clients(2, 10, cluster.world().now() + 20s);
  std::vector order{kA, kB, kC};
  do {
    for (const NodeId node : order) {
      stop_as_planned(cluster, {node});
      cluster.run_for(20ms);
      rejoin(cluster, node);
    }
    wait_for_leader(cluster, kA);
    cluster.run_for(300ms);
  } while (std::next_permutation(order.begin(), order.end()));
  expect_lasting_primary(cluster, kA);
  if (cluster.result().unknown_outcomes > 0) cluster.violated("a handover left a write's outcome unknown");
}

void shard_returns_after_its_successor_has_stopped(FailoverCluster& cluster) {
  settle(cluster);
  stop_as_planned(cluster, {kA});
  cluster.run_for(500ms);
  const NodeId successor = cluster.leader(kShard);
  stop_as_planned(cluster, {successor});
  rejoin(cluster, successor);
  rejoin(cluster, kA);
  expect_lasting_primary(cluster, kA);
}

/// Neither before the old primary restarts, nor while it is down.
void failover_is_not_undone(FailoverCluster& cluster) {
  settle(cluster);
  cluster.hand_over(kShard, kA, kB);
  wait_for_leader(cluster, kB);
  stop_as_planned(cluster, {kA});
  rejoin(cluster, kA);
  expect_lasting_primary(cluster, kB);

  stop_as_planned(cluster, {kB});
  cluster.run_for(2s);  // until the other replica grants the successor a lease
  const NodeId successor = cluster.leader(kShard);
  const NodeId chosen = successor == kA ? kC : kA;
  cluster.hand_over(kShard, successor, chosen);
  wait_for_leader(cluster, chosen);
  rejoin(cluster, kB);
  expect_lasting_primary(cluster, chosen);
}

/// It may crash again.
void crashed_primary_stays_a_replica(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  rejoin(cluster, kA);
  expect_lasting_primary(cluster, kB);
}

/// The stopped node returns, once with an empty folder, and dies at any moment of the handover back.
void lender_dies_during_the_return(FailoverCluster& cluster) {
  settle(cluster);
  cluster.start_clients(2, 10, cluster.world().now() + 30s);
  for (int step = 0; step < 8; ++step) {
    const NodeId lender = cluster.leader(kShard);
    stop_as_planned(cluster, {lender});
    cluster.run_for(500ms);
    if (step == 0) cluster.world().wipe(lender);
    rejoin(cluster, lender);
    cluster.run_for(step * 3ms);
    cluster.crash(lender);
    cluster.run_for(4s);
    if (cluster.leader(kShard) == NodeId{}) return cluster.violated("the shard waits for a dead node");
    rejoin(cluster, lender);
    cluster.run_for(11s);
  }
}

/// The replica has died, but its lease still runs when the primary is stopped.
void stop_beside_a_dead_replica(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kB);
  announce_stop(cluster, kA);
  cluster.run_for(500ms);
  cluster.crash(kA);
  cluster.world().start(kA);
  wait_for_leader(cluster, kA, 8s);
}

/// Both members are down. The registered primary restarts alone, unless it ended before its epoch was on its
/// disk while the other member was in sync: it cannot tell that from a folder that was put back (R22).
void restart_both(FailoverCluster& cluster, NodeId primary) {
  cluster.world().start(primary);
  cluster.run_for(500ms);
  const ShardInfo shard = cluster.newest_of(kShard);
  const ReplicaActor* copy = cluster.member(primary, kShard)->replica();
  if (copy == nullptr || copy->head().epoch >= shard.epoch || shard.in_sync.empty())
    wait_for_leader(cluster, primary, 8s);
  cluster.world().start(primary == kA ? kB : kA);
  cluster.run_until("both are in sync", 5s, [&] {
    return cluster.leader(kShard) != NodeId{} && !cluster.newest_of(kShard).in_sync.empty();
  });
}

/// The heir dies or is stopped at any moment of the hand-over.
void heir_ends_during_a_stop(FailoverCluster& cluster) {
  settle(cluster);
  for (int step = 0; step < 40; ++step) {
    const NodeId primary = cluster.newest_of(kShard).primary;
    const NodeId heir = primary == kA ? kB : kA;
    cluster.put(primary, "key-0", "step-" + std::to_string(step));
    announce_stop(cluster, primary);
    cluster.run_for(90ms + step * 2ms);
    const bool dies = step % 2 == 0;
    dies ? cluster.crash(heir) : announce_stop(cluster, heir);
    const NodeId last = end_when_stopped(cluster, dies ? std::vector{primary} : std::vector{primary, heir});
    restart_both(cluster, last);
    cluster.run_for(300ms);
  }
}

/// A replica that is stopped is dropped before its lease would have run out. When both members are stopped at
/// once nobody is dropped, and either can begin again.
void planned_stops(FailoverCluster& cluster) {
  settle(cluster);
  stop_as_planned(cluster, {kB});
  cluster.run_until("B is dropped", 500ms, [&] { return !in_sync(cluster, kB); });
  cluster.world().start(kB);
  settle(cluster);
  stop_as_planned(cluster, {kA, kB});
  cluster.world().start(kB);
  wait_for_leader(cluster, kB, 8s);
}

/// A is stopped under load. B grants leases again, but is not in sync yet.
void stop_before_the_replica_is_back(FailoverCluster& cluster, Duration catch_up) {
  settle(cluster);
  cluster.start_clients(2, 10, cluster.world().now() + 6s);
  cluster.world().cut(kA, kB, true);
  cluster.run_until("B is dropped", 3s, [&] { return !in_sync(cluster, kB); });
  cluster.put(kA, "key-0", "only on A");
  cluster.world().stall_disk(kB, kShard, 500ms + catch_up);
  cluster.world().cut(kA, kB, false);
  cluster.run_for(500ms);
  cluster.world().stall_disk(kB, kShard, 0s);  // for later syncs
  if (in_sync(cluster, kB)) cluster.violated("B is in sync before the stop");
  announce_stop(cluster, kA);
}

void lone_primary_admits_a_successor(FailoverCluster& cluster) {
  stop_before_the_replica_is_back(cluster, 300ms);
  if (end_when_stopped(cluster, {kA}) != kB) cluster.violated("the shard waits for a stopped node");
  wait_for_leader(cluster, kB);
}

void replica_returns_at_the_stop(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().cut(kA, kB, true);
  cluster.run_until("B is dropped", 3s, [&] { return !in_sync(cluster, kB); });
  cluster.run_for(100ms);
  cluster.world().cut(kA, kB, false);
  announce_stop(cluster, kA);
  if (end_when_stopped(cluster, {kA}) != kB) cluster.violated("the shard waits for a stopped node");
}

void lone_primary_keeps_its_shard_from_a_lagging_replica(FailoverCluster& cluster) {
  stop_before_the_replica_is_back(cluster, 4s);
  end_when_stopped(cluster, {kA});
  cluster.run_for(6s);
  if (cluster.leader(kShard) != NodeId{}) cluster.violated("a replica that lacks writes took over");
  cluster.crash(kB);
  cluster.world().start(kA);
  wait_for_leader(cluster, kA);
}

/// At any moment of its admission and the handover.
void late_successor_dies(FailoverCluster& cluster) {
  for (int step = 0; step < 20; ++step) {
    stop_before_the_replica_is_back(cluster, 300ms);
    cluster.run_for(295ms + step * 3ms);
    cluster.crash(kB);
    restart_both(cluster, end_when_stopped(cluster, {kA}));
    cluster.run_for(6s);
    if (cluster.leader(kShard) != kA) cluster.hand_over(kShard, kB, kA);
  }
}

}  // namespace

const std::vector<Scenario>& stop_scenarios() {
  static const std::vector<Scenario> kAll{
      {"planned-stops", planned_stops},
      {"rolling-restart-keeps-the-primary", rolling_restart_keeps_the_primary, 3},
      {"shard-returns-after-its-successor-has-stopped", shard_returns_after_its_successor_has_stopped, 3},
      {"failover-is-not-undone", failover_is_not_undone, 3},
      {"crashed-primary-stays-a-replica", crashed_primary_stays_a_replica},
      {"lender-dies-during-the-return", lender_dies_during_the_return, 3},
      {"rolling-restart", rolling_restart},
      {"rolling-restart-of-three", rolling_restart, 3},
      {"stop-beside-a-dead-replica", stop_beside_a_dead_replica},
      {"heir-ends-during-a-stop", heir_ends_during_a_stop},
      {"lone-primary-admits-a-successor", lone_primary_admits_a_successor},
      {"lone-primary-beside-a-lagging-replica", lone_primary_keeps_its_shard_from_a_lagging_replica},
      {"replica-returns-at-the-stop", replica_returns_at_the_stop},
      {"late-successor-dies", late_successor_dies},
  };
  return kAll;
}

}  // namespace dkv::sim
