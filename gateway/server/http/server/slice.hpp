// The event loop's time on its thread, and its clock. After about a millisecond the loop leaves the thread to
// the actors, so that a flood of requests cannot delay leases. The clock is read only as often as that needs.
// A long gap between two readings is a stall: the process was frozen, or the thread was blocked.
#pragma once

#include <chrono>
#include <cstddef>
#include <utility>

namespace dkv::http {

class Slice {
 public:
  using Clock = std::chrono::steady_clock;
  /// Of a system call that reads or writes, in addition to its bytes.
  static constexpr std::size_t kEffortPerTransfer = 256;
  /// A loop that slept for longer could not tell a stall from silence.
  static constexpr std::chrono::milliseconds kLongestSleep{100};
  static constexpr std::chrono::milliseconds kShortestStall = 2 * kLongestSleep;

  void begin() {
    read_clock();
    end_ = now_ + kLength;
  }
  void read_clock() {
    const auto last = std::exchange(now_, Clock::now());
    if (now_ - last > kShortestStall) [[unlikely]]
      has_stalled_ = true;
    effort_ = 0;
  }
  /// See Connection::take_effort().
  void spend(std::size_t effort) { effort_ += effort; }
  /// Call it after each connection or reply.
  bool is_over() {
    effort_ += kEffortPerStep;
    if (effort_ >= kEffortPerReading) read_clock();
    return now_ >= end_;
  }
  /// As of the last reading.
  Clock::time_point now() const { return now_; }
  /// Whether a reading since forget_stall() has found a stall.
  bool has_stalled() const { return has_stalled_; }
  void forget_stall() { has_stalled_ = false; }

 private:
  static constexpr std::chrono::milliseconds kLength{1};
  static constexpr std::size_t kEffortPerStep = 512;
  /// About 50 small requests, or two batches of the largest size that the loop parses.
  static constexpr std::size_t kEffortPerReading = std::size_t{64} << 10;

  Clock::time_point now_ = Clock::now();
  Clock::time_point end_;
  std::size_t effort_ = 0;
  bool has_stalled_ = false;
};

}  // namespace dkv::http
