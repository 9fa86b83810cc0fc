// Volumes that vanish and return (R28), and writes that a shard abandons (R29).
#include "actors/log/set_aside_file.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/world/volumes.hpp"
#include "topology/cut.hpp"
#include "topology/lineage.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

constexpr const char* kLateKey = "key-1";

/// C stops, and misses a write. No later frame records that the write was committed.
void leave_c_behind(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kC);
  cluster.run_until("C is dropped", 5s, [&] { return !in_sync(cluster, kC); });
  cluster.run_for(100ms);
  cluster.put(kA, kLateKey, "late");
  cluster.run_for(100ms);
}

void outgrow_the_log(FailoverCluster& cluster, NodeId primary) {
  for (int i = 0; i < 300; ++i) {
    cluster.put(primary, "key-" + std::to_string(2 + i % 8), std::string(200, 'v') + std::to_string(i));
    cluster.run_for(10ms);
  }
}

void expect_no_leader(FailoverCluster& cluster, const std::string& otherwise) {
  cluster.world().start_all();
  cluster.run_for(12s);
  if (cluster.leader(kShard) != NodeId{}) cluster.violated(otherwise);
}

void expect_late_key_set_aside(FailoverCluster& cluster, NodeId node) {
  if (!keys_set_aside(cluster, node, kShard).contains(kLateKey))
    cluster.violated("node " + std::to_string(node.value) + " has discarded an acknowledged write");
}

void force_c(FailoverCluster& cluster) {
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  cluster.world().start(kC);
  cluster.run_for(2s);
  cluster.force_promotion(kShard, kC);
  wait_for_leader(cluster, kC, 10s);
}

void bring_back_a(FailoverCluster& cluster) {
  cluster.world().start_all();
  cluster.run_until("A is in sync", 30s, [&] { return in_sync(cluster, kA); });
}

void stale_copy_waits_for_the_volumes(FailoverCluster& cluster) {
  leave_c_behind(cluster);
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB}) volumes.unmount(node);
  expect_no_leader(cluster, "a stale copy leads");
  for (const NodeId node : {kA, kB, kC}) cluster.crash(node);
  expect_no_leader(cluster, "a stale copy leads after a restart");
  volumes.mount_all();
}

/// The keepers have no copies. An early command does not count for a later loss.
void primary_serves_while_the_keepers_wait(FailoverCluster& cluster) {
  settle(cluster);
  rebuild_keepers(cluster.world(), kA);
  cluster.run_for(100ms);
  Volumes volumes(cluster);
  for (const Keeper& keeper : cluster.world().topology().keepers) volumes.unmount(keeper.node);
  cluster.world().start_all();
  ask_both(cluster, 10s);
  if (cluster.leader(kShard) != kA) cluster.violated("the primary has stopped");
  if (has_register_restarted(*cluster.newest())) cluster.violated("the register was rebuilt");
  volumes.mount_all();
}

void empty_volumes_form_no_cluster(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().start_options().expects_cluster = true;
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB, kC}) volumes.unmount(node);
  expect_no_leader(cluster, "a second cluster has formed");
  volumes.mount_all();
}

void late_volumes_keep_their_writes(FailoverCluster& cluster) {
  leave_c_behind(cluster);
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB}) volumes.unmount(node);
  expect_no_leader(cluster, "a stale copy leads");
  cluster.expect_losses(kShard);
  rebuild_keepers(cluster.world(), kC);
  bring_back_a(cluster);
  volumes.mount_all();
  cluster.run_for(5s);
  rebuild_keepers(cluster.world(),
                  kC);  // unless the old keepers have formed a majority, the nodes wait again
  cluster.run_for(25s);
  for (const NodeId node : {kA, kB}) expect_late_key_set_aside(cluster, node);
}

