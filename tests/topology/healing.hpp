// The fixture of the tests that plan healing and carry out its steps.
#pragma once

#include <gtest/gtest.h>

#include "topology/check.hpp"
#include "topology/codec.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/copy_edits.hpp"
#include "topology/plan/heal_plan.hpp"
#include "topology/plan/heal_step.hpp"
#include "topology/plan/plan.hpp"
#include "topology/toml.hpp"
#include "topology/zones.hpp"

namespace dkv {

/// Nodes a to f. The keepers and the shards s and t are on a, b and c, and a leads both.
class Healing : public ::testing::Test {
 protected:
  using Action = rpc::ControlAction;
  static constexpr std::uint64_t kDiskBytes = 1000;

  Healing() {
    std::string text = "[cluster]\nname = 'c'\nkeepers = ['a', 'b', 'c']\n";
    for (const char name : std::string("abcdef"))
      text += std::string("[[node]]\nname = '") + name + "'\nhost = 'host-" + name + "'\n";
    for (const char* name : {"s", "t"})
      text += std::string("[[shard]]\nname = '") + name + "'\nprimary = 'a'\nreplicas = ['b', 'c']\n";
    now_ = *parse_topology(text, "file");
    now_.change = 7;
    now_.transactions = now_.resilience = now_.format_8 = now_.format_9 = true;
    for (Keeper& keeper : now_.keepers) keeper.incarnation = 1;
    for (const NodeInfo& node : now_.nodes) start(node.id);
    catch_up();
  }

  static NodeId id(char name) { return NodeId{static_cast<std::uint32_t>(name - 'a' + 1)}; }
  void start(NodeId node) { nodes_[node] = {1, kDiskBytes, kDiskBytes}; }
  void kill(NodeId node) {
    nodes_.erase(node);
    for (ShardInfo& shard : now_.shards) std::erase(shard.in_sync, node);
  }
  void catch_up() {
    for (ShardInfo& shard : now_.shards) {
      shard.in_sync = shard.replicas;
      std::erase_if(shard.in_sync, [&](NodeId node) { return !nodes_.contains(node); });
    }
  }
  void set_zones(const std::string& zones) {
    for (std::size_t i = 0; i < zones.size(); ++i) now_.nodes[i].zone = zones.substr(i, 1);
  }

  /// Every current copy has 100 bytes.
  NodeSurvey survey() const {
    NodeSurvey nodes = nodes_;
    for (auto& [node, facts] : nodes) {
      for (const ShardInfo& shard : now_.shards) {
        if (has_current_copy(shard, node)) facts.copy_bytes[shard.name] = 100;
      }
    }
    return nodes;
  }

  /// The primary first, and stand-ins in capitals.
  std::string members(std::size_t shard) const {
    std::string names;
    for (const NodeId node : members_of(now_.shards[shard]))
      names += static_cast<char>((is_stand_in(now_.shards[shard], node) ? 'A' : 'a') + node.value - 1);
    return names;
  }

  /// Everything has been as it is for `age_`.
  HealPlan plan(NodeId self = id('a')) const {
    HealFacts facts{.self = self, .nodes = survey(), .silent_nodes = count_silent_nodes(now_, nodes_)};
    const auto attendance = [&](NodeId node, bool is_current) {
      if (nodes_.contains(node) && nodes_.at(node).is_full)
        return Attendance{.missing = age_, .is_missing = !is_current, .is_full = true};
      if (is_current) return Attendance{.well = age_};
      return Attendance{.missing = age_, .is_missing = true, .is_catching_up = nodes_.contains(node)};
    };
    for (const ShardInfo& shard : now_.shards) {
      if (shard.primary != self) continue;
      ShardFacts& led = facts.shards[shard.id] = {.calm = age_};
      for (const NodeId node : members_of(shard))
        led.copies[node] = attendance(node, has_current_copy(shard, node));
    }
    for (const Keeper& keeper : now_.keepers) {
      if (sees_keepers_) facts.keepers[keeper.node] = attendance(keeper.node, nodes_.contains(keeper.node));
    }
    return heal_plan(now_, facts);
  }

  void apply(TopologyChange change) {
    change.id = 100 + now_.version;
    now_ = successor_of(now_, change.id);
    const auto made = make_change(now_, change);
    ASSERT_TRUE(made) << made.error().message;
  }

  void lead(ShardId shard, NodeId to) {
    ShardInfo next = *now_.find_shard(shard);
    ASSERT_TRUE(contains(next.in_sync, to));
    std::ranges::replace(next.replicas, to, next.primary);
    std::ranges::replace(next.in_sync, to, next.primary);
    next.primary = to;
    apply({0, {{next.change, next}}});
  }

  /// Takes the first step and describes it. Otherwise describes the last task.
  std::string heal(NodeId self = id('a')) {
    const HealPlan next = plan(self);
    if (!next.changes.empty()) {
      apply(next.changes[0].change);
      return next.changes[0].text;
    }
    if (!next.handovers.empty()) {
      lead(next.handovers[0].shard, next.handovers[0].to);
      return "handover to " + now_.find_node(next.handovers[0].to)->name;
    }
    return next.tasks.empty() ? "" : name_of(next.tasks.back().state) + (": " + next.tasks.back().reason);
  }

  void heal_all() {
    for (std::uint64_t before = 0, rounds = 0; std::exchange(before, now_.version) != now_.version;) {
      ASSERT_LT(++rounds, 30U) << "healing does not end";
      catch_up();
      for (const auto& [node, known] : nodes_) heal(node);
    }
  }

  std::string step(const rpc::Control& command) {
    KeeperFolders folders;
    for (const auto& [node, known] : nodes_) folders[node] = 1;
    const auto next = next_step(now_, command, folders, survey());
    if (!next) return "refused: " + next.error().message;
    if (!next->change) return next->awaits;
    std::string text = describe(now_, *next->change);
    apply(*next->change);
    return text;
  }

  void finish(const rpc::Control& command) {
    for (int steps = 0; !step(command).empty(); catch_up()) ASSERT_LT(++steps, 20) << step(command);
  }

  Topology now_;
  NodeSurvey nodes_;
  HealTime age_ = std::chrono::minutes(10);
  bool sees_keepers_ = false;
};

}  // namespace dkv
