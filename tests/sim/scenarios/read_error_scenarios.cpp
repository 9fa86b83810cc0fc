// Scripted runs with disks that fail reads or syncs, for a moment or for good.
#include <string>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

MemberStatus copy_status_at(FailoverCluster& cluster, NodeId node) {
  MemberActor* const member = cluster.member(node, kShard);
  return member == nullptr ? MemberStatus{} : status_of(*member, cluster.world().now_at(node));
}

void settle_before_errors(FailoverCluster& cluster) {
  ++cluster.result().damaged;
  settle(cluster);
  cluster.supervise();
}

void await_sound_copies(FailoverCluster& cluster, Duration most, std::uint64_t rebuilds) {
  const auto is_sound = [&](NodeId node) {
    const MemberStatus status = copy_status_at(cluster, node);
    return status.ready && status.damage.empty() && status.problem.empty();
  };
  cluster.run_until("all copies are sound after " + std::to_string(rebuilds) + " rebuilds", most, [&] {
    const ShardInfo shard = cluster.newest_of(kShard);
    return cluster.result().rebuilds == rebuilds && is_sound(shard.primary) &&
           std::ranges::all_of(shard.replicas, is_sound);
  });
}

/// The power loss at the end shows whether a reopened log has trusted the page cache.
template <int kSeconds, bool kSyncsToo>
void all_disks_fail(FailoverCluster& cluster) {
  settle_before_errors(cluster);
  SimWorld& world = cluster.world();
  const std::uint64_t process = world.generation(kA);
  for (const NodeId node : {kA, kB, kC}) {
    world.interrupt_disk(node, kSeconds * 1s, kSyncsToo);
    if (!kSyncsToo) world.tell({node, Role::member, kShard}, {node, Role::checkpoint, kShard}, ScrubStore{});
  }
  for (int second = 0; second < kSeconds; ++second) {
    cluster.put_new_key();
    cluster.run_for(1s);
    if (!copy_status_at(cluster, kA).damage.empty()) cluster.violated("an outage counts as damage");
  }
  await_sound_copies(cluster, 15s, 0);
  if (world.reopenings(kA) == 0 || world.generation(kA) != process)
    cluster.violated("the copy was not reopened within its process");
  ask_both(cluster, 200ms);
  for (const NodeId node : {kA, kB, kC}) cluster.crash(node);
  world.start_all();
  await_sound_copies(cluster, 15s, 0);
}

void break_store_page(FailoverCluster& cluster) {
  settle_before_errors(cluster);
  cluster.damage(kA, kShard, {.from = "cold", .to = "cole", .is_read_error = true});
  cluster.get(kA, "cold");
}

void page_is_unreadable_for_a_moment(FailoverCluster& cluster) {
  break_store_page(cluster);
  wait_for_leader(cluster, kB, 500ms);
  cluster.run_for(4s);
  cluster.world().store_of(kA, kShard)->set_damage(std::nullopt);
  await_sound_copies(cluster, 10s, 0);
}

void unreadable_page_is_repaired(FailoverCluster& cluster) {
  break_store_page(cluster);
  await_sound_copies(cluster, 20s, 1);
}

/// The sector holds the last acknowledged write.
void restart_with_bad_sector(FailoverCluster& cluster) {
  settle_before_errors(cluster);
  const std::string key = cluster.put_new_key();
  cluster.run_for(100ms);
  cluster.crash(kA);
  if (!cluster.world().break_log_sector(kA, kShard, key)) cluster.violated("the write is not in the log");
  cluster.world().start(kA);
}

void unreadable_log_is_repaired(FailoverCluster& cluster) {
  restart_with_bad_sector(cluster);
  await_sound_copies(cluster, 25s, 1);
}

void lone_log_with_unreadable_end_waits(FailoverCluster& cluster) {
  restart_with_bad_sector(cluster);
  cluster.run_for(20s);
  if (cluster.leader(kShard) == kA) return cluster.violated("a copy serves without the end of its log");
  if (copy_status_at(cluster, kA).damage.empty()) cluster.violated("a lasting error is not damage");
  cluster.crash(kA);
  cluster.world().undo_damage(kA, kShard);
}

}  // namespace

const std::vector<Scenario>& read_error_scenarios() {
  static const std::vector<Scenario> kAll = {
      {.name = "all-disks-fail-reads", .script = all_disks_fail<4, false>, .members = 3, .first_keeper = 1},
      {.name = "all-disks-fail-for-long",
       .script = all_disks_fail<30, false>,
       .members = 3,
       .first_keeper = 1},
      {.name = "all-disks-fail-syncs", .script = all_disks_fail<4, true>, .members = 3, .first_keeper = 1},
      {"page-is-unreadable-for-a-moment", page_is_unreadable_for_a_moment},
      {"unreadable-page-is-repaired", unreadable_page_is_repaired},
      {"unreadable-log-is-repaired", unreadable_log_is_repaired},
      {"lone-log-with-unreadable-end-waits", lone_log_with_unreadable_end_waits, 1},
  };
  return kAll;
}

}  // namespace dkv::sim
