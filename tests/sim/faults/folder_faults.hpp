// Data folders that are lost, whole or in part, or replaced by older copies of themselves. One complete copy
// of all acknowledged writes always remains, although its node may be down.
#pragma once

#include <map>

#include "tests/sim/runs/life.hpp"
#include "tests/sim/world/volumes.hpp"

namespace dkv::sim {

class FolderFaults {
 public:
  explicit FolderFaults(Life& life) : life_(life) {}

  /// Spares a majority of the keepers.
  void lose_folders(NodeId node);
  /// The node stays down for long enough to be replaced, and may return without its stale copies.
  void begin_long_outage(NodeId node);
  void unmount_keepers();

  // These require a cluster whose layout and slots never change.

  /// These two may lose most keepers, and so need give_up_lost_folders().
  void lose_parts(NodeId node);
  void lose_many();
  void give_up_lost_folders();
  /// For a later set_back().
  void copy_folders(NodeId node) { copies_[node] = world_.copy_of_folders(node); }
  void set_back(NodeId node);

 private:
  bool others_have_all(NodeId node);
  bool may_lose_keeper(NodeId node);
  bool is_reminder(NodeId node);
  void lose_of(NodeId node, ShardId shard, std::uint64_t what);
  void put_back(NodeId node);
  void when_level(std::function<void()> next);
  bool is_level();

  Life& life_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  Volumes volumes_{cluster_};
  bool are_volumes_away_ = false;
  std::map<NodeId, Folders> copies_;
};

}  // namespace dkv::sim
