// Three shards for scripts that hold back or repeat the messages between primaries, and cause faults
// meanwhile.
#pragma once

#include <algorithm>
#include <utility>
#include <variant>

#include "tests/linearizability/batches.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"

namespace dkv::sim {

using StepKind = peer::TransactionStep::Kind;
enum class News : std::uint8_t { question, answer };  // peer::KeyLeaseNews
using MessageKind = std::variant<StepKind, News>;

// Each has two copies, on nodes of their own.
inline constexpr ShardId kHome{1};
inline constexpr ShardId kLeft{2};
inline constexpr ShardId kRight{3};

// Enough for any request that nothing blocks, and less than the interval at which messages are repeated.
inline constexpr Duration kMoment = 60ms;
// Longer than a decision's cleanup waits, and shorter than a lease.
inline constexpr Duration kPastCleanup = 300ms;

/// A settled cluster whose messages about transactions and leases the script controls.
class Stage {
 public:
  using Call = TransactionClient::CallId;

  explicit Stage(FailoverCluster& staged)
      : cluster(staged), world(staged.world()), client(staged.transactions()) {
    world.start_all();
    cluster.run_until("all copies are in sync", 20s, [&] {
      const TopologyPtr newest = cluster.newest();
      return std::ranges::all_of(newest->shards, [&](const ShardInfo& shard) {
        return cluster.leader(shard.id) == shard.primary && !shard.in_sync.empty();
      });
    });
    cluster.run_for(500ms);
    world.intercept([this](const Address&, const peer::Body& body, const auto& deliver) {
      const auto* step = std::get_if<peer::TransactionStep>(&body);
      const auto* news = std::get_if<peer::KeyLeaseNews>(&body);
      if (step == nullptr && news == nullptr) return deliver();
      Lane& lane = step != nullptr ? lanes_[{step->kind, step->shard}]
                                   : lanes_[{news->asks ? News::question : News::answer, news->shard}];
      if (!lane.first) lane.first = deliver;
      lane.is_held ? lane.held.push_back(deliver) : deliver();
    });
  }
  ~Stage() { world.intercept({}); }
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;

  /// A new key of that shard.
  std::string_view key_in(ShardId shard, std::string_view prefix = TransactionClient::kKeys) {
    for (;;) {
      std::string key = std::string(prefix) + std::to_string(++numbers_);
      if (world.topology().owner_of(key) == shard) return client.keep(std::move(key));
    }
  }

  // Requests. Each is sent once, and then a moment passes.

  Call run(Batch batch) {
    const Call call = client.submit(std::move(batch));
    cluster.run_for(kMoment);
    return call;
  }
  Call run_atomically(std::vector<Operation> operations) { return run({std::move(operations)}); }
  Call run_plain(const Operation& operation) { return run({.operations = {operation}, .is_atomic = false}); }
  Call write(std::string_view key) {
    return run_plain(linear::op::put(key, client.keep(std::to_string(++numbers_))));
  }
  Call read(std::string_view key) { return run_plain(linear::op::get(key)); }
  void await(Call call, Duration most) {
    cluster.run_until("a batch is answered: " + describe(client[call]), most,
                      [&] { return client.is_answered(call); });
  }

  // Messages, by their kind and the shard that they go to.

  void hold(MessageKind kind, ShardId to) { lanes_[{kind, to}].is_held = true; }
  /// Discards the messages held so far, of which there must be one. Later ones pass.
  std::vector<std::function<void()>> drop(MessageKind kind, ShardId to) {
    Lane& lane = lanes_[{kind, to}];
    if (lane.held.empty()) cluster.violated("the script has held no message");
    lane.is_held = false;
    return std::exchange(lane.held, {});
  }
  /// Delivers them, and lets a moment pass.
  void release(MessageKind kind, ShardId to) {
    for (const auto& deliver : drop(kind, to)) deliver();
    cluster.run_for(kMoment);
  }
  /// Delivers the first such message again, and lets a moment pass.
  void repeat_first(MessageKind kind, ShardId to) {
    const Lane& lane = lanes_[{kind, to}];
    lane.first ? lane.first() : cluster.violated("the script has seen no message");
    cluster.run_for(kMoment);
  }

  // Faults.

  /// The replica gets no more frames, so whatever the primary logs is lost in fail_over().
  void stop_commits(ShardId shard) {
    const ShardInfo info = cluster.newest_of(shard);
    world.cut(info.primary, info.replicas[0], true);
  }
  void await_takeover(const ShardInfo& before) {
    cluster.run_until("the replica takes over", 6s,
                      [&] { return cluster.leader(before.id) == before.replicas[0]; });
    cluster.run_for(kMoment);
  }
  void fail_over(ShardId shard) {
    const ShardInfo before = cluster.newest_of(shard);
    cluster.crash(before.primary);
    await_takeover(before);
  }
  void hand_over(ShardId shard) {
    const ShardInfo before = cluster.newest_of(shard);
    cluster.hand_over(shard, before.primary, before.replicas[0]);
    await_takeover(before);
    cluster.run_until("the old primary is in sync", 6s,
                      [&] { return !cluster.newest_of(shard).in_sync.empty(); });
  }
  void start_move(std::string_view key, ShardId to) {
    SlotMap goal = cluster.newest()->slots;
    goal[slot_of(key).value] = to;
    cluster.set_goal(goal, cluster.leader(to));
  }
  void await_move(std::string_view key, ShardId to) {
    cluster.run_until("the slot has moved", 6s, [&] { return cluster.newest()->owner_of(key) == to; });
    cluster.run_for(kMoment);
  }
  void move(std::string_view key, ShardId to) {
    start_move(key, to);
    await_move(key, to);
  }
  /// Its primary learns of no failover or migration for a while.
  void keep_uninformed(ShardId shard) { world.hide_topologies(cluster.leader(shard), world.now() + 3s); }

  FailoverCluster& cluster;
  SimWorld& world;
  TransactionClient& client;

 private:
  struct Lane {
    bool is_held = false;
    std::vector<std::function<void()>> held;
    std::function<void()> first;
  };
  std::map<std::pair<MessageKind, ShardId>, Lane> lanes_;
  std::uint64_t numbers_ = 0;

 public:
  const std::string_view home = key_in(kHome);
  const std::string_view left = key_in(kLeft);
  const std::string_view right = key_in(kRight);
};

template <auto kScript, class StageType = Stage>
Scenario staged(const char* name) {
  return {.name = name,
          .script =
              [](FailoverCluster& cluster) {
                StageType stage(cluster);
                kScript(stage);
                cluster.run_for(kPastCleanup);
              },
          .shards = 3,
          .spreads_slots = true};
}

}  // namespace dkv::sim
