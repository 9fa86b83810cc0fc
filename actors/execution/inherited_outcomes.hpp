// Counts the disk space of the outcomes that a shard had when this primary began to serve. A stored outcome
// does not name its sender, so there is only a total. See "Space for outcomes" in README.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "actors/execution/primary_state.hpp"
#include "actors/flow/budget.hpp"

namespace dkv {

// About what an outcome takes in the store and its expiry index, whose pages are partly empty.
inline constexpr std::uint64_t kStoredOutcomeBytes = 192;
inline constexpr std::uint64_t kStoredResultBytes = 32;

class InheritedOutcomes {
 public:
  /// Inherits the outcomes up to the present head. `state` must outlive it. The total goes to `budget`.
  InheritedOutcomes(PrimaryState& state, BudgetPtr budget)
      : state_(state), budget_(std::move(budget)), last_(state.head) {}

  bool is_counted() const { return !next_key_; }
  /// Counts for about a millisecond, unless it waits for the disk. A read error ends the count.
  void count_next(TimePoint now);
  /// Forgets those that have expired.
  void expire(TimePoint now) { by_expiry_.erase(by_expiry_.begin(), by_expiry_.upper_bound(now)); }

 private:
  PrimaryState& state_;
  BudgetPtr budget_;
  Position last_;
  std::optional<std::string> next_key_{kReservedPrefix};
  DiskWait disk_;
  std::map<TimePoint, Reservation> by_expiry_;  // in whole seconds
};

}  // namespace dkv
