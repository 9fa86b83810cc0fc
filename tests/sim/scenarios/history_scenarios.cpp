// Two histories meet: after a rollback of machines, or when the folders of a rebuilt register return (N1 to
// N11).
#include "tests/sim/scenarios/fork.hpp"
#include "topology/codec.hpp"
#include "topology/lineage.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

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

/// A known limit. The shard's only copy has moved from A to B since the snapshot, and only B is rolled back.
void only_the_new_copy_is_rolled_back(FailoverCluster& cluster) {
  Fork fork(cluster);
  cluster.run_for(1s);
  fork.snapshot();
  fork.command(kA, {rpc::ControlAction::add_copy, "shard-1", "node-2"});
  fork.hand_over(kB);
  fork.command(kB, {rpc::ControlAction::remove_copy, "shard-1", "node-1"});
  fork.await("A's copy is removed", [&] { return cluster.member(kA, kShard) == nullptr; });
  cluster.run_for(5s);
  fork.roll_back({kB});
  fork.reunite_with_losses();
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

/// The snapshot has A as the only copy in sync. A has since been removed, so only a promotion helps.
void rollback_returns_to_a_removed_primary(FailoverCluster& cluster) {
  Fork fork(cluster);
  cluster.crash(kB);
  fork.await("B is dropped", [&] { return !in_sync(cluster, kB); });
  cluster.run_for(1s);
  fork.snapshot();
  fork.world.start(kB);
  fork.hand_over(kB);
  fork.await("A is removed", [&] {
    fork.command(kB, {rpc::ControlAction::remove_node, "", "node-1"});
    return fork.world.is_removed(kA);
  });
  fork.crash_all();
  fork.roll_back({kB, kC, kFourth, NodeId{5}});
  cluster.run_for(10s);
  fork.require(cluster.leader(kShard) == NodeId{}, "a copy that was out of sync leads by itself");
  fork.reunite();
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
      {"rollback-returns-to-a-removed-primary", rollback_returns_to_a_removed_primary},
      on_two_shards("only-the-new-copy-is-rolled-back", only_the_new_copy_is_rolled_back, 1),
      {.name = "removed-copy-is-kept-without-proof",
       .script = removed_copy_is_kept_without_proof,
       .members = 3},
  };
  return kAll;
}

}  // namespace dkv::sim
