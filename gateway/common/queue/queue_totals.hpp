// What the takers of all queues have done at one node, for its metrics.
#pragma once

#include <atomic>
#include <cstdint>

namespace dkv::jobs {

struct QueueTotals {
  std::atomic<std::uint64_t> claims_won = 0;
  std::atomic<std::uint64_t> claims_lost = 0;
  std::atomic<std::uint64_t> scans = 0;
  std::atomic<std::uint64_t> set_aside = 0;
};

}  // namespace dkv::jobs
