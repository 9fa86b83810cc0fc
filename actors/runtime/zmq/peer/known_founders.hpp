// The cluster's founders, as the peer port knows them. Thread-safe.
#pragma once

#include <mutex>

#include "topology/identity.hpp"

namespace dkv::runtime {

class KnownFounders {
 public:
  void set(const Founders& founders) {
    const std::lock_guard lock(mutex_);
    founders_ = founders;
  }
  Founders get() const {
    const std::lock_guard lock(mutex_);
    return founders_;
  }

 private:
  mutable std::mutex mutex_;
  Founders founders_;
};

}  // namespace dkv::runtime
