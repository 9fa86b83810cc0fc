// Lets a command finish its step when it gets SIGINT or SIGTERM.
#pragma once

#include <chrono>
#include <csignal>

#include "actors/runtime/timespec.hpp"

namespace dkv::cli {

/// Blocks both signals for the rest of the process. Other threads must block them too, as ZeroMQ's do.
class StopSignals {
 public:
  StopSignals() {
    sigemptyset(&signals_);
    sigaddset(&signals_, SIGINT);
    sigaddset(&signals_, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
  }

  /// Sleeps until a signal arrives, at most for `time`. With 0 it only looks for one.
  void sleep(std::chrono::nanoseconds time) {
    const timespec limit = to_timespec(time);
    if (sigtimedwait(&signals_, nullptr, &limit) > 0) ++received_;
  }

  /// The signals that sleep() has seen.
  int received() const { return received_; }

 private:
  sigset_t signals_{};
  int received_ = 0;
};

}  // namespace dkv::cli