/// A has seen slow answers from B, so it pauses longer than its rivals, whose rounds cannot succeed.
void patient_node_rebuilds_the_keepers(FailoverCluster& cluster) {
  settle(cluster);
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB, kC}) cluster.crash(node);
  for (const NodeId node : {kA, kB}) volumes.unmount(node);
  expect_no_leader(cluster, "a copy leads without the keepers");
  for (int pause = 0; pause < 10; ++pause) {
    cluster.world().freeze(kB, cluster.world().now() + 700ms);
    cluster.run_for(701ms);
  }
  rebuild_keepers(cluster.world(), kA);
  cluster.run_until("the register is rebuilt", 30s,
                    [&] { return has_register_restarted(*cluster.newest()); });
}

/// Before format 9, histories had no names. So the old register wins, and still names C's folder. To its
/// primary, C merely looks far behind.
void raised_volumes_overrule_a_rebuild(FailoverCluster& cluster) {
  constexpr const char* kRebuiltKey = "key-0";
  cluster.world().imitate_old_release();
  leave_c_behind(cluster);
  run_command(cluster, kA, {rpc::ControlAction::raise_epochs, "", "", {}, kFirstRaisedVersion}, 4s);
  if (!is_raised(cluster.newest_of(kShard).epoch.value)) cluster.violated("the epochs were not raised");
  outgrow_the_log(cluster, kA);
  Volumes volumes(cluster);
  for (const NodeId node : {kA, kB}) volumes.unmount(node);
  cluster.expect_losses(kShard);
  cluster.forget_epochs(kShard);
  expect_no_leader(cluster, "a stale copy leads");
  rebuild_keepers(cluster.world(), kC);
  bring_back_a(cluster);
  wait_for_leader(cluster, kC);
  cluster.put(kC, kRebuiltKey, "since the rebuild");
  cluster.run_for(1s);
  stop_for_upgrade(cluster, 8);
  volumes.mount_all();
  cluster.run_until("A or B leads", 10s, [&] { return cluster.leader(kShard) != NodeId{}; });
  cluster.world().start(kC);
  cluster.run_until("C is in sync", 30s, [&] { return in_sync(cluster, kC); });
  if (!keys_set_aside(cluster, kC, kShard).contains(kRebuiltKey))
    cluster.violated("C has discarded an acknowledged write");
}

/// A crashes ever later after its start, and at first has a full disk.
void forced_promotion_sets_the_tail_aside(FailoverCluster& cluster) {
  leave_c_behind(cluster);
  force_c(cluster);
  cluster.world().limit_disks(kA, 0);
  cluster.world().start(kA);
  cluster.run_for(3s);
  cluster.crash(kA);
  cluster.world().unlimit_disks(kA);
  for (Duration up = 2ms; up < 300ms; up += 2ms) {
    cluster.world().start(kA);
    cluster.run_for(up);
    cluster.crash(kA);
  }
  bring_back_a(cluster);
  expect_late_key_set_aside(cluster, kA);
}

/// The write is only in A's store.
void trimmed_history_is_set_aside(FailoverCluster& cluster) {
  leave_c_behind(cluster);
  outgrow_the_log(cluster, kA);
  force_c(cluster);
  bring_back_a(cluster);
  expect_late_key_set_aside(cluster, kA);
}

/// To the new primary, A merely looks far behind.
void overtaken_history_is_set_aside(FailoverCluster& cluster) {
  leave_c_behind(cluster);
  force_c(cluster);
  outgrow_the_log(cluster, kC);
  bring_back_a(cluster);
  expect_late_key_set_aside(cluster, kA);
}

/// The same, but A returns only after an upgrade. Before format 7, a forced promotion began no era, so the
/// writes are kept only as a precaution.
template <std::uint64_t Format>
void unnamed_overtaken_history_is_set_aside(FailoverCluster& cluster) {
  cluster.world().imitate_old_release();
  if (Format < 7) cluster.world().start_options().member_rules.new_era = SafetyRule::disabled();
  leave_c_behind(cluster);
  force_c(cluster);
  outgrow_the_log(cluster, kC);
  stop_for_upgrade(cluster, Format);
  bring_back_a(cluster);
  expect_late_key_set_aside(cluster, kA);
  for (const auto& [name, file] : files_set_aside(cluster.world(), kA, kShard).files) {
    if (name.ends_with(kPrecautionSuffix) && Format >= 7) cluster.violated("a loss is called a precaution");
  }
}

