// When a ShardCopy's records expire: a queue for each memtable, and a cursor in the store's own index. The
// copy keeps it up to date, and an ExpiryScan consumes it. Its times may be too early, but never too late.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <queue>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/clock/shard_clock.hpp"
#include "actors/store/store.hpp"
#include "messages/limits.hpp"

namespace dkv {

class ExpiryIndex {
 public:
  /// `clock` must outlive it.
  explicit ExpiryIndex(const ShardClock& clock) : clock_(&clock) {}

  /// Call it after each put to the active memtable. A key keeps one entry while its expiry only grows.
  void add(const Memtable::Set& set, std::uint64_t expires_ms) {
    if (expires_ms != 0 && (set.expired_ms == 0 || expires_ms < set.expired_ms))
      active_.due.push({expires_ms, set.key});
  }
  /// The active memtable has been frozen.
  void freeze() { frozen_ = std::exchange(active_, {}); }
  /// The frozen memtable is the active one again. Add the records of the other.
  void unfreeze() { active_ = std::exchange(frozen_, {}); }
  /// The frozen memtable is in the store now. `first_outcome_ms` is as in its OutcomeExpiry.
  void on_checkpoint(std::uint64_t first_outcome_ms) {
    note_stored_outcome(first_outcome_ms);
    if (frozen_.next_ms() <= cursor_.at_ms) cursor_ = {frozen_.next_ms(), {}};
    frozen_ = {};
    stored_next_ms_ = 0;
  }
  /// The next scan offers the records again that earlier scans' callers declined.
  void rewind() {
    for (Queue* queue : {&active_, &frozen_}) {
      for (const Due& due : std::exchange(queue->declined, {})) queue->due.push(due);
    }
    cursor_ = {};
    stored_next_ms_ = 0;
  }

  /// Before this, ExpiryScan::take_expired() finds nothing.
  TimePoint next_record() const {
    return when(std::min({stored_next_ms_, active_.next_ms(), frozen_.next_ms()}));
  }
  /// Before this, ExpiryScan::stores_expired_outcome() finds nothing.
  TimePoint next_outcome() const { return when(first_outcome_.at_ms); }

  /// The memory that each memtable's queue takes.
  std::size_t active_bytes() const { return active_.due.size() * sizeof(Due); }
  std::size_t frozen_bytes() const { return frozen_.due.size() * sizeof(Due); }

 private:
  friend class ExpiryScan;

  struct Due {
    std::uint64_t at_ms;
    std::string_view key;                                                   // in the queue's memtable
    bool operator<(const Due& other) const { return at_ms > other.at_ms; }  // the earliest is on top
  };
  struct Queue {
    std::priority_queue<Due> due;
    std::vector<Due> declined;
    std::uint64_t next_ms() const { return due.empty() ? UINT64_MAX : due.top().at_ms; }
  };

  TimePoint when(std::uint64_t time_ms) const {
    return time_ms > kMaxTimeMs ? kNever : clock_->when(std::chrono::milliseconds(time_ms));
  }
  void note_stored_outcome(std::uint64_t expires_ms) {
    if (expires_ms <= first_outcome_.at_ms) first_outcome_ = {expires_ms, {}};
  }

  const ShardClock* clock_;
  Queue active_;
  Queue frozen_;
  Expiry cursor_;                         // the store's entries up to here have been scanned
  std::uint64_t stored_next_ms_ = 0;      // of the entry after the cursor; 0: unknown
  Expiry first_outcome_{UINT64_MAX, {}};  // up to the cursor, no stored outcome comes before it
};

}  // namespace dkv
