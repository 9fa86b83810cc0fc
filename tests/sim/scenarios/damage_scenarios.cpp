// Scripted runs with damaged stores. A and B hold the shard; the keepers follow. There is no background
// scrub.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "messages/admin/repair.hpp"
#include "messages/admin/verify.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

const StoreDamage kColdKeyDamage{"cold", "cole"};
const StoreDamage kUnopenable{"", "", true};

OperationResult answer_of(FailoverCluster& cluster, NodeId node, const Operation& operation,
                          ReadMode read = ReadMode::linearizable) {
  rpc::Request request;
  request.read = read;
  request.operations.push_back(operation);
  auto result = std::make_shared<std::optional<OperationResult>>();
  cluster.world().ask(node, std::move(request),
                      [result](const rpc::Reply& reply) { *result = single_result(reply); });
  cluster.run_until("a request is answered", 3s, [&] { return result->has_value(); });
  return result->value_or(OperationResult::failed(Errc::internal, "no answer"));
}

void expect_cold_read(FailoverCluster& cluster, NodeId node, Errc expected) {
  const Errc code = answer_of(cluster, node, {OpCode::get, "cold", {}}, ReadMode::replica).code;
  if (code != expected) {
    cluster.violated("node " + std::to_string(node.value) + " answered " + std::string(name_of(code)) +
                     " instead of " + std::string(name_of(expected)));
  }
}

/// Enough for several checkpoints, after which the log no longer reaches back.
void write_padding(FailoverCluster& cluster, NodeId primary) {
  const std::string value(500, 'x');
  for (int i = 0; i < 100; ++i) {
    answer_of(cluster, primary, {OpCode::put, "padding-" + std::to_string(i % 20), value});
    cluster.run_for(40ms);
  }
}

/// The key `cold` is in both stores, and in no memtable.
void store_cold_key(FailoverCluster& cluster) {
  cluster.world().never_cut_checkpoints();
  settle(cluster);
  answer_of(cluster, kA, {OpCode::put, "cold", "value"});
  write_padding(cluster, kA);
}

MemberStatus member_status_at(FailoverCluster& cluster, NodeId node) {
  return status_of(*cluster.member(node, kShard), cluster.world().now_at(node));
}

void expect_problem(FailoverCluster& cluster, NodeId node, const std::string& words) {
  cluster.run_until("node " + std::to_string(node.value) + " reports: " + words, 3s,
                    [&] { return member_status_at(cluster, node).problem.find(words) != std::string::npos; });
}

void await_repair(FailoverCluster& cluster, NodeId node) {
  cluster.run_until("the new copy is in sync, and the old files are deleted", 15s,
                    [&] { return cluster.world().old_folders(node, kShard).deleted == 1; });
  expect_cold_read(cluster, node, Errc::ok);
}

void expect_no_rebuild_for(FailoverCluster& cluster, Duration time) {
  cluster.run_for(time);
  if (cluster.result().rebuilds > 0) cluster.violated("a copy was set aside");
}

void restart_without_damage(FailoverCluster& cluster, NodeId node) {
  cluster.crash(node);
  cluster.world().undo_damage(node, kShard);
  cluster.world().start(node);
}

void damaged_primary_hands_over(FailoverCluster& cluster) {
  store_cold_key(cluster);
  cluster.damage(kA, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kA, Errc::unavailable);
  wait_for_leader(cluster, kB, 500ms);
  ask_both(cluster, 1s);
  await_repair(cluster, kA);
}

void damaged_replica_is_rebuilt(FailoverCluster& cluster) {
  store_cold_key(cluster);
  cluster.damage(kB, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kB, Errc::moved);
  cluster.run_until("the copy is set aside", 3s, [&] { return cluster.result().rebuilds > 0; });
  if (in_sync(cluster, kB)) cluster.violated("the copy was set aside while it was in sync");
  await_repair(cluster, kB);
}

/// Only the scrub that the replica asks for finds the primary's damage.
void all_copies_are_damaged(FailoverCluster& cluster) {
  store_cold_key(cluster);
  const Epoch epoch = cluster.newest_of(kShard).epoch;
  cluster.damage(kA, kShard, {"other", "othes"});
  cluster.damage(kB, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kB, Errc::moved);
  expect_no_rebuild_for(cluster, 30s);
  if (cluster.newest_of(kShard).epoch != epoch) cluster.violated("the shard was handed to a damaged copy");
  if (!cluster.result().violations.empty()) return;
  for (const NodeId node : {kA, kB}) expect_problem(cluster, node, "distrikv salvage");
  expect_cold_read(cluster, kA, Errc::ok);
  if (answer_of(cluster, kA, {OpCode::get, "other", {}}).code != Errc::corrupt)
    cluster.violated("the answer without a sound copy is not `corrupt`");
  restart_without_damage(cluster, kA);
}

