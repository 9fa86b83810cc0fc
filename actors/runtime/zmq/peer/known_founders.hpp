// The cluster's founders and site, as the peer port knows them. Thread-safe.
#pragma once

#include <mutex>

#include "topology/identity.hpp"

namespace dkv::runtime {

class KnownFounders {
 public:
  void set(const ClusterIdentity& identity) {
    const std::lock_guard lock(mutex_);
    founders_ = identity.founders;
    site_ = identity.lineage.site;
  }
  Founders get() const {
    const std::lock_guard lock(mutex_);
    return founders_;
  }
  std::uint64_t site() const {
    const std::lock_guard lock(mutex_);
    return site_;
  }

 private:
  mutable std::mutex mutex_;
  Founders founders_;
  std::uint64_t site_ = 0;
};

}  // namespace dkv::runtime
