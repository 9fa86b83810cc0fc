// A thread that repeats one background job. Each job has its own thread, because it may block for long.
#pragma once

#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>
#include <pthread.h>
#include <thread>
#include <utility>

#include "actors/runtime/time.hpp"
#include "gateway/server/node/job_failures.hpp"

namespace dkv {

/// False if the thread must end.
inline bool sleep_unless_stopped(Duration time, const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex);
  return !stopped.wait_for(lock, stop, time, [&] { return stop.stop_requested(); });
}

/// Destruction requests a stop, which interrupts a pause, and waits for a running job.
class PeriodicThread {
 public:
  enum class Next : bool { finish, repeat };
  /// A job that throws, as when memory or descriptors run out, is logged and repeated.
  using Job = std::function<Next(const std::stop_token&)>;
  struct Options {
    const char* name;  ///< a literal of at most 15 characters
    Duration pause;    ///< from the end of one run to the start of the next
    Duration first_pause = pause;
  };

  PeriodicThread() = default;
  PeriodicThread(Options options, JobFailures::Log log, Job job)
      : thread_(run, options, JobFailures(options.name, std::move(log)), std::move(job)) {}

  void request_stop() { thread_.request_stop(); }

 private:
  static void run(const std::stop_token& stop, Options options, JobFailures failures, const Job& job) {
    ::pthread_setname_np(::pthread_self(), options.name);
    for (Duration pause = options.first_pause; sleep_unless_stopped(pause, stop); pause = options.pause) {
      try {
        if (job(stop) == Next::finish) return;
      } catch (const std::exception& error) {
        failures.report(error);
      }
    }
  }

  std::jthread thread_;
};

}  // namespace dkv
