// Runs all planners on seeded random clusters of up to 100 nodes, with unequal disks and zones.
#include <algorithm>
#include <bit>
#include <gtest/gtest.h>
#include <random>
#include <set>

#include "topology/min_in_sync.hpp"
#include "topology/plan/heal_plan.hpp"
#include "topology/plan/plan.hpp"
#include "topology/toml.hpp"
#include "topology/zones.hpp"

namespace dkv {
namespace {

/// Its parameter is the seed. The first node is the only keeper, and never fails.
class RandomCluster : public ::testing::TestWithParam<unsigned> {
 protected:
  using Action = rpc::ControlAction;
  static constexpr std::size_t kMaxSearchedNodes = 12;
  static constexpr int kMaxSteps = 1000;

  struct Host {
    std::uint64_t disk_bytes = 0;
    bool is_dead = false;
  };

  void SetUp() override {
    const std::size_t nodes = GetParam() % 25 == 0 ? 100 : between(4, GetParam() % 5 == 0 ? 30 : 9);
    const std::size_t zones = between(1, 4);
    std::string text = "[cluster]\nname = 'c'\nkeepers = ['n100']\n";
    std::vector<std::string> names;
    for (std::size_t i = 0; i < nodes; ++i) {
      const std::string& name = names.emplace_back("n" + std::to_string(100 + i));
      text.append("[[node]]\nname = '").append(name).append("'\nhost = '").append(name).append("'\n");
      const std::size_t zone = std::min(between(1, zones), between(1, 2 * zones));  // the first are larger
      if (zones > 1) text += "zone = 'z" + std::to_string(zone) + "'\n";
    }
    for (std::size_t i = between(2, 2 + nodes / 3); i > 0; --i) {
      for (std::size_t at = 0; at < 3; ++at) std::swap(names[at], names[between(at, nodes - 1)]);
      text += "[[shard]]\nname = 's" + std::to_string(i) + "'\nprimary = '" + names[0] + "'\nreplicas = ['" +
              names[1] + (between(0, 2) == 0 ? "" : "', '" + names[2]) + "']\n";
    }
    now_ = *parse_topology(text, "file");
    now_.change = 7;
    now_.transactions = now_.resilience = now_.format_8 = now_.format_9 = true;
    now_.keepers[0].incarnation = 1;
    for (ShardInfo& shard : now_.shards) {
      shard.in_sync = shard.replicas;
      bytes_[shard.id] = between(100, 600);
      copies_[shard.id] = wanted_copies(shard);
    }
    for (const NodeInfo& node : now_.nodes)
      machines_[node.id] = {used_bytes(node.id) * 3 / 2 + (std::uint64_t{250} << between(0, 4))};
  }

  std::size_t between(std::size_t low, std::size_t high) { return low + random_() % (high - low + 1); }

  /// Once all its copies have filled.
  std::uint64_t used_bytes(NodeId node) const {
    std::uint64_t used = 0;
    for (const ShardInfo& shard : now_.shards) used += is_member(shard, node) ? bytes_.at(shard.id) : 0;
    return used;
  }

  bool has_quarter_free_with(NodeId node, ShardId shard) const {
    const Host& machine = machines_.at(node);
    return !machine.is_dead &&
           used_bytes(node) + bytes_.at(shard) + machine.disk_bytes / 4 <= machine.disk_bytes;
  }

  NodeSurvey survey() const {
    NodeSurvey nodes;
    for (const NodeInfo& node : now_.nodes) {
      const Host& machine = machines_.at(node.id);
      if (!machine.is_dead) nodes[node.id] = {1, machine.disk_bytes, machine.disk_bytes};
    }
    for (const ShardInfo& shard : now_.shards) {
      for (const NodeId node : members_of(shard)) {
        if (!nodes.contains(node)) continue;
        NodeFacts& facts = nodes.at(node);
        const std::uint64_t stored = bytes_.at(shard.id) / (has_current_copy(shard, node) ? 1 : 3);
        facts.copy_bytes[shard.name] = stored;
        facts.free_bytes -= std::min(facts.free_bytes, stored);
      }
    }
    return nodes;
  }

  /// Checks that no new copy overfills a disk, or returns to where it was since the last event.
  void apply(TopologyChange change) {
    const Topology before = now_;
    change.id = 100 + now_.version;
    now_ = successor_of(now_, change.id);
    const auto made = make_change(now_, change);
    ASSERT_TRUE(made) << made.error().message;
    for (const ShardEdit& edit : change.shards) {
      const ShardInfo& old = *before.find_shard(edit.next.id);
      for (const NodeId node : members_of(old)) {
        if (!is_member(edit.next, node)) left_.emplace(old.id, node);
      }
      for (const NodeId node : members_of(edit.next)) {
        if (is_member(old, node)) continue;
        expect_a_tenth_free(node);
        EXPECT_FALSE(!is_rebalancing_ && left_.contains({old.id, node})) << describe(before, change);
      }
    }
  }

