// Operators who change a cluster while it serves. Their commands contradict each other, and meet wiped
// folders and keepers that stay dead.
#pragma once

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

class LayoutFaults {
 public:
  explicit LayoutFaults(Life& life) : life_(life) {}

  /// Adds, moves or removes a node, a copy, a keeper or a shard.
  void any_command();
  /// Pauses healing, drains a node, balances the copies or sets the homes.
  void any_healing_command();
  /// Sends a command to any node, until it is done or can never be.
  void send(const rpc::Control& command, int tries = kTries);
  /// Whether a request in flight may remove a copy.
  bool is_removing() const { return removals_ != 0; }

  /// All nodes run and know the newest topology, and all copies are in sync.
  bool is_calm();
  /// Holds back other faults until the cluster is calm. Skips the episode if that takes too long.
  void when_calm(const std::function<void()>& episode, int checks = kCalmChecks);
  /// These two require a calm cluster.
  void wipe_primary();
  void lose_keeper();

 private:
  static constexpr int kTries = 12;
  static constexpr int kCalmChecks = 30;

  void add_node();
  void move_node();
  void keep_node();
  void keep_shard();
  void stop_or_rebalance();
  void remove_node();
  void add_copy();
  void remove_copy();
  void add_shard();
  void remove_shard();
  void weigh_shard();
  void give_keepers();
  std::vector<std::string> new_addresses();
  void probe_register(NodeId dead, int probes);
  void ask(NodeId node, const rpc::Control& command, const std::function<void(Errc)>& done);
  void note_done(const rpc::Control& command);

  Life& life_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  int removals_ = 0;
  std::size_t hosts_ = 0;
  std::size_t added_ = 0;
  std::size_t shards_added_ = 0;
};

}  // namespace dkv::sim
