#include "tests/sim/runs/damage_run.hpp"

#include <algorithm>
#include <array>

#include "topology/members.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kRepairedWithin = 45s;
constexpr Duration kOperatorInterval = 4s;

/// Three to five nodes, and one or two shards with up to three copies.
TopologyPtr damage_topology(Random& random) {
  const std::uint64_t id = random.next();
  auto topology = simulated_nodes(id, random.between(std::uint64_t{3}, std::uint64_t{5}), 1, 3);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  for (std::uint32_t number = 1; number <= shards; ++number) {
    ShardInfo& shard = topology->shards.emplace_back();
    shard.id = ShardId{number};
    shard.name = "shard-" + std::to_string(number);
    shard.replicas = shuffled_nodes(*topology, random);
    shard.replicas.resize(random.chance(50'000) ? 1 : 2 + random.below(2));
    shard.primary = shard.replicas.back();
    shard.replicas.pop_back();
  }
  place_slots(*topology);
  return topology;
}

class DamageRun : public Life {
 public:
  explicit DamageRun(const FailoverOptions& options) : Life(options, damage_topology, kRepairedWithin) {
    cluster_.supervise();
    act_as_operator();
  }

 private:
  void cause_trouble(NodeId node) override {
    switch (random().below(12)) {
      case 0:
        return crash(node);
      case 1:
        return freeze(node);
      case 2:
        return isolate(node);
      case 3:
        return partition(node, any_node());
      case 4:
        return hand_over();
      case 5:
        for (const NodeInfo& one : world_.topology().nodes) crash(one.id);
        return damage_any_copy();
      case 6:
        return interrupt_disks(node);
      case 7:
        return break_log(node);
      default:
        return damage_any_copy();
    }
  }

  /// Of one node, or of all.
  void interrupt_disks(NodeId node) {
    ++cluster_.result().damaged;
    const Duration time = random().between(Duration{100ms}, Duration{5s});
    const bool is_shared = random().chance(500'000);
    const bool syncs_too = random().chance(500'000);
    for (const NodeInfo& one : world_.topology().nodes) {
      if (is_shared || one.id == node) world_.interrupt_disk(one.id, time, syncs_too);
    }
    outage_ends_ = std::max(outage_ends_, world_.now() + time);
  }

  void break_log(NodeId node) {
    crash(node);
    cluster_.result().damaged += world_.break_log_sector(node, ShardId{1}, "key-");
  }

  void damage_any_copy() {
    // They separate the keys of all kinds of clients, and the reserved ones.
    constexpr std::array kBounds{"",      "brief-1", "count-1", "key-2",
                                 "key-5", "key-8",   "{pair-2", "\xff\xff\xff"};
    const auto& shards = world_.topology().shards;
    const ShardInfo shard = cluster_.newest_of(shards[random().below(shards.size())].id);
    const std::size_t place = random().below(shard.replicas.size() + 1);
    const NodeId node = place == 0 ? shard.primary : shard.replicas[place - 1];
    if (!world_.store_of(node, shard.id) || world_.is_damaged(node, shard.id)) return;
    const std::size_t range = random().below(kBounds.size() - 1);
    const bool is_unopenable = random().chance(300'000);
    const bool is_read_error = random().chance(300'000);
    cluster_.damage(node, shard.id, {kBounds.at(range), kBounds.at(range + 1), is_unopenable, is_read_error});
    if (is_unopenable) crash(node);
  }

  void act_as_operator() {
    const TopologyPtr newest = cluster_.newest();
    for (const ShardInfo& shard : newest->shards) {
      std::vector<NodeId> trusted = shard.folders.empty() ? shard.replicas : shard.in_sync;
      trusted.push_back(shard.primary);
      const auto is_damaged = [&](NodeId node) {
        return world_.is_damaged(node, shard.id) || world_.has_bad_log_sector(node, shard.id);
      };
      // Until the register names a folder, a primary needs an answer from every copy.
      const bool is_stuck = shard.folders.empty() ? std::ranges::any_of(trusted, is_damaged)
                                                  : std::ranges::all_of(trusted, is_damaged);
      if (!is_stuck || world_.now() <= outage_ends_) continue;
      const NodeId node = *std::ranges::find_if(trusted, is_damaged);
      crash(node);
      world_.undo_damage(node, shard.id);
      ++cluster_.result().damage_undone;
    }
    world_.at(world_.now() + kOperatorInterval, [this] { act_as_operator(); });
  }

  TimePoint outage_ends_{};
};

}  // namespace

FailoverResult run_damage(FailoverOptions options) {
  options.length += 30s;  // most of kRepairedWithin, in which no new faults begin
  options.breaks = [breaks = options.breaks](NodeOptions& node) {
    node.scrub.interval = 2s;
    if (breaks) breaks(node);
  };
  return DamageRun(options).go();
}

}  // namespace dkv::sim
