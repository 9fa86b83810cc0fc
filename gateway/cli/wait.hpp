// How a command waits for the cluster: it pauses between attempts until a timeout. After a second, a terminal
// shows a line such as "Waiting for the keepers: 3s", which is erased when the wait ends.
#pragma once

#include <chrono>
#include <thread>

#include "gateway/cli/console.hpp"

namespace dkv::cli {

class Wait {
 public:
  /// As the subject, shows nothing. Use it while a ProgressMeter has the line.
  static constexpr const char* kSilent = nullptr;

  /// `subject` is a literal that follows "Waiting for". Omit the timeout if the caller decides when to stop.
  explicit Wait(const char* subject, std::chrono::nanoseconds timeout = std::chrono::nanoseconds::max())
      : subject_(subject), timeout_(timeout) {}
  ~Wait() {
    if (subject_ != kSilent) erase_progress_line();
  }
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  bool has_time() const { return std::chrono::steady_clock::now() - restarted_at_ < timeout_; }
  /// Restarts the timeout, as after progress.
  void restart() { restarted_at_ = std::chrono::steady_clock::now(); }

  /// Sleeps for the whole interval, even past the timeout.
  void pause(std::chrono::nanoseconds interval) const {
    const auto seconds = (std::chrono::steady_clock::now() + interval - began_at_) / std::chrono::seconds(1);
    if (subject_ != kSilent && seconds > 0)
      show_progress_line(std::string("Waiting for ") + subject_ + ": " + std::to_string(seconds) + 's');
    std::this_thread::sleep_for(interval);
  }

  /// Returns false at once if the timeout has passed.
  [[nodiscard]] bool try_pause(std::chrono::nanoseconds interval) const {
    if (!has_time()) return false;
    pause(interval);
    return true;
  }

 private:
  const char* subject_;
  std::chrono::nanoseconds timeout_;
  std::chrono::steady_clock::time_point began_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point restarted_at_ = began_at_;
};

}  // namespace dkv::cli
