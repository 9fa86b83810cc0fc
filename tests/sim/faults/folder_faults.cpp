#include "tests/sim/faults/folder_faults.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv::sim {

namespace {
// A folder that is put back has been away for so long at least: nobody waits for what it has promised.
constexpr Duration kAway = 2s;
constexpr Duration kMostAway = 8s;
constexpr Duration kLookAgain = 100ms;
}  // namespace

// ---- lost

void FolderFaults::lose_folders(NodeId node) {
  if (world_.topology().min_in_sync > 1 || !life_.is_at_rest() || !others_have_all(node))
    return life_.crash(node);
  ++cluster_.result().wiped;
  const bool needs_keeper = is_keeper(*cluster_.newest(), node) && !may_lose_keeper(node);
  cluster_.crash(node);
  needs_keeper ? world_.wipe_members(node) : world_.wipe(node);
  life_.start_later(node);
}

bool FolderFaults::others_have_all(NodeId node) {
  const TopologyPtr newest = cluster_.newest();
  return std::all_of(newest->shards.begin(), newest->shards.end(), [&](const ShardInfo& shard) {
    std::vector<NodeId> holders = shard.in_sync;
    holders.push_back(shard.primary);
    if (!contains(holders, node)) return true;
    return std::any_of(holders.begin(), holders.end(), [&](NodeId other) {
      const MemberActor* member = cluster_.member(other, shard.id);
      return other != node && member != nullptr && knows_folder(shard, other, member->incarnation());
    });
  });
}

bool FolderFaults::may_lose_keeper(NodeId node) {
  const auto keepers = cluster_.newest()->keepers;
  const auto whole = std::count_if(keepers.begin(), keepers.end(), [&](const Keeper& keeper) {
    return keeper.node != node && life_.keeper_of(keeper.node)->incarnation == keeper.incarnation;
  });
  return static_cast<std::size_t>(whole) > keepers.size() / 2;
}

