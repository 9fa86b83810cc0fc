// The cluster must serve while nodes stay away. This check heals only a *core*: a majority of the keepers,
// and a sound in-sync copy of each shard. Every other node gets a fault that lasts until the check has ended.
//
// What is required follows the current register. The deliberate waits of gateway/docs/guarantees.md are
// counted in FailoverResult::exceptions.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

class LivenessCheck {
 public:
  static constexpr std::string_view kKeys = "core/";

  LivenessCheck(Life& life, const FailoverOptions& options) : life_(life), options_(options) {}

  /// Call when the faults have ended, in a run without rollbacks and forced commands.
  void run();

 private:
  enum class Service : std::uint8_t { none, reads, writes };

  TopologyPtr registered() const;
  std::vector<NodeId> sound_in_sync_copies(const ShardInfo& shard);
  void choose_core();
  void heal_core();
  bool has_keeper_majority();
  Service required_of(const ShardInfo& shard);
  bool can_heal_full_primary(const ShardInfo& shard);
  bool has_missed_epoch(const ShardInfo& shard, NodeId node);
  /// Null if the shard's outage is not a known limit.
  const char* exception_for(const ShardInfo& shard);

  /// A new key. Requires that the shard has slots.
  std::string_view key_in(ShardId shard, std::string_view prefix);
  /// Asks all shards once. Returns those that do less than is required.
  std::vector<ShardId> probe();
  bool expect_service();
  void expect_transaction();
  void expect_lock();
  void expect_watches();
  void expect(const std::string& what, const std::function<bool()>& holds);
  std::string describe(const ShardInfo& shard);

  Life& life_;
  const FailoverOptions& options_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  std::set<NodeId> core_;
  std::map<NodeId, Absence> absent_;
  std::map<ShardId, Position> written_;  // by the last probe, to shards that must take writes
  std::uint64_t keys_ = 0;
};

}  // namespace dkv::sim
