// The healer's latest report, for the routers of all request threads. Thread-safe.
#pragma once

#include <mutex>

#include "messages/heal_status.hpp"

namespace dkv {

class HealBoard {
 public:
  void post(const HealStatus& status) {
    const std::lock_guard lock(mutex_);
    status_ = status;
  }
  HealStatus status() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }

 private:
  mutable std::mutex mutex_;  // for status_
  HealStatus status_;
};

}  // namespace dkv
