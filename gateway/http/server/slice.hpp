// The event loop's time on its thread, and its clock. After about a millisecond the loop leaves the thread to
// the actors, so that a flood of requests cannot delay leases. The clock is read only as often as that needs.
#pragma once

#include <chrono>
#include <cstddef>

namespace dkv::http {

class Slice {
 public:
  using Clock = std::chrono::steady_clock;
  /// Of a system call that reads or writes, in addition to its bytes.
  static constexpr std::size_t kEffortPerTransfer = 256;

  void begin() {
    read_clock();
    end_ = now_ + kLength;
  }
  void read_clock() {
    now_ = Clock::now();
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

 private:
  static constexpr std::chrono::milliseconds kLength{1};
  static constexpr std::size_t kEffortPerStep = 512;
  /// About 50 small requests, or two batches of the largest size that the loop parses.
  static constexpr std::size_t kEffortPerReading = std::size_t{64} << 10;

  Clock::time_point now_;
  Clock::time_point end_;
  std::size_t effort_ = 0;
};

}  // namespace dkv::http
