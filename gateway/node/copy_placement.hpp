// Chooses the request thread of each copy on this node. A copy stays there until it ends, and nothing on disk
// depends on it. Not thread-safe.
//
// Copies with the same primary node are spread evenly. That spreads this node's primaries, and also those
// that it gains when any one node fails. The main thread has the sockets too, so it is chosen last.
#pragma once

#include <cstddef>
#include <map>

#include "topology/topology.hpp"

namespace dkv {

class CopyPlacement {
 public:
  /// Places the copies that `topology` gives to `node`.
  CopyPlacement(std::size_t threads, const Topology& topology, NodeId node);

  /// The copy's thread. It places a copy that has none.
  std::size_t place(const ShardInfo& shard);
  void remove(ShardId shard) { copies_.erase(shard); }

 private:
  struct Copy {
    NodeId primary;  // when it was placed
    std::size_t thread = 0;
  };

  std::size_t threads_;
  std::map<ShardId, Copy> copies_;
};

}  // namespace dkv
