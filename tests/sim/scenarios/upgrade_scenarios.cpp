// The first start on the data of an earlier release (U1, U2).
#include "tests/sim/checks/leftovers.hpp"
#include "tests/sim/scenarios/fork.hpp"

namespace dkv::sim {

namespace {

/// It has had a failover, so its log has several epochs without names.
void run_old_release(FailoverCluster& cluster) {
  cluster.world().imitate_old_release();
  settle(cluster);
  cluster.start_clients(3, 10, cluster.world().now() + 3s);
  cluster.run_for(1s);
  cluster.hand_over(kShard, kA, kB);
  cluster.run_for(3s);
}

void await_upgraded_leader(FailoverCluster& cluster) {
  cluster.run_until("a primary serves", 20s, [&] {
    const TopologyPtr told = cluster.newest();
    if (told->change != 0 && !told->format_9) cluster.violated("a member was told an older format");
    return cluster.leader(kShard) != NodeId{};
  });
  if (cluster.newest()->layout != 0) cluster.violated("the topology file's addresses no longer apply");
}

/// The last primary stays down.
template <std::uint64_t Format>
void majority_raises_the_format(FailoverCluster& cluster) {
  run_old_release(cluster);
  stop_for_upgrade(cluster, Format);
  for (const NodeId node : {kA, kC}) cluster.world().start(node);
  await_upgraded_leader(cluster);
  cluster.start_clients(3, 10, cluster.world().now() + 4s);
  cluster.run_for(2s);
  cluster.world().start(kB);
  cluster.run_until("B is in sync", 20s, [&] { return in_sync(cluster, kB); });
  expect_no_leftovers(cluster, false);
}

/// The power fails ever later after the first start, on all machines or on one.
void upgrade_is_interrupted_at_every_step(FailoverCluster& cluster) {
  run_old_release(cluster);
  for (int step = 0; step < 60; ++step) {
    stop_for_upgrade(cluster, 4 + static_cast<std::uint64_t>(step) % 5);
    cluster.world().start_all();
    cluster.run_for(step * 1ms);
    for (const NodeId node : {kA, kB, kC}) {
      if (step % 2 == 0 || node == kA) cluster.crash(node);
    }
    cluster.world().start_all();
    await_upgraded_leader(cluster);
    cluster.put(cluster.leader(kShard), "key-0", "step-" + std::to_string(step));
    cluster.run_for(2s);
  }
}

void upgrade_waits_for_an_old_node(FailoverCluster& cluster) {
  run_old_release(cluster);
  stop_for_upgrade(cluster, 8);
  const auto has_stopped = std::make_shared<bool>(false);
  cluster.world().start_options().may_raise_format = [has_stopped] { return *has_stopped; };
  for (const NodeId node : {kA, kB}) cluster.world().start(node);
  cluster.run_for(10s);
  if (cluster.leader(kShard) != NodeId{}) cluster.violated("the format was raised beside an old node");
  *has_stopped = true;
  await_upgraded_leader(cluster);
}

/// At the upgrade, the other shard has the higher epoch.
void replica_misses_a_removal_after_an_upgrade(FailoverCluster& cluster) {
  cluster.world().imitate_old_release();
  settle(cluster);
  cluster.run_for(2s);
  cluster.hand_over(ShardId{2}, kC, kFourth);
  cluster.run_for(2s);
  stop_for_upgrade(cluster, 6);
  cluster.world().start_all();
  await_upgraded_leader(cluster);
  cluster.run_for(3s);
  cluster.crash(kB);
  cluster.run_for(3s);
  cluster.put(kA, "key-1", "second");
  run_command(cluster, kC, {rpc::ControlAction::remove_shard, "shard-1", ""});
  cluster.run_until("the shard is removed", 20s,
                    [&] { return cluster.newest()->find_shard(kShard) == nullptr; });
  cluster.world().start(kB);
  cluster.run_for(10s);
  if (!cluster.world().old_folders(kB, kShard).contents.empty()) cluster.violated("the removed copy stays");
}

/// On three nodes, each of which has a copy and a keeper.
Scenario upgrade_scenario(const char* name, void (*script)(FailoverCluster&)) {
  return {.name = name, .script = script, .members = 3, .first_keeper = 1};
}

}  // namespace

const std::vector<Scenario>& upgrade_scenarios() {
  static const std::vector<Scenario> kAll = {
      upgrade_scenario("majority-raises-format-2", majority_raises_the_format<2>),
      upgrade_scenario("majority-raises-format-6", majority_raises_the_format<6>),
      upgrade_scenario("majority-raises-format-7", majority_raises_the_format<7>),
      upgrade_scenario("majority-raises-format-8", majority_raises_the_format<8>),
      upgrade_scenario("upgrade-is-interrupted-at-every-step", upgrade_is_interrupted_at_every_step),
      upgrade_scenario("upgrade-waits-for-an-old-node", upgrade_waits_for_an_old_node),
      on_two_shards("replica-misses-a-removal-after-an-upgrade", replica_misses_a_removal_after_an_upgrade),
  };
  return kAll;
}

}  // namespace dkv::sim