void FolderFaults::begin_long_outage(NodeId node) {
  if (!life_.kept_down.empty()) return;
  life_.kept_down.insert(node);
  cluster_.crash(node);
  world_.at(world_.now() + random_.between(kMostAway, 2 * kMostAway), [this, node] {
    const bool is_stale = std::ranges::all_of(cluster_.newest()->shards, [&](const ShardInfo& shard) {
      return cluster_.leader(shard.id) == shard.primary && !shard.in_sync.empty() &&
             !contains(shard.in_sync, node);
    });
    if (is_stale && cluster_.result().forks == 0 && !world_.is_up(node) && random_.chance(500'000)) {
      ++cluster_.result().wiped;
      world_.wipe_members(node);
    }
    life_.kept_down.erase(node);
    life_.start_later(node);
  });
}

void FolderFaults::lose_many() {
  life_.crash_all();
  for (const NodeInfo& node : world_.topology().nodes) lose_parts(node.id);
}

void FolderFaults::lose_parts(NodeId node) {
  life_.crash(node);
  ++cluster_.result().wiped;
  const bool all = random_.chance(300'000);
  if ((all || random_.chance(400'000)) && !is_reminder(node)) world_.put_back(node, ShardId{}, {});
  for (const ShardInfo& shard : world_.topology().shards) {
    if (!is_member(shard, node) || !(all || random_.chance(500'000))) continue;
    if (!cluster_.kept().others_have_all(node, shard.id)) continue;
    cluster_.kept().was_damaged(node, shard.id);
    lose_of(node, shard.id, all ? 0 : random_.below(4));
  }
}

/// When no node remembers the register a volatile shard's epochs begin again, and so do its positions. That
/// is right, but not for who compares its histories: so one node keeps what it remembers.
bool FolderFaults::is_reminder(NodeId node) {
  const auto& shards = world_.topology().shards;
  return node == world_.topology().nodes.front().id &&
         std::any_of(shards.begin(), shards.end(),
                     [](const ShardInfo& shard) { return shard.store == StoreKind::memory; });
}

void FolderFaults::lose_of(NodeId node, ShardId shard, std::uint64_t what) {
  if (what == 0) return world_.put_back(node, shard, {});
  if (what != 1) world_.lose_log(node, shard);
  if (what != 2) world_.lose_store(node, shard);
}

/// An operator, who knows whether the volumes will return.
void FolderFaults::give_up_lost_folders() {
  for (const NodeInfo& node : world_.topology().nodes) {
    if (!are_volumes_away_ && world_.is_up(node.id) && !world_.is_frozen(node.id))
      rebuild_keepers(world_, node.id);
  }
  world_.at(world_.now() + 500ms, [this] { give_up_lost_folders(); });
}

// ---- not mounted

/// All nodes restart, and most keepers without their volumes, whatever only those hold.
void FolderFaults::unmount_keepers() {
  const std::vector<Keeper> keepers = cluster_.newest()->keepers;
  const bool all_count = std::ranges::all_of(keepers, [&](const Keeper& keeper) {
    const KeeperState* state = life_.keeper_of(keeper.node);
    return state != nullptr && state->incarnation == keeper.incarnation;
  });
  if (!all_count) return;
  life_.in_episode = are_volumes_away_ = world_.start_options().expects_cluster = true;
  life_.crash_all();
  for (std::size_t i = 0; i <= keepers.size() / 2; ++i) volumes_.unmount(keepers[i].node);
  world_.at(world_.now() + random_.between(kAway, kMostAway), [this] {
    world_.start_options().expects_cluster = false;
    for (const NodeInfo& node : world_.topology().nodes) cluster_.crash(node.id);
    volumes_.mount_all();
    world_.start_all();
    life_.in_episode = are_volumes_away_ = false;
  });
}

// ---- put back

/// Once all is well the node ends, and begins again some time later with folders of before. Nothing else
/// happens until it is level.
void FolderFaults::set_back(NodeId node) {
  if (!copies_.contains(node) || world_.topology().nodes.size() == 1)
    return life_.crash(node);  // nobody knows better
  life_.in_episode = true;
  for (const NodeInfo& one : world_.topology().nodes) {
    cluster_.cut_off(one.id, false);
    world_.unlimit_disks(one.id);
  }
  when_level([this, node] {
    cluster_.crash(node);
    life_.kept_down.insert(node);
    world_.at(world_.now() + random_.between(kAway, kMostAway), [this, node] { put_back(node); });
  });
}

void FolderFaults::put_back(NodeId node) {
  life_.kept_down.erase(node);
  if (life_.is_over()) return;  // it runs again
  const bool all = random_.chance(500'000);
  if (all || random_.chance(500'000)) world_.put_back(node, ShardId{}, copies_[node]);
  for (const ShardInfo& shard : world_.topology().shards) {
    if (!is_member(shard, node) || !(all || random_.chance(500'000))) continue;
    if (!cluster_.kept().others_have_all(node, shard.id)) continue;
    cluster_.kept().was_damaged(node, shard.id);
    world_.put_back(node, shard.id, copies_[node]);
  }
  ++cluster_.result().set_back;
  world_.start(node);
  when_level([this] { life_.in_episode = false; });
}

void FolderFaults::when_level(std::function<void()> next) {
  if (life_.is_over()) return;
  if (is_level()) return next();
  world_.at(world_.now() + kLookAgain, [this, next = std::move(next)] { when_level(next); });
}

/// Everybody has everything, the register's newest included.
bool FolderFaults::is_level() {
  if (!life_.is_at_rest()) return false;
  const TopologyPtr newest = cluster_.newest();
  for (const NodeInfo& node : newest->nodes) {
    const KeeperState* keeper = life_.keeper_of(node.id);
    if (keeper != nullptr && accepted_version(*keeper) != newest->version) return false;
  }
  return std::all_of(newest->shards.begin(), newest->shards.end(), [&](const ShardInfo& shard) {
    return cluster_.leader(shard.id) != NodeId{} && shard.in_sync.size() == shard.replicas.size();
  });
}

}  // namespace dkv::sim