  void expect_a_tenth_free(NodeId node) const {
    const Host& machine = machines_.at(node);
    EXPECT_FALSE(machine.is_dead);
    EXPECT_LE(used_bytes(node) + machine.disk_bytes / 10, machine.disk_bytes) << now_.find_node(node)->name;
  }

  void lead(ShardInfo next, NodeId to) {
    std::ranges::replace(next.replicas, to, next.primary);
    std::ranges::replace(next.in_sync, to, next.primary);
    next.primary = to;
    apply({0, {{next.change, next}}});
  }

  /// Returns whether there was such a copy.
  bool finish_one_fill() {
    for (ShardInfo& shard : now_.shards) {
      for (const NodeId node : shard.replicas) {
        if (has_current_copy(shard, node) || machines_.at(node).is_dead) continue;
        shard.in_sync.push_back(node);
        return true;
      }
    }
    return false;
  }

  /// Every delay has passed.
  HealPlan plan_of(NodeId primary, const NodeSurvey& nodes) const {
    constexpr HealTime kAge = std::chrono::minutes(10);
    HealFacts facts{.self = primary, .nodes = nodes, .silent_nodes = count_silent_nodes(now_, nodes)};
    for (const ShardInfo& shard : now_.shards) {
      if (shard.primary != primary) continue;
      for (const NodeId node : members_of(shard)) {
        facts.shards[shard.id].copies[node] =
            has_current_copy(shard, node)
                ? Attendance{.well = kAge}
                : Attendance{.missing = kAge, .is_missing = true, .is_catching_up = nodes.contains(node)};
      }
    }
    return heal_plan(now_, facts);
  }

  /// Returns whether any healer had a step to take.
  bool heal_once() {
    const NodeSurvey nodes = survey();
    for (const ShardInfo& shard : now_.shards) {
      if (has_all_copies(shard) && shard.stand_ins.empty()) continue;
      const HealPlan plan = plan_of(shard.primary, nodes);
      if (!plan.changes.empty()) {
        apply(plan.changes[0].change);
      } else if (!plan.handovers.empty()) {
        lead(*now_.find_shard(plan.handovers[0].shard), plan.handovers[0].to);
      } else {
        continue;
      }
      return true;
    }
    return false;
  }

  /// Runs to a fixed point. Fills end last, so that as many as possible overlap.
  void heal() {
    for (int steps = 0; heal_once() || finish_one_fill();) ASSERT_LT(++steps, kMaxSteps);
  }

  Result<Step> next(const rpc::Control& command) const {
    const NodeSurvey nodes = survey();
    KeeperFolders folders;
    for (const auto& [node, facts] : nodes) folders[node] = 1;
    return next_step(now_, command, folders, nodes);
  }

  /// Until it is done or refused.
  void run(const rpc::Control& command) {
    CommandProgress progress;
    for (int steps = 0; steps < kMaxSteps; ++steps) {
      ASSERT_TRUE(progress.observe(now_, command));
      const auto step = next(command);
      if (!step || (!step->change && step->awaits.empty())) return;
      if (step->change) apply(*step->change);
      if (!step->change && !heal_once() && !finish_one_fill()) return;  // it waits for another dead node
    }
    FAIL() << "the command does not end";
  }

  /// Unless it has the last current copy of a shard.
  void kill(NodeId node) {
    const auto is_last = [&](const ShardInfo& shard) {
      return shard.primary == node && shard.in_sync.empty();
    };
    if (node == now_.keepers[0].node || std::ranges::any_of(now_.shards, is_last)) return;
    machines_.at(node).is_dead = true;
    for (std::size_t i = 0; i < now_.shards.size(); ++i) {
      if (now_.shards[i].primary == node) lead(now_.shards[i], now_.shards[i].in_sync[0]);
      std::erase(now_.shards[i].in_sync, node);
    }
  }

  void join(const std::string& zone) {
    const std::string name = "new" + std::to_string(now_.version);
    rpc::Control command{Action::add_node, "", name};
    for (const char* port : {":1", ":2", ":3", ":4", ":5"}) command.names.push_back(name + port);
    if (!zone.empty()) command.names.push_back(zone);
    apply(*next(command)->change);
    machines_[now_.nodes.back().id] = {20'000};
  }

  /// Pairs of nodes that share a zone.
  std::size_t crowding(const std::vector<NodeId>& nodes) const {
    std::size_t pairs = 0;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const std::string& zone = now_.find_node(nodes[i])->zone;
      for (std::size_t j = 0; j < i; ++j) pairs += !zone.empty() && now_.find_node(nodes[j])->zone == zone;
    }
    return pairs;
  }

