// How a command waits for the cluster: it pauses between attempts until a timeout. After a second, a terminal
// shows a line such as "Waiting for the keepers: 3s", which is erased when the wait ends.
// A request that gets no answer shows its node in the same way, also outside a Wait.
#pragma once

#include <chrono>

#include "gateway/cli/console.hpp"

namespace dkv::cli {

class Wait {
 public:
  /// As the subject, shows nothing. Use it while a ProgressMeter has the line.
  static constexpr const char* kSilent = nullptr;

  /// `subject` is a literal that follows "Waiting for". Omit the timeout if the caller decides when to stop.
  explicit Wait(const char* subject, std::chrono::nanoseconds timeout = std::chrono::nanoseconds::max());
  ~Wait();
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  /// From now on, a terminal shows whom the clients of this thread are waiting for.
  static void show_awaited_nodes();

  bool has_time() const { return std::chrono::steady_clock::now() - restarted_at_ < timeout_; }
  /// Restarts the timeout, as after progress.
  void restart() { restarted_at_ = std::chrono::steady_clock::now(); }

  /// Sleeps for the whole interval, even past the timeout.
  void pause(std::chrono::nanoseconds interval) const;

  /// Returns false at once if the timeout has passed.
  [[nodiscard]] bool try_pause(std::chrono::nanoseconds interval) const {
    if (!has_time()) return false;
    pause(interval);
    return true;
  }

 private:
  /// With the time that will have passed at `then`.
  void show(std::chrono::steady_clock::time_point then) const;

  const char* subject_;
  std::chrono::nanoseconds timeout_;
  std::chrono::steady_clock::time_point began_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point restarted_at_ = began_at_;
};

}  // namespace dkv::cli
