// The topology that a client shares with its background thread. Either may be idle while the nodes are
// replaced, or another cluster takes their addresses. Thread-safe.
#pragma once

#include <mutex>

#include "topology/topology.hpp"

namespace dkv::client {

/// The register's first topology has the version of the file's, but also names the keepers' folders.
inline bool is_newer_topology(const Topology& one, const Topology& other) {
  return one.version > other.version || (other.change == 0 && one.change != 0);
}

class NewestTopology {
 public:
  /// Keeps `known` if it is the newest so far. Returns a newer one of its site, or null if there is none.
  TopologyPtr exchange(const TopologyPtr& known) {
    const std::lock_guard lock(mutex_);
    if (known && (!newest_ || known->site != newest_->site || is_newer_topology(*known, *newest_)))
      newest_ = known;
    return newest_ && (!known || is_newer_topology(*newest_, *known)) ? newest_ : nullptr;
  }

 private:
  std::mutex mutex_;
  TopologyPtr newest_;
};

}  // namespace dkv::client
