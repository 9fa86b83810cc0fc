// What each copy of a shard may take of its node's memory budget. The node changes it when copies come and
// go; gateway/server/node/memory/memory_budget.hpp derives it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "actors/flow/budget.hpp"

namespace dkv {

/// An upper bound on a configured limit. At first there is none. Thread-safe.
class Ceiling {
 public:
  void set(std::size_t bytes) { bytes_.store(bytes, std::memory_order_relaxed); }
  std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  std::size_t cap(std::size_t configured) const { return std::min(configured, bytes()); }

 private:
  std::atomic<std::size_t> bytes_{SIZE_MAX};
};

struct MemoryShare {
  Ceiling memtable;     // the size that triggers a checkpoint
  Ceiling unwritten;    // the active and the frozen memtable
  Ceiling uncommitted;  // a primary's writes in flight, or a replica's unapplied frames
  Ceiling waiting;      // each of: requests that wait for the disk; owed replies, or frames beyond a gap
  /// For all copies together: what their memtables hold beyond `unwritten`, because a write was that large.
  BudgetPtr overdraft = make_budget();
  /// For all primaries together: waiting requests beyond `waiting`. See AdmissionQueue::is_full().
  BudgetPtr backlog = make_budget();
  /// For all replicas together: the ranges of `verify`, read-ahead, and unapplied frames beyond
  /// `uncommitted`.
  BudgetPtr replica_work = make_budget();
  /// For all volatile copies together: their stores and logs.
  BudgetPtr volatile_data = make_budget();
  /// Counts how often a copy has released memory, so that the node can return it to the system.
  std::atomic<std::uint64_t> releases{0};
};

}  // namespace dkv
