// How a node follows a layout that commands change: it remembers the newest topology, so that its next
// process begins with that, starts the copies that it is given, and ends, some seconds later, those that are
// taken away. It leaves their folders to FormerCopies.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>

#include "actors/runtime/time.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

class Layout {
 public:
  struct Actions {
    std::function<Result<void>(const ShardInfo&)> start;
    std::function<void(ShardId id, const std::string& name)> end;
    std::function<void(const std::string& why)> warn;
  };

  /// `begins_with`: whose copies run already.
  Layout(const DataFolder& data, NodeId self, TopologyPtr begins_with, Actions actions);

  /// From any thread, without waiting.
  void learn(const TopologyPtr& topology);
  /// From any thread. Null until the node has read the register.
  TopologyPtr newest();
  /// From any thread. The newest, or else the one that the node began with.
  TopologyPtr known();
  /// Saves the topology if commands have changed it. False if that fails, or if it has forgotten this node.
  bool save(const Topology& topology);
  /// Every second or so: waits for disks. False: the cluster has removed or forgotten this node.
  bool follow(TimePoint now);
  /// N11: whether `topology` lacks this node, although nobody has removed it.
  bool is_forgotten_by(const Topology& topology) const;
  /// Ends a running copy, and leaves its folder. The next follow() starts it again.
  void suspend(ShardId id);

 private:
  void start_copies(const Topology& topology);
  void end_copies(const Topology& topology, TimePoint now);
  bool runs_copy_named(const std::string& shard) const;
  Result<void> set_aside_reused_ids(const Topology& topology);
  void note_saved_shards(const Topology& topology);
  void set_unused_folders_aside(const Topology& topology);

  const DataFolder& data_;
  NodeId self_;
  const TopologyPtr first_;
  Actions actions_;
  std::mutex mutex_;
  TopologyPtr newest_;  // under the mutex
  std::uint64_t remembered_ = 0;
  std::map<ShardId, std::string> saved_shards_;  // names, also of those that were removed since the start
  bool may_have_unused_folders_ = true;
  struct Copy {
    std::string shard;
    TimePoint ends_at = kNever;
  };
  std::map<ShardId, Copy> copies_;  // that run
};

}  // namespace dkv