  /// Tries every set of nodes that have the shard, or could take it.
  void expect_best_spread(const ShardInfo& shard) const {
    if (now_.nodes.size() > kMaxSearchedNodes) return;
    std::vector<NodeId> possible;
    for (const NodeInfo& node : now_.nodes) {
      if (is_member(shard, node.id) || has_quarter_free_with(node.id, shard.id)) possible.push_back(node.id);
    }
    const std::vector<NodeId> members = members_of(shard);
    for (unsigned set = 0; set < 1U << possible.size(); ++set) {
      if (std::popcount(set) != std::ssize(members)) continue;
      std::vector<NodeId> nodes;
      for (std::size_t i = 0; i < possible.size(); ++i) {
        if ((set >> i & 1) != 0) nodes.push_back(possible[i]);
      }
      ASSERT_LE(crowding(members), crowding(nodes)) << shard.name;
    }
  }

  void expect_healed() const {
    const bool is_outage = 3 * count_silent_nodes(now_, survey()) > now_.nodes.size();
    for (const ShardInfo& shard : now_.shards) {
      EXPECT_EQ(wanted_copies(shard), copies_.at(shard.id)) << shard.name;
      const bool has_place = std::ranges::any_of(now_.nodes, [&](const NodeInfo& node) {
        return !is_member(shard, node.id) && has_quarter_free_with(node.id, shard.id);
      });
      EXPECT_TRUE(has_all_copies(shard) || !has_place || (is_outage && !shard.in_sync.empty())) << shard.name;
      for (const StandIn& pair : shard.stand_ins) {
        const std::uint64_t disk = machines_.at(pair.node).disk_bytes;
        const std::uint64_t used = used_bytes(pair.node);
        if (!has_current_copy(shard, pair.node) || shard.in_sync.empty()) continue;
        EXPECT_TRUE(used + disk / 5 <= disk || !has_place || is_outage) << shard.name << " should move";
        EXPECT_TRUE(used + disk / 20 <= disk || used == bytes_.at(shard.id)) << shard.name << " should go";
      }
    }
  }

  void kill_some_and_grow() {
    for (std::size_t deaths = between(1, 1 + now_.nodes.size() / 4); deaths > 0; --deaths) {
      kill(now_.nodes[between(0, now_.nodes.size() - 1)].id);
      if (between(0, 1) == 0) heal_once();
    }
    for (int round = 0; round < 5; ++round) {
      for (auto& [shard, bytes] : bytes_) bytes += round == 0 ? 0 : bytes * between(0, 20) / 100;
      left_.clear();
      heal();
      expect_healed();
    }
  }

  /// Each by a large node in the same zone, after which no shard may be more crowded than at first.
  void replace_dead_nodes() {
    std::map<ShardId, std::size_t> before;
    for (const ShardInfo& shard : now_.shards) before[shard.id] = crowding(staying_copies(now_, shard));
    std::vector<NodeInfo> dead = now_.nodes;
    std::erase_if(dead, [&](const NodeInfo& node) { return !machines_.at(node.id).is_dead; });
    for (const NodeInfo& node : dead) join(node.zone);
    left_.clear();
    for (int pass = 0; pass < 2; ++pass) {
      for (const NodeInfo& node : dead) run({Action::remove_node, "", node.name});
    }
    heal();
    for (const NodeInfo& node : dead) EXPECT_EQ(now_.find_node(node.id), nullptr) << node.name;
    for (const ShardInfo& shard : now_.shards) {
      EXPECT_EQ(members_of(shard).size(), copies_.at(shard.id)) << shard.name;
      EXPECT_LE(crowding(members_of(shard)), before.at(shard.id)) << shard.name;
    }
  }

  void add_shard() {
    std::uint64_t total = 0;
    for (const auto& [shard, bytes] : bytes_) total += bytes;
    const auto step = next({Action::add_shard, "added", ""});
    if (!step) return;
    apply(*step->change);
    ShardInfo& added = now_.shards.back();
    added.weight = 1;
    bytes_[added.id] = total / now_.shards.size();
    for (const NodeId node : members_of(added)) expect_a_tenth_free(node);
    expect_best_spread(added);
    heal();
  }

  std::mt19937 random_{GetParam()};
  Topology now_;
  std::map<NodeId, Host> machines_;
  std::map<ShardId, std::uint64_t> bytes_;
  std::map<ShardId, std::size_t> copies_;  // that the operator wants
  std::set<std::pair<ShardId, NodeId>> left_;
  bool is_rebalancing_ = false;  // its progress shows that it does not cycle
};

TEST_P(RandomCluster, ReachesAFixedPointThatOverfillsNoDiskAndKeepsZonesApart) {
  kill_some_and_grow();
  replace_dead_nodes();
  add_shard();
  is_rebalancing_ = true;
  run({Action::rebalance_copies, "", ""});
  for (const ShardInfo& shard : now_.shards) {
    EXPECT_TRUE(shard.stand_ins.empty()) << shard.name;
    expect_best_spread(shard);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomCluster, ::testing::Range(0U, 100U));

}  // namespace
}  // namespace dkv
