// Logs the exceptions of a background job that is tried again, as when memory or descriptors run out.
#pragma once

#include <chrono>
#include <exception>
#include <functional>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "actors/runtime/actor.hpp"

namespace dkv {

/// One thread at a time may use it.
class JobFailures {
 public:
  using Log = std::function<void(LogLevel, std::string_view)>;
  /// A job may fail several times a second, so it gets one line in this time.
  static constexpr std::chrono::minutes kLineInterval{1};

  /// `job` is a literal.
  JobFailures(const char* job, Log log) : job_(job), log_(std::move(log)) {}

  void report(const std::exception& error) {
    const auto now = std::chrono::steady_clock::now();
    if (now < next_line_at_) return;
    try {
      log_(LogLevel::warning,
           std::string("the background job ") + job_ + " failed; retrying: " + error.what());
    } catch (const std::bad_alloc&) {
      return;  // the next failure tries again
    }
    next_line_at_ = now + kLineInterval;
  }

 private:
  const char* job_;
  Log log_;
  std::chrono::steady_clock::time_point next_line_at_;
};

}  // namespace dkv
