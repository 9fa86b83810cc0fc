// A pause that a thread's stop request ends.
#pragma once

#include <condition_variable>
#include <mutex>
#include <stop_token>

#include "actors/runtime/time.hpp"

namespace dkv {

/// False if the thread must end.
inline bool sleep_unless_stopped(Duration time, const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  return !stopped.wait_for(lock, stop, time, [&] { return stop.stop_requested(); });
}

}  // namespace dkv
