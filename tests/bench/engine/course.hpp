// How a load went: what a client was answered in each tenth of a second.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>

#include "tests/bench/engine/histogram.hpp"

namespace dkv::bench {

class Course {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kStep{100};

  struct Step {
    std::uint64_t ops = 0;
    std::uint64_t longest_ns = 0;  // that one of them took
    Histogram latency;
  };

  void add(Clock::time_point now, std::uint64_t ops, std::uint64_t spent_ns) {
    const auto number = static_cast<std::size_t>((now - began_) / kStep);
    if (number >= steps_.size()) steps_.resize(number + 1);
    steps_[number].ops += ops;
    steps_[number].latency.add(spent_ns, ops);
    steps_[number].longest_ns = std::max(steps_[number].longest_ns, spent_ns);
  }

  Clock::time_point began() const { return began_; }
  const std::deque<Step>& steps() const { return steps_; }

 private:
  Clock::time_point began_ = Clock::now();
  std::deque<Step> steps_;
};

}  // namespace dkv::bench
