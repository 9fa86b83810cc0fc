#include "tests/sim/faults/history_faults.hpp"

#include <algorithm>
#include <utility>

#include "topology/lineage.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kUniqueWriteInterval = 100ms;
constexpr Duration kMigrationCheckInterval = 50ms;
// Enough for a failover, or to drop a replica, and for some writes after that.
constexpr Duration kHistoryStep = 4s;
// Longer than a stuck register waits for a keeper to learn of its seat.
constexpr Duration kVolumeAbsence = 20s;
}  // namespace

void HistoryFaults::keep_writing() {
  writes_.write();
  after(kUniqueWriteInterval, [this] { keep_writing(); });
}

void HistoryFaults::forbid_rebuilds() {
  if (has_consented_) return;
  if (!has_register_restarted(*cluster_.newest()))
    return world_.at(world_.now() + 1s, [this] { forbid_rebuilds(); });
  cluster_.result().violations.emplace_back("the register was rebuilt without an operator's consent");
}

void HistoryFaults::after(Duration time, const std::function<void()>& step) {
  world_.at(world_.now() + time, [this, step] {
    if (!life_.is_over()) step();
  });
}

void HistoryFaults::fork() {
  ++cluster_.result().forks;
  cluster_.end_checks();
}

void HistoryFaults::keep_down(NodeId node, Duration time) {
  cluster_.crash(node);
  life_.kept_down.insert(node);
  after(time, [this, node] {
    life_.kept_down.erase(node);
    life_.start_later(node);
  });
}

void HistoryFaults::snapshot_or_roll_back() {
  if (!snapshots_.empty()) return roll_back();
  const bool is_offline = random_.chance(500'000);
  for (const NodeInfo& node : world_.topology().nodes) {
    if (is_offline) cluster_.crash(node.id);
    snapshots_[node.id] = world_.snapshot(node.id);
  }
  writes_.on_snapshot();
  migrated_.on_snapshot();
  if (!std::exchange(is_following_, true)) follow_migrations();
  if (is_offline) world_.start_all();
}

void HistoryFaults::follow_migrations() {
  migrated_.observe();
  if (migrated_.has_fork() && have_histories_met()) writes_.excuse_migrated(migrated_.end_fork());
  world_.at(world_.now() + kMigrationCheckInterval, [this] { follow_migrations(); });
}

/// All nodes run with the same topology, and no keeper has accepted a later one.
bool HistoryFaults::have_histories_met() {
  const TopologyPtr newest = cluster_.newest();
  return std::ranges::all_of(world_.topology().nodes, [&](const NodeInfo& node) {
    if (world_.is_removed(node.id)) return true;
    const TopologyPtr saved = world_.topology_at(node.id);
    const KeeperState* keeper = life_.keeper_of(node.id);
    return world_.is_up(node.id) && saved && saved->change == newest->change &&
           (keeper == nullptr || accepted_version(*keeper) <= newest->version);
  });
}

/// The other nodes are down for a while, or cut off, or keep running.
void HistoryFaults::roll_back() {
  fork();
  migrated_.on_rollback();
  const std::uint64_t fate = random_.below(3);
  const Duration apart = random_.between(kHistoryStep, 3 * kHistoryStep);
  for (const auto& [node, image] : std::exchange(snapshots_, {})) {
    if (world_.is_removed(node)) continue;
    if (random_.chance(650'000)) {
      ++cluster_.result().set_back;
      cluster_.crash(node);
      world_.roll_back(node, image);
      world_.start(node);
    } else if (fate == 0) {
      keep_down(node, apart);
    } else if (fate == 1) {
      cluster_.cut_off(node, true);
      after(apart, [this, id = node] { cluster_.cut_off(id, false); });
    }
  }
  writes_.on_rollback();
}

void HistoryFaults::force_promotion() {
  const ShardInfo shard = life_.one_of(cluster_.newest()->shards);
  if (shard.replicas.empty()) return;
  const NodeId stale = life_.one_of(shard.replicas);
  life_.in_episode = true;
  cluster_.cut_off(stale, true);
  after(kHistoryStep, [this, shard, stale] {
    cluster_.cut_off(stale, false);
    for (const NodeInfo& node : world_.topology().nodes) {
      if (node.id != stale && is_member(shard, node.id)) keep_down(node.id, kHistoryStep);
    }
  });
  after(kHistoryStep + 2s, [this, id = shard.id, stale] {
    life_.in_episode = false;
    fork();
    world_.tell({stale, Role::router, {}}, {stale, Role::member, id}, ForcePromotion{});
  });
}

void HistoryFaults::restart_without_a_volume() {
  const TopologyPtr newest = cluster_.newest();
  const std::vector<Keeper>& keepers = newest->keepers;
  if (keepers.size() == 1) return;
  life_.in_episode = true;
  const NodeId unmounted = life_.one_of(keepers).node;
  if (const NodeId renewed = life_.one_of(keepers).node; renewed != unmounted) {
    cluster_.crash(renewed);
    world_.put_back(renewed, ShardId{}, {});
    // A node without a seat would remember the appointment, and report it after the restart.
    for (const NodeInfo& node : newest->nodes) {
      if (node.id == renewed || !is_keeper(*newest, node.id))
        world_.hide_topologies(node.id, world_.now() + 2 * kHistoryStep);
    }
    after(kHistoryStep, [this] { life_.hand_over(); });
    world_.start(renewed);
  }
  after(2 * kHistoryStep, [this, unmounted] {
    life_.crash_all();
    volumes_.unmount(unmounted);
    fork();
    world_.at(world_.now() + kVolumeAbsence, [this] {
      volumes_.mount_all();
      writes_.on_rollback();
      life_.in_episode = false;
    });
  });
}

void HistoryFaults::finish(Duration rest) {
  world_.heal();
  cluster_.run_for(rest / 2);
  for (int attempt = 0; attempt < 2; ++attempt) {
    has_consented_ = true;
    resolve_conflicts(cluster_);
    cluster_.run_for(rest / 3);
  }
  writes_.excuse_migrated(migrated_.end_fork());
  for (std::string& problem : writes_.judge()) cluster_.result().violations.push_back(std::move(problem));
  cluster_.result().trace_hash = world_.trace_hash();
}

}  // namespace dkv::sim
