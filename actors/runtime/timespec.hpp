// Timeouts for system calls.
#pragma once

#include <algorithm>
#include <chrono>
#include <ctime>

namespace dkv {

/// A negative timeout becomes 0, because the kernel would refuse it.
constexpr timespec to_timespec(std::chrono::nanoseconds timeout) {
  constexpr std::chrono::seconds kSecond{1};
  timeout = std::max(timeout, std::chrono::nanoseconds::zero());
  return {timeout / kSecond, (timeout % kSecond).count()};
}

}  // namespace dkv