void damaged_replica_is_the_last_resort(FailoverCluster& cluster) {
  store_cold_key(cluster);
  cluster.world().set_repair_obstacle(kB, "the disk is failing");
  cluster.damage(kB, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kB, Errc::moved);
  expect_problem(cluster, kB, "the disk is failing");
  expect_no_rebuild_for(cluster, 5s);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  write_padding(cluster, kB);  // A must still be able to catch up from the log
  cluster.world().start(kA);
  wait_for_leader(cluster, kA);
  cluster.world().set_repair_obstacle(kB, "");
  await_repair(cluster, kB);
}

/// B is down, has the key `cold`, and needs a snapshot.
void leave_b_behind(FailoverCluster& cluster) {
  cluster.world().never_cut_checkpoints();  // or the log may still reach back to B
  store_cold_key(cluster);
  cluster.crash(kB);
  cluster.run_for(2s);
  write_padding(cluster, kA);
}

/// Starts B.
void expect_b_untouched(FailoverCluster& cluster, const std::string& problem) {
  const auto store = cluster.world().store_of(kB, kShard);
  const std::uint64_t snapshots = cluster.result().copies;
  cluster.world().start(kB);
  cluster.run_for(8s);
  if (cluster.result().copies > snapshots || cluster.world().store_of(kB, kShard) != store)
    return cluster.violated("the old copy was given up");
  expect_problem(cluster, kB, problem);
}

void order_overwrite_of_b(FailoverCluster& cluster) {
  const verify::Query query{.step = verify::Step::overwrite, .at = {cluster.newest_of(kShard).epoch, {}}};
  rpc::Request request;
  request.type = rpc::Type::maintenance;
  request.read = ReadMode::replica;
  request.maintenance = std::make_shared<const rpc::Maintenance>(
      rpc::Maintenance{kShard, rpc::Service::verify, verify::encode(query)});
  cluster.world().ask(kB, std::move(request), [](const rpc::Reply&) {});
}

void outdated_copy_outlasts_unnoticed_damage(FailoverCluster& cluster) {
  leave_b_behind(cluster);
  cluster.damage(kA, kShard, {"padding-8x", "padding-8y"});  // beyond the first chunk
  expect_b_untouched(cluster, "is damaged");
  restart_without_damage(cluster, kA);
  await_repair(cluster, kB);
}

void old_files_outlast_a_stalled_snapshot(FailoverCluster& cluster) {
  leave_b_behind(cluster);
  cluster.world().start(kB);
  const auto has_old_files = [&] { return cluster.world().old_folders(kB, kShard).waiting == 1; };
  cluster.run_until("the copy is set aside", 5s, has_old_files);
  cluster.damage(kA, kShard, {"padding-8x", "padding-8y"});
  cluster.run_for(10s);
  if (!has_old_files()) cluster.violated("the old files were deleted before the snapshot was complete");
  restart_without_damage(cluster, kA);
  await_repair(cluster, kB);
}

/// C is in sync, but fails its scrub.
void full_disk_waits_for_two_checked_copies(FailoverCluster& cluster) {
  leave_b_behind(cluster);
  for (const NodeId node : {kB, kC}) cluster.world().set_repair_obstacle(node, kNoRoomForBoth);
  cluster.damage(kC, kShard, kColdKeyDamage);
  expect_b_untouched(cluster, "--overwrite");
  restart_without_damage(cluster, kC);
  cluster.run_until("B is overwritten", 15s, [&] { return in_sync(cluster, kB); });
  write_padding(cluster, kA);
  cluster.damage(kC, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kC, Errc::moved);
  cluster.run_until("C is rebuilt", 15s, [&] { return !cluster.world().is_damaged(kC, kShard); });
}

/// Both are down, and need a snapshot for which they have no room.
void leave_both_behind(FailoverCluster& cluster, NodeId older, NodeId newer) {
  for (const NodeId node : {older, newer}) {
    cluster.world().set_repair_obstacle(node, kNoRoomForBoth);
    cluster.crash(node);
    cluster.run_for(2s);
    write_padding(cluster, kA);
  }
}

