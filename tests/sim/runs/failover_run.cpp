#include "tests/sim/runs/failover_run.hpp"

#include <algorithm>

#include "actors/keeper/quorum.hpp"
#include "tests/sim/checks/write_copies.hpp"
#include "topology/members.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kHealsWithin = 16s;

/// Shards over shared nodes, each with one to three replicas; three or five keepers. Now and then a volatile
/// one.
TopologyPtr random_topology(Random& random) {
  const std::uint64_t id = random.next();
  // Most clusters are small: the larger, the less of its faults meets each shard.
  const std::size_t most = random.chance(200'000) ? 12 : 7;
  const std::size_t nodes = random.between(std::uint64_t{3}, most);
  const std::size_t keepers = nodes >= 5 && random.chance(500'000) ? 5 : 3;
  auto topology = simulated_nodes(id, nodes, 1, keepers);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{3});
  for (std::size_t i = 0; i < shards; ++i) {
    ShardInfo shard;
    shard.id = ShardId{static_cast<std::uint32_t>(i + 1)};
    shard.name = "shard-" + std::to_string(i + 1);
    if (random.chance(150'000)) shard.store = StoreKind::memory;
    const std::vector<NodeId> members = shuffled_nodes(*topology, random);
    shard.primary = members[0];
    const std::size_t replicas =
        std::min<std::size_t>(random.chance(100'000) ? 3 : 1 + random.below(2), nodes - 1);
    for (std::size_t r = 1; r <= replicas; ++r) shard.replicas.push_back(members[r]);
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

TopologyPtr two_copy_topology(Random& random) {
  auto topology = std::make_shared<Topology>(*random_topology(random));
  topology->min_in_sync = 2;
  return topology;
}

/// Few nodes and several shards, so that most batches span shards and most faults hit a primary.
TopologyPtr sharded_topology(Random& random) {
  auto topology = small_topology(random, 2, 4, [&](std::size_t) { return 1 + random.below(2); });
  if (random.chance(80'000)) topology->shards.back().store = StoreKind::memory;
  if (random.chance(250'000)) topology->min_in_sync = 2;
  return topology;
}

class FailoverRun : public Life {
 public:
  FailoverRun(const FailoverOptions& options, MakeTopology make) : Life(options, make, kHealsWithin) {
    if (minimum() > 1) expect_writes_on(cluster_, minimum());
  }

 private:
  std::uint32_t minimum() const { return world_.topology().min_in_sync; }

  void cause_trouble(NodeId node) override {
    switch (random().below(11)) {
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
        return lose_folders(node);
      case 7:
      case 8:
        return hand_over();
      default:
        return partition(node, any_node());
    }
  }

  // ---- folders that are lost: never the last one that has what was acknowledged, nor a majority of the
  // keepers'

  void lose_folders(NodeId node) {
    if (minimum() > 1 || !is_at_rest() || !others_have_all(node)) return crash(node);
    ++cluster_.result().wiped;
    cluster_.crash(node);
    is_keeper(node) && !may_lose_keeper(node) ? world_.wipe_members(node) : world_.wipe(node);
    start_later(node);
  }

  bool others_have_all(NodeId node) {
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

  bool is_keeper(NodeId node) { return find_keeper(world_.topology(), node) != nullptr; }

  bool may_lose_keeper(NodeId node) {
    const auto keepers = cluster_.newest()->keepers;
    const auto whole = std::count_if(keepers.begin(), keepers.end(), [&](const Keeper& keeper) {
      return keeper.node != node && keeper_of(keeper.node)->incarnation == keeper.incarnation;
    });
    return static_cast<std::size_t>(whole) > keepers.size() / 2;
  }
};

}  // namespace

FailoverResult run_failover(const FailoverOptions& options) {
  return FailoverRun(options, random_topology).go();
}

FailoverResult run_sharded(const FailoverOptions& options) {
  return FailoverRun(options, sharded_topology).go();
}

FailoverResult run_transactions(FailoverOptions options) {
  options.transactions = true;
  return run_sharded(options);
}

FailoverResult run_min_in_sync(const FailoverOptions& options) {
  return FailoverRun(options, two_copy_topology).go();
}

}  // namespace dkv::sim
