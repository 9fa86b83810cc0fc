// Scripted runs in which a watch could report changes from the past.
#include <algorithm>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

constexpr ShardId kWatchedDestination{2};

/// One watch of all keys, which stays at its node. A cluster can have one at a time.
class FixedWatch {
 public:
  FixedWatch(FailoverCluster& cluster, NodeId node, ShardPositions from) : cluster_(cluster) {
    cluster.world().on_news([this](NodeId, const WatchNews& news) {
      gaps_ += news.kind == WatchNews::Kind::too_old || news.kind == WatchNews::Kind::diverged ? 1U : 0U;
      for (const WatchedEvent& event : news.events) keys_.emplace_back(event.key);
    });
    cluster.world().tell({node, Role::client, {}}, {node, Role::watcher, {}},
                         OpenWatch{1, {""}, std::move(from)});
  }
  FixedWatch(const FixedWatch&) = delete;
  FixedWatch& operator=(const FixedWatch&) = delete;
  ~FixedWatch() { cluster_.world().on_news({}); }

  /// Writes a key. It must be the only one that the watch has reported.
  void expect_only_a_new_key() {
    const std::string key = cluster_.put_new_key();
    cluster_.run_for(2s);
    if (keys_ != std::vector{key})
      cluster_.violated("a watch reported " + std::to_string(keys_.size()) + " changes, but only one is new");
  }
  std::size_t gaps() const { return gaps_; }

 private:
  FailoverCluster& cluster_;
  std::vector<std::string> keys_;
  std::size_t gaps_ = 0;
};

Position newest_event(FailoverCluster& cluster, ShardId shard) {
  return cluster.member(cluster.leader(shard), shard)->primary()->copy().last();
}

/// A still believes that it leads, while B has committed more.
void depose_unnoticed(FailoverCluster& cluster) {
  settle(cluster);
  cluster.cut_off(kA, true);
  wait_for_leader(cluster, kB);
  cluster.run_for(500ms);
  cluster.put(kB, "key-0", "second");
  cluster.run_for(500ms);
}

void watch_starts_at_a_deposed_primary(FailoverCluster& cluster) {
  depose_unnoticed(cluster);
  FixedWatch watch(cluster, kA, {});
  cluster.run_for(1s);
  cluster.cut_off(kA, false);
  cluster.run_for(5s);
  watch.expect_only_a_new_key();
}

void watch_resumes_at_an_isolated_node(FailoverCluster& cluster) {
  depose_unnoticed(cluster);
  FixedWatch watch(cluster, kA, {{kShard, newest_event(cluster, kShard)}});
  cluster.run_for(12s);
  cluster.cut_off(kA, false);
  cluster.run_for(5s);
  watch.expect_only_a_new_key();
  if (watch.gaps() != 0) cluster.violated("a valid token got a gap");
}

/// The source keeps a slot and its log. In the destination, the migrated keys are then deleted.
void write_migrate_and_delete(FailoverCluster& cluster) {
  for (int i = 1; i < 4; ++i) cluster.put(kA, "key-" + std::to_string(i), "old");
  cluster.run_for(300ms);
  SlotMap goal;
  goal.fill(kWatchedDestination);
  goal[slot_of("key-0").value] = kShard;
  cluster.set_goal(goal, kA);
  cluster.run_until("the slots have migrated", 10s, [&] { return cluster.newest()->slots == goal; });
  cluster.run_for(1s);
  for (int i = 1; i < 4; ++i) cluster.remove(kC, "key-" + std::to_string(i));
  cluster.run_for(300ms);
}

void settle_with_destination(FailoverCluster& cluster) {
  settle(cluster);
  cluster.run_until("the destination is in sync", 20s,
                    [&] { return cluster.newest_of(kWatchedDestination).in_sync.size() == 1; });
}

void gap_skips_a_migration(FailoverCluster& cluster) {
  settle_with_destination(cluster);
  cluster.start_watchers(1, 1);
  cluster.run_for(1s);
  cluster.watchers().pause(0, kNever);
  cluster.run_for(1s);
  write_migrate_and_delete(cluster);
  for (int i = 0; i < 60; ++i) {
    cluster.put(kC, "key-9", std::to_string(i) + std::string(500, 'v'));
    cluster.run_for(50ms);
  }
  cluster.world().stall_disk(kA, kShard, 500ms);  // so the destination answers first
  cluster.watchers().pause(0, {});
  cluster.run_for(3s);
  cluster.world().stall_disk(kA, kShard, {});
  if (cluster.watchers().gaps() == 0) cluster.violated("the destination's log was not trimmed");
}

/// Older releases issue such a token after a gap, and a session can be one.
void token_skips_a_migration(FailoverCluster& cluster) {
  settle_with_destination(cluster);
  const Position before = newest_event(cluster, kShard);
  write_migrate_and_delete(cluster);
  FixedWatch watch(cluster, kA,
                   {{kShard, before}, {kWatchedDestination, newest_event(cluster, kWatchedDestination)}});
  cluster.run_for(2s);
  watch.expect_only_a_new_key();
  if (watch.gaps() == 0) cluster.violated("changes were skipped without a gap");
}

}  // namespace

const std::vector<Scenario>& watch_scenarios() {
  static const std::vector<Scenario> kAll = {
      {.name = "watch-starts-at-a-deposed-primary", .script = watch_starts_at_a_deposed_primary},
      {.name = "watch-resumes-at-an-isolated-node", .script = watch_resumes_at_an_isolated_node},
      {.name = "gap-skips-a-migration", .script = gap_skips_a_migration, .shards = 2},
      {.name = "token-skips-a-migration", .script = token_skips_a_migration, .shards = 2},
  };
  return kAll;
}

}  // namespace dkv::sim
