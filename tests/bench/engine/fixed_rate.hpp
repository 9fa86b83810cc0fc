// A load at a fixed rate. A latency counts from when its call was due, so a stall delays every call that
// falls into it, and not only those in flight.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <sys/timerfd.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/timespec.hpp"
#include "tests/bench/engine/input.hpp"
#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/poller.hpp"

namespace dkv::bench {

/// Makes `rate` calls per second until standard input ends, and waits for their replies. `send(caller, due)`
/// starts a call of a caller that `is_idle(caller)`. `receive(id)` handles an event of `poller`.
template <class IsIdle, class Send, class Receive>
Result<void> call_at_rate(Poller& poller, std::size_t callers, std::size_t rate, const IsIdle& is_idle,
                          const Send& send, const Receive& receive) {
  constexpr std::uint64_t kTimerId = UINT64_MAX;
  constexpr auto kInputInterval = std::chrono::milliseconds(50);
  const std::chrono::nanoseconds interval(1'000'000'000 / rate);
  const timespec period = to_timespec(interval);
  const itimerspec ticks{period, period};
  const Descriptor timer(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
  if (auto watched = poller.watch(timer.get(), kTimerId); !watched) return watched;
  auto due = Clock::now();
  if (::timerfd_settime(timer.get(), 0, &ticks, nullptr) != 0)
    return Error{Errc::io_error, "cannot set a timer"};
  for (auto checks_at = due, end = Clock::time_point::max();;) {
    const auto now = Clock::now();
    if (now >= checks_at && now < end) {
      checks_at = now + kInputInterval;
      if (input_has_ended()) end = now;
    }
    bool is_done = due > end;
    for (std::size_t caller = 0; caller < callers; ++caller) {
      if (!is_idle(caller)) {
        is_done = false;
      } else if (due <= std::min(now, end)) {
        if (auto sent = send(caller, due); !sent) return sent;
        due += interval;
      }
    }
    if (is_done) return {};
    const auto events = poller.wait();
    if (!events) return events.error();
    for (const epoll_event& event : *events) {
      if (std::uint64_t count = 0; event.data.u64 == kTimerId) {
        if (::read(timer.get(), &count, sizeof count) < 0)
          return Error{Errc::io_error, "cannot read a timer"};
      } else if (auto received = receive(event.data.u64); !received) {
        return received;
      }
    }
  }
}

}  // namespace dkv::bench
