// Keeps each shard's ShardHistory on disk, so that backups stay incremental after restarts and crashes. A
// file that is lost, stale or damaged only makes the next backup read the shard again.
//
// The replicas' own histories belong to their threads, so this class follows the topologies itself.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "actors/backup/shard_history.hpp"
#include "topology/topology.hpp"

namespace dkv {

class HistoryFiles {
 public:
  /// Takes each chosen topology, in the register's order. It never waits for a disk. Any thread may call
  /// it; the other functions belong to one thread.
  void learn(const TopologyPtr& topology);
  /// The history in this shard folder, and the shard's newest state.
  std::shared_ptr<ShardHistory> open(ShardId shard, const std::string& folder);
  /// The replica has ended.
  void forget(ShardId shard);
  /// Writes the histories that have changed. The next call repeats a write that fails.
  void save();

 private:
  struct Kept {
    std::string folder;
    ShardHistory history;
    std::uint64_t saved_id = 0;  // of the file's last state
  };

  std::mutex mutex_;  // guards newest_, the map and its histories
  TopologyPtr newest_;
  std::map<ShardId, Kept> all_;
};

}  // namespace dkv
