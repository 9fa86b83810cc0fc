// The result of one measurement of distrikv-bench, and what it cost this process.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "messages/result.hpp"
#include "tests/bench/engine/course.hpp"
#include "tests/bench/engine/histogram.hpp"

namespace dkv::bench {

using Clock = std::chrono::steady_clock;

struct Outcome {
  /// Counts a finished batch. Each of its operations has the batch's latency.
  void add(std::uint64_t operations, Clock::duration spent);

  std::uint64_t ops = 0;
  double seconds = 0;
  double cpu_seconds = 0;
  std::uint64_t checkpoints = 0;  // that the server was seen to finish
  Histogram latency;
  std::optional<Course> course;  // only for a load that runs until standard input ends
  std::vector<std::uint64_t> ops_by_client;  // only for transfers and locks
};

/// Measures from its construction until finish().
class Meter {
 public:
  Meter();
  /// Fills in seconds and cpu_seconds.
  void finish(Outcome& outcome) const;

 private:
  Clock::time_point start_;
  double cpu_seconds_;
};

/// Calls `batch`, which does `count` operations, for `seconds` or until it returns an error.
template <class Batch>
Result<Outcome> measure_batches(std::size_t count, double seconds, Batch batch) {
  Outcome outcome;
  const Meter meter;
  const auto end = Clock::now() + std::chrono::duration<double>(seconds);
  for (auto start = Clock::now(); start < end;) {
    if (const Result<void> done = batch(); !done) return done.error();
    const auto now = Clock::now();
    outcome.add(count, now - start);
    start = now;
  }
  meter.finish(outcome);
  return outcome;
}

}  // namespace dkv::bench
