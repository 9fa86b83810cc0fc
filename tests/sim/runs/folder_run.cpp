#include "tests/sim/runs/folder_run.hpp"

#include <algorithm>
#include <map>

#include "tests/sim/world/volumes.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {

// Folders that were lost are copied anew, after their nodes have compared what they have.
constexpr Duration kCopiedWithin = 26s;
// A folder that is put back has been away for so long at least: nobody waits for what it has promised.
constexpr Duration kAway = 2s;
constexpr Duration kMostAway = 8s;
constexpr Duration kLookAgain = 100ms;

/// 1 to 6 nodes, 1, 3 or 5 keepers on any of them, and shards with up to three replicas on any. So there are
/// nodes without a shard, and shards with one copy.
TopologyPtr any_topology(Random& random) {
  const std::uint64_t id = random.next();
  const std::size_t nodes = random.between(std::uint64_t{1}, std::uint64_t{6});
  const std::size_t keepers = 1 + 2 * random.below((std::min<std::size_t>(nodes, 5) + 1) / 2);
  auto topology = simulated_nodes(id, nodes, 1, 0);
  std::vector<NodeId> keeping = shuffled_nodes(*topology, random);
  keeping.resize(keepers);
  std::sort(keeping.begin(), keeping.end());
  for (const NodeId node : keeping) topology->keepers.push_back({node});
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  for (std::size_t i = 1; i <= shards; ++i) {
    ShardInfo shard;
    shard.id = ShardId{static_cast<std::uint32_t>(i)};
    shard.name = "shard-" + std::to_string(i);
    if (random.chance(50'000)) shard.store = StoreKind::memory;
    shard.replicas = shuffled_nodes(*topology, random);
    shard.replicas.resize(std::min<std::size_t>(nodes, random.chance(100'000) ? 1 : 2 + random.below(3)));
    shard.primary = shard.replicas.back();
    shard.replicas.pop_back();
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

class FolderRun : public Life {
 public:
  explicit FolderRun(const FailoverOptions& options) : Life(options, any_topology, kCopiedWithin) {
    cluster_.supervise();
    give_up_lost_folders();
  }

 private:
  void cause_trouble(NodeId node) override {
    if (set_back_) return;
    if (random().chance(250'000)) copies_[node] = world_.copy_of_folders(node);
    switch (random().below(16)) {
      case 0:
      case 1:
      case 2:
        return crash(node);
      case 3:
        return freeze(node);
      case 4:
        return isolate(node);
      case 5:
        return fill_disks(node);
      case 6:
        return hand_over();
      case 7:
        return end_all();
      case 8:
      case 9:
      case 10:
        return lose_parts(node);
      case 11:
        return lose_many();
      case 12:
      case 13:
        return set_back(node);
      case 14:
        return unmount_keepers();
      default:
        return partition(node, any_node());
    }
  }

  void end_all() {
    for (const NodeInfo& node : world_.topology().nodes) crash(node.id);
  }

  // ---- lost

  void lose_many() {
    end_all();
    for (const NodeInfo& node : world_.topology().nodes) lose_parts(node.id);
  }

  void lose_parts(NodeId node) {
    crash(node);
    ++cluster_.result().wiped;
    const bool all = random().chance(300'000);
    if ((all || random().chance(400'000)) && !is_reminder(node)) world_.put_back(node, ShardId{}, {});
    for (const ShardInfo& shard : world_.topology().shards) {
      if (!is_member(shard, node) || !(all || random().chance(500'000))) continue;
      if (!cluster_.kept().others_have_all(node, shard.id)) continue;
      cluster_.kept().was_damaged(node, shard.id);
      lose_of(node, shard.id, all ? 0 : random().below(4));
    }
  }

  /// When no node remembers the register a volatile shard's epochs begin again, and so do its positions. That
  /// is right, but not for who compares its histories: so one node keeps what it remembers.
  bool is_reminder(NodeId node) {
    const auto& shards = world_.topology().shards;
    return node == world_.topology().nodes.front().id &&
           std::any_of(shards.begin(), shards.end(),
                       [](const ShardInfo& shard) { return shard.store == StoreKind::memory; });
  }

  void lose_of(NodeId node, ShardId shard, std::uint64_t what) {
    if (what == 0) return world_.put_back(node, shard, {});
    if (what != 1) world_.lose_log(node, shard);
    if (what != 2) world_.lose_store(node, shard);
  }

  /// An operator, who knows whether the volumes will return.
  void give_up_lost_folders() {
    for (const NodeInfo& node : world_.topology().nodes) {
      if (!are_volumes_away_ && world_.is_up(node.id) && !world_.is_frozen(node.id))
        rebuild_keepers(world_, node.id);
    }
    world_.at(world_.now() + 500ms, [this] { give_up_lost_folders(); });
  }

  // ---- not mounted

  /// All nodes restart, and most keepers without their volumes, whatever only those hold.
  void unmount_keepers() {
    const std::vector<Keeper> keepers = cluster_.newest()->keepers;
    const bool all_count = std::ranges::all_of(keepers, [&](const Keeper& keeper) {
      const KeeperState* state = keeper_of(keeper.node);
      return state != nullptr && state->incarnation == keeper.incarnation;
    });
    if (!all_count) return;
    set_back_ = are_volumes_away_ = world_.start_options().expects_cluster = true;
    end_all();
    for (std::size_t i = 0; i <= keepers.size() / 2; ++i) volumes_.unmount(keepers[i].node);
    world_.at(world_.now() + random().between(kAway, kMostAway), [this] {
      world_.start_options().expects_cluster = false;
      for (const NodeInfo& node : world_.topology().nodes) cluster_.crash(node.id);
      volumes_.mount_all();
      world_.start_all();
      set_back_ = are_volumes_away_ = false;
    });
  }

  // ---- put back

  /// Once all is well the node ends, and begins again some time later with folders of before. Nothing else
  /// happens until it is level.
  void set_back(NodeId node) {
    if (!copies_.contains(node) || world_.topology().nodes.size() == 1)
      return crash(node);  // nobody knows better
    set_back_ = true;
    for (const NodeInfo& one : world_.topology().nodes) {
      cluster_.cut_off(one.id, false);
      world_.unlimit_disks(one.id);
    }
    when_level([this, node] {
      cluster_.crash(node);
      kept_down_.insert(node);
      world_.at(world_.now() + random().between(kAway, kMostAway), [this, node] { put_back(node); });
    });
  }

  void put_back(NodeId node) {
    kept_down_.erase(node);
    if (is_over()) return;  // it runs again
    const bool all = random().chance(500'000);
    if (all || random().chance(500'000)) world_.put_back(node, ShardId{}, copies_[node]);
    for (const ShardInfo& shard : world_.topology().shards) {
      if (!is_member(shard, node) || !(all || random().chance(500'000))) continue;
      if (!cluster_.kept().others_have_all(node, shard.id)) continue;
      cluster_.kept().was_damaged(node, shard.id);
      world_.put_back(node, shard.id, copies_[node]);
    }
    ++cluster_.result().set_back;
    world_.start(node);
    when_level([this] { set_back_ = false; });
  }

  void when_level(std::function<void()> next) {
    if (is_over()) return;
    if (is_level()) return next();
    world_.at(world_.now() + kLookAgain, [this, next = std::move(next)] { when_level(next); });
  }

  /// Everybody has everything, the register's newest included.
  bool is_level() {
    if (!is_at_rest()) return false;
    const TopologyPtr newest = cluster_.newest();
    for (const NodeInfo& node : newest->nodes) {
      const KeeperState* keeper = keeper_of(node.id);
      if (keeper != nullptr && accepted_version(*keeper) != newest->version) return false;
    }
    return std::all_of(newest->shards.begin(), newest->shards.end(), [&](const ShardInfo& shard) {
      return cluster_.leader(shard.id) != NodeId{} && shard.in_sync.size() == shard.replicas.size();
    });
  }

  Volumes volumes_{cluster_};
  bool are_volumes_away_ = false;
  std::map<NodeId, Folders> copies_;  // of before
  bool set_back_ = false;             // a node is, or will be
};

}  // namespace

/// Slots stay: what is lost here is lost in each shard by itself.
FailoverResult run_folders(FailoverOptions options) {
  options.moves = false;
  return FolderRun(options).go();
}

}  // namespace dkv::sim
