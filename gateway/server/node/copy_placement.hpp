// Chooses the request thread of each copy on this node. A copy stays there until it ends, and nothing on disk
// depends on it. Not thread-safe.
//
// It spreads this node's primaries, those that return to it after a restart, and as far as possible those
// that it gains when another node fails. The main thread has the sockets too, so it is chosen last.
#pragma once

#include <cstddef>
#include <map>

#include "topology/topology.hpp"

namespace dkv {

class CopyPlacement {
 public:
  /// Places the copies that `topology` gives to `node`.
  CopyPlacement(std::size_t threads, const Topology& topology, NodeId node);

  /// Tells who the primaries are now.
  void learn(const Topology& topology);
  /// The copy's thread. It places a copy that has none.
  std::size_t place(const ShardInfo& shard);
  void remove(ShardId shard) { copies_.erase(shard); }

 private:
  struct Copy {
    NodeId primary;
    std::size_t thread = 0;
  };

  void add(const ShardInfo& shard, bool goes_round);

  std::size_t threads_;
  std::map<ShardId, Copy> copies_;
};

}  // namespace dkv
