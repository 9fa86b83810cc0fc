#include "tests/bench/engine/outcome.hpp"

#include <ctime>

namespace dkv::bench {

namespace {

double cpu_now() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

}  // namespace

void Outcome::add(std::uint64_t operations, Clock::duration spent) {
  ops += operations;
  latency.add(static_cast<std::uint64_t>(std::chrono::nanoseconds(spent).count()), operations);
}

Meter::Meter() : start_(Clock::now()), cpu_seconds_(cpu_now()) {}

void Meter::finish(Outcome& outcome) const {
  outcome.seconds = std::chrono::duration<double>(Clock::now() - start_).count();
  outcome.cpu_seconds = cpu_now() - cpu_seconds_;
}

}  // namespace dkv::bench
