// The latest changes of primary that a node has seen since it started. Kept in memory.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <vector>

#include "topology/topology.hpp"

namespace dkv {

/// Thread-safe.
class FailoverLog {
 public:
  struct Entry {
    std::uint64_t time_ms = 0;  // Unix time at which this node learned of it
    std::string shard;
    std::string from;
    std::string to;
    std::uint64_t epoch = 0;
  };

  /// Call it with each confirmed topology, in order. The first is only a baseline.
  void observe(const TopologyPtr& topology, std::uint64_t now_ms);
  /// Newest first.
  std::vector<Entry> entries() const;

 private:
  mutable std::mutex mutex_;
  TopologyPtr last_;
  std::deque<Entry> entries_;
};

}  // namespace dkv
