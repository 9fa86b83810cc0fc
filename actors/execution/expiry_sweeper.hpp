// Deletes expired records that no request has touched, a bounded number per turn. Outcomes of idempotent
// writes are expired together, by a horizon.
#pragma once

#include <algorithm>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/execution/read_errors.hpp"
#include "actors/safety_rule.hpp"

namespace dkv {

class ExpirySweeper {
 public:
  /// `owner_expires` is rule M14: only the shard that owns a record expires it.
  ExpirySweeper(PrimaryState& state, Journal& journal, SafetyRule owner_expires)
      : state_(state), journal_(journal), owner_expires_(owner_expires) {}

  /// Runs one step if it is due. The step is postponed if `may_write` is false or the journal has no room.
  /// A key that `is_locked` is left until ExpiryIndex::rewind().
  void tick(TimePoint now, bool may_write, Effects& out, const CopyRecords::Passer& is_locked = {});
  TimePoint wake_at() const {
    return disk_.is_pending()
               ? kNever
               : std::max(std::min(state_.copy.memtables().expiries().next_record(), next_horizon()),
                          not_before_);
  }

 private:
  TimePoint next_horizon() const {
    return std::max(state_.copy.memtables().expiries().next_outcome(), horizon_not_before_);
  }

  PrimaryState& state_;
  Journal& journal_;
  SafetyRule owner_expires_;
  TimePoint not_before_{};
  TimePoint horizon_not_before_{};
  DiskWait disk_;
  ReadErrors errors_;
};

}  // namespace dkv
