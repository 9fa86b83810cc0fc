// Records the time that a request thread has used, and the most CPU time of one turn, to within a
// millisecond.
//
// Reading a thread's CPU clock is a system call. So short turns share one reading.
#pragma once

#include <algorithm>
#include <ctime>

#include "actors/runtime/measures.hpp"
#include "actors/runtime/zmq/current_turn.hpp"

namespace dkv::runtime {

class TurnMeter {
 public:
  TurnMeter(ThreadMeasures& measures, CurrentTurn& turn) : measures_(measures), turn_(turn) {}

  void begin(TimePoint now) {
    began_ = now;
    turn_.began_at.store(now, std::memory_order_relaxed);
    if (now - read_at_ < kPrecision) return;
    read_at_ = now;
    used_before_ = thread_cpu_time();
    measures_.cpu_us.set(in_us(used_before_));
    measures_.busy_us.set(in_us(busy_));
  }

  /// A turn without work has only looked for some.
  void end(TimePoint now, bool had_work) {
    turn_.began_at.store(kNever, std::memory_order_relaxed);
    if (had_work) busy_ += now - began_;
    Tally& longest_us = measures_.longest_turn_us;
    if (in_us(now - began_) <= longest_us.value()) return;
    const Duration used = std::min<Duration>(thread_cpu_time() - used_before_, now - began_);
    longest_us.set(std::max(longest_us.value(), in_us(used)));
  }

 private:
  static constexpr Duration kPrecision = 1ms;

  static std::uint64_t in_us(Duration time) { return static_cast<std::uint64_t>(time / 1us); }
  static Duration thread_cpu_time() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  }

  ThreadMeasures& measures_;
  CurrentTurn& turn_;
  Duration busy_{};
  TimePoint began_{};
  TimePoint read_at_{};
  Duration used_before_{};  // as of read_at_
};

}  // namespace dkv::runtime