void failover_sets_nothing_aside(FailoverCluster& cluster) {
  settle(cluster);
  cluster.cut_off(kA, true);
  cluster.put(kA, kLateKey, "never acknowledged");
  cluster.run_for(5s);
  cluster.cut_off(kA, false);
  bring_back_a(cluster);
  if (!keys_set_aside(cluster, kA, kShard).empty()) cluster.violated("an ordinary cut was set aside");
}

/// C6. A's node would ask this if it learned that its copy has been removed.
template <bool Rebuilds>
void copy_from_before_a_cut_is_kept(FailoverCluster& cluster) {
  settle(cluster);
  const Epoch first = cluster.newest_of(kShard).epoch;
  cluster.crash(kA);
  cluster.run_for(4s);
  bring_back_a(cluster);
  if (may_hold_lost_writes(*cluster.newest(), kShard, first)) cluster.violated("a failover counts as a cut");
  cluster.crash(kC);
  cluster.run_until("C is dropped", 10s,
                    [&] { return !in_sync(cluster, kC) && cluster.newest_of(kShard).primary != kC; });
  cluster.run_for(3s);
  const Epoch last = cluster.newest_of(kShard).epoch;
  cluster.put(cluster.leader(kShard), kLateKey, "late");
  cluster.run_for(100ms);
  Volumes volumes(cluster);
  if constexpr (Rebuilds) {
    for (const NodeId node : {kA, kB}) volumes.unmount(node);
    expect_no_leader(cluster, "a stale copy leads");
    cluster.expect_losses(kShard);
    rebuild_keepers(cluster.world(), kC);
  } else {
    force_c(cluster);
  }
  bring_back_a(cluster);
  if (!may_hold_lost_writes(*cluster.newest(), kShard, last))
    cluster.violated("a copy with a lost write would be deleted");
}

}  // namespace

const std::vector<Scenario>& volume_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"stale-copy-waits-for-the-volumes", stale_copy_waits_for_the_volumes, 3, StoreKind::lmdb, 3, 1},
      {"primary-serves-while-the-keepers-wait", primary_serves_while_the_keepers_wait},
      {"empty-volumes-form-no-cluster", empty_volumes_form_no_cluster, 3, StoreKind::lmdb, 3, 1},
      {"late-volumes-keep-their-writes", late_volumes_keep_their_writes, 3, StoreKind::lmdb, 3, 1},
      {"patient-node-rebuilds-the-keepers", patient_node_rebuilds_the_keepers, 3, StoreKind::lmdb, 3, 1},
      {"raised-volumes-overrule-a-rebuild", raised_volumes_overrule_a_rebuild, 3, StoreKind::lmdb, 3, 1},
      {"forced-promotion-sets-the-tail-aside", forced_promotion_sets_the_tail_aside, 3},
      {"trimmed-history-is-set-aside", trimmed_history_is_set_aside, 3},
      {"overtaken-history-is-set-aside", overtaken_history_is_set_aside, 3},
      {"unnamed-overtaken-history-is-set-aside", unnamed_overtaken_history_is_set_aside<8>, 3},
      {"overtaken-history-of-format-6-is-set-aside", unnamed_overtaken_history_is_set_aside<6>, 3},
      {"copy-from-before-a-promotion-is-kept", copy_from_before_a_cut_is_kept<false>, 3},
      {"copy-from-before-a-rebuild-is-kept", copy_from_before_a_cut_is_kept<true>, 3, StoreKind::lmdb, 3, 1},
      {"failover-sets-nothing-aside", failover_sets_nothing_aside, 3},
  };
  return kAll;
}

}  // namespace dkv::sim