void older_copy_is_overwritten_first(FailoverCluster& cluster) {
  store_cold_key(cluster);
  allow_one_copy(cluster);
  for (const auto& [older, newer] : {std::pair(kB, kC), std::pair(kC, kB)}) {
    leave_both_behind(cluster, older, newer);
    const std::uint64_t snapshots = cluster.result().copies;
    cluster.world().start_all();
    cluster.run_until("the older copy is in sync", 15s, [&, node = older] { return in_sync(cluster, node); });
    if (cluster.result().copies != snapshots + 1 || in_sync(cluster, newer))
      return cluster.violated("the newer copy was given up before the older one was in sync");
    cluster.run_until("the newer copy is in sync", 15s, [&, node = newer] { return in_sync(cluster, node); });
  }
}

/// C has the longer log, but is down at first, and then fails its scrub.
void outdated_copy_needs_a_sound_newer_one(FailoverCluster& cluster) {
  store_cold_key(cluster);
  allow_one_copy(cluster);
  leave_both_behind(cluster, kB, kC);
  const std::uint64_t snapshots = cluster.result().copies;
  expect_b_untouched(cluster, "start its node");
  cluster.damage(kC, kShard, kColdKeyDamage);
  cluster.world().start(kC);
  expect_no_rebuild_for(cluster, 8s);
  if (cluster.result().copies > snapshots) cluster.violated("a copy has relied on a damaged one");
  order_overwrite_of_b(cluster);
  cluster.run_until("C is rebuilt", 15s, [&] { return !cluster.world().is_damaged(kC, kShard); });
}

void overwrite_on_command_needs_a_sound_primary(FailoverCluster& cluster) {
  leave_b_behind(cluster);
  cluster.world().set_repair_obstacle(kB, kNoRoomForBoth);
  expect_b_untouched(cluster, "--overwrite");
  cluster.damage(kA, kShard, {"padding-8x", "padding-8y"});
  order_overwrite_of_b(cluster);
  expect_problem(cluster, kB, "is damaged");
  restart_without_damage(cluster, kA);
  wait_for_leader(cluster, kA);
  expect_problem(cluster, kB, "--overwrite");
  order_overwrite_of_b(cluster);
  cluster.run_until("B is overwritten", 15s, [&] { return in_sync(cluster, kB); });
}

void salvage_keeps_the_other_copies(FailoverCluster& cluster) {
  store_cold_key(cluster);
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  cluster.damage(kB, kShard, kUnopenable);
  cluster.world().salvage(kA, kShard);
  cluster.world().start_all();
  cluster.run_until("B is rebuilt", 20s,
                    [&] { return cluster.result().rebuilds > 0 && in_sync(cluster, kB); });
  cluster.run_for(2s);
  if (cluster.world().old_folders(kB, kShard).kept != 1)
    cluster.violated("the records that the salvage lost were deleted");
}

void damaged_primary_sends_no_snapshot(FailoverCluster& cluster) {
  leave_b_behind(cluster);
  cluster.damage(kA, kShard, {"padding-5", "padding-6"});
  cluster.world().tell({kA, Role::checkpoint, kShard}, {kA, Role::member, kShard},
                       StoreDamaged{SimStore::damage_error()});
  const std::uint64_t copies = cluster.result().copies;
  cluster.world().start(kB);
  cluster.run_for(5s);
  if (cluster.result().copies > copies)
    cluster.violated("a snapshot of a damaged primary erased the replica");
  restart_without_damage(cluster, kA);
}

void promoted_empty_copy_keeps_old_files(FailoverCluster& cluster) {
  store_cold_key(cluster);
  cluster.damage(kB, kShard, kColdKeyDamage);
  expect_cold_read(cluster, kB, Errc::moved);
  cluster.run_until("the copy is set aside", 3s, [&] { return cluster.result().rebuilds > 0; });
  cluster.crash(kA);
  cluster.run_for(2s);
  cluster.force_promotion(kShard, kB);
  wait_for_leader(cluster, kB);
  cluster.world().start(kA);
  cluster.run_until("the other copy is in sync", 10s, [&] { return in_sync(cluster, kA); });
  cluster.run_for(2s);
  if (cluster.world().old_folders(kB, kShard).kept != 1) cluster.violated("the last data was deleted");
}

/// B has no event of the newest epoch, so it may not skip a silent copy (R22).
void unopenable_primary_lets_replica_lead(FailoverCluster& cluster) {
  store_cold_key(cluster);
  const Epoch epoch = cluster.newest_of(kShard).epoch;
  cluster.crash(kA);
  cluster.crash(kB);
  cluster.world().start(kA);
  cluster.run_until("A begins an epoch", 10s, [&] { return cluster.newest_of(kShard).epoch > epoch; });
  cluster.crash(kA);
  cluster.damage(kA, kShard, kUnopenable);
  cluster.world().start_all();
  wait_for_leader(cluster, kB);
  await_repair(cluster, kA);
}

