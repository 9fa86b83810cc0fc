// A client's background thread. It renews the client's leases and observes the keys of its locks, over
// connections of its own, so that it does not depend on what the caller's thread does.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "gateway/client/options.hpp"

namespace dkv::client {

/// The time on CLOCK_BOOTTIME.
std::chrono::nanoseconds boot_time();

/// What a Lease, and its Lock if it has one, share with the thread.
struct LeaseState {
  LeaseId id;
  std::string record_key;  // lease_key(id)
  std::atomic<std::chrono::nanoseconds> renewed_at{};
  std::atomic<bool> has_ended = false;  // the thread then forgets it

  std::string lock_key;
  Position token;
  std::atomic<bool> is_lock = false;  // set after the two above, which then stay
  std::atomic<bool> has_changed = false;

  std::chrono::milliseconds ttl() const { return std::chrono::milliseconds(id.ttl_ms); }
};

class Renewer {
 public:
  /// The thread blocks all signals.
  explicit Renewer(const ClientOptions& options);

  void add(std::shared_ptr<LeaseState> lease);

 private:
  void run(const std::stop_token& stop, const ClientOptions& options);

  std::mutex mutex_;
  std::condition_variable_any has_work_;
  std::vector<std::shared_ptr<LeaseState>> added_;  // that the thread has not taken yet
  std::jthread thread_;
};

}  // namespace dkv::client
