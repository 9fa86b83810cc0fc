// Deletes the keys of one shard that are in the excess of an evicting quota. See "Eviction" in README.md.
#pragma once

#include <vector>

#include "actors/execution/executor.hpp"

namespace dkv {

class PrefixCount;
class QuotaLedger;

class Evictor {
 public:
  /// The arguments must outlive it.
  Evictor(PrimaryState& state, Executor& executor, QuotaLedger& ledger)
      : state_(state), executor_(executor), ledger_(ledger) {}

  bool awaits_disk() const { return disk_.is_pending(); }
  /// One bounded step, which skips each key that `is_locked`. Returns whether another step may find more.
  /// Requires a quota that evicts, and !awaits_disk(). It locks the ledger.
  bool step(PrefixCount& count, TimePoint now, const CopyRecords::Passer& is_locked, Effects& out);

 private:
  struct Choice {
    Expiry expiry;
    bool is_new = false;
  };

  std::vector<Choice> choose(PrefixCount& count, TimePoint now, const CopyRecords::Passer& is_locked);
  bool load(const std::vector<Choice>& chosen);

  PrimaryState& state_;
  Executor& executor_;
  QuotaLedger& ledger_;
  DiskWait disk_;
};

}  // namespace dkv
