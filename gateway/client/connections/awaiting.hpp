// Tells a program whom a blocking call is waiting for, so that it can show this. Each thread has its own
// listener, which hears of all clients on that thread. So the threads that renew leases stay quiet.
#pragma once

#include <chrono>
#include <functional>
#include <string>

namespace dkv::client {

/// Marks a blocking call for as long as it exists. Calls may nest.
class Awaiting {
 public:
  using Clock = std::chrono::steady_clock;
  /// Gets "node a" or "shard s1 on node a" several times a second, and an empty text when the wait ends. It
  /// must not call a client.
  using Listener = void (*)(const std::string& whom, Clock::duration waited);

  /// A call that returns sooner is not reported.
  static constexpr std::chrono::milliseconds kQuietTime{400};

  /// For the calling thread. Null: none.
  static void set_listener(Listener listener);

  /// `whom` returns an empty text while the call waits on purpose, as for a lock.
  explicit Awaiting(std::function<std::string()> whom);
  ~Awaiting();
  Awaiting(const Awaiting&) = delete;
  Awaiting& operator=(const Awaiting&) = delete;

  /// For a call that continues an earlier wait.
  void count_from(Clock::time_point start) { since_ = start; }

  /// Calls the listener if that is due. Returns when to call it again.
  static Clock::time_point report(Clock::time_point now);

 private:
  std::function<std::string()> whom_;
  Awaiting* outer_;
  Clock::time_point since_;
};

}  // namespace dkv::client