/// The register is lost too, so it does not say that B is stale.
void stale_copy_waits_for_unopenable_one(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kB);
  cluster.run_for(2s);
  cluster.put_new_key();
  cluster.run_for(1s);
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    cluster.crash(node.id);
    cluster.world().put_back(node.id, ShardId{}, {});
  }
  cluster.damage(kA, kShard, kUnopenable);
  cluster.world().start_all();
  cluster.run_for(15s);
  if (cluster.leader(kShard) == kB) return cluster.violated("a stale copy leads");
  expect_problem(cluster, kA, "distrikv salvage");
  restart_without_damage(cluster, kA);
}

void lone_copy_serves_without_checkpoints(FailoverCluster& cluster) {
  cluster.world().never_cut_checkpoints();  // that would refuse a write before the memtables are full
  store_cold_key(cluster);
  cluster.supervise();
  const std::uint64_t generation = cluster.world().generation(kA);
  cluster.damage(kA, kShard, {"fill-0", "fill-1"});
  const std::string value(1000, 'x');
  OperationResult last;
  for (int i = 0; i < 200 && last.code == Errc::ok; ++i)
    last = answer_of(cluster, kA, {OpCode::put, "fill-" + std::to_string(i), value});
  cluster.run_for(10s);
  last = answer_of(cluster, kA, {OpCode::put, "more", value});
  if (last.code != Errc::corrupt || last.message.find("damaged") == std::string::npos)
    cluster.violated("the refusal of writes does not name the damage: " + last.message);
  expect_cold_read(cluster, kA, Errc::ok);
  if (member_status_at(cluster, kA).ready) cluster.violated("a copy that refuses writes is ready");
  if (cluster.world().generation(kA) != generation) cluster.violated("the node exited");
  if (cluster.world().alarms().size() > 10) cluster.violated("the log is flooded");
  restart_without_damage(cluster, kA);
}

void stalled_migration_says_why(FailoverCluster& cluster) {
  store_cold_key(cluster);
  cluster.damage(kA, kShard, kColdKeyDamage);
  cluster.move_all(kShard, ShardId{2});
  expect_problem(cluster, kA, "migration from this shard is stalled");
  cluster.run_for(10s);
  if (cluster.newest()->owner_of("cold") != kShard) cluster.violated("slots moved without their records");
  if (cluster.world().alarms().size() > 10) cluster.violated("the log is flooded");
  restart_without_damage(cluster, kA);
}

}  // namespace

const std::vector<Scenario>& damage_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"damaged-primary-hands-over", damaged_primary_hands_over},
      {"damaged-replica-is-rebuilt", damaged_replica_is_rebuilt},
      {"all-copies-are-damaged", all_copies_are_damaged},
      {"damaged-replica-is-the-last-resort", damaged_replica_is_the_last_resort},
      {"damaged-primary-sends-no-snapshot", damaged_primary_sends_no_snapshot},
      {"outdated-copy-outlasts-unnoticed-damage", outdated_copy_outlasts_unnoticed_damage},
      {"old-files-outlast-a-stalled-snapshot", old_files_outlast_a_stalled_snapshot},
      {"full-disk-waits-for-two-checked-copies", full_disk_waits_for_two_checked_copies, 3},
      {"older-copy-is-overwritten-first", older_copy_is_overwritten_first, 3},
      {"outdated-copy-needs-a-sound-newer-one", outdated_copy_needs_a_sound_newer_one, 3},
      {"overwrite-on-command-needs-a-sound-primary", overwrite_on_command_needs_a_sound_primary},
      {"salvage-keeps-the-other-copies", salvage_keeps_the_other_copies},
      {"promoted-empty-copy-keeps-old-files", promoted_empty_copy_keeps_old_files},
      {"unopenable-primary-lets-replica-lead", unopenable_primary_lets_replica_lead},
      {"stale-copy-waits-for-unopenable-one", stale_copy_waits_for_unopenable_one},
      {.name = "lone-copy-serves-without-checkpoints",
       .script = lone_copy_serves_without_checkpoints,
       .members = 1},
      {.name = "stalled-migration-says-why", .script = stalled_migration_says_why, .members = 1, .shards = 2},
  };
  return kAll;
}

}  // namespace dkv::sim
