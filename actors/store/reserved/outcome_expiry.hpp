// What the events of one memtable say about the expiry of outcomes. Its checkpoint drops the outcomes up to
// the horizon (messages/reserved/outcomes.hpp), so no copy decides that by its own clock.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dkv {

struct OutcomeExpiry {
  std::uint64_t horizon_ms = 0;         // 0: none
  std::uint64_t horizons = 0;           // how many were applied
  std::uint64_t first_ms = UINT64_MAX;  // the earliest expiry of the memtable's own outcomes

  void add_horizon(std::uint64_t time_ms) {
    horizon_ms = std::max(horizon_ms, time_ms);
    ++horizons;
  }
  /// R19: a horizon does not cover later outcomes, even those of a primary whose clock is behind.
  void add_outcome(std::uint64_t expires_ms) {
    first_ms = std::min(first_ms, expires_ms);
    horizon_ms = std::min(horizon_ms, expires_ms - 1);
  }
  /// Adds the events of the next memtable.
  void append(const OutcomeExpiry& later) {
    add_outcome(later.first_ms);
    horizon_ms = std::max(horizon_ms, later.horizon_ms);
    horizons += later.horizons;
  }
  bool covers(std::uint64_t expires_ms) const { return expires_ms != 0 && expires_ms <= horizon_ms; }
};

}  // namespace dkv
