// The keys of one shard and one evicting quota that are nearest to their expiry. It holds all of them up to a
// horizon. A search moves the horizon through the store's expiry index, and through the memtables if they
// have keys that the index lacks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/execution/primary_state.hpp"
#include "actors/flow/budget.hpp"
#include "actors/quota/quota_options.hpp"

namespace dkv {

class VictimQueue {
 public:
  struct Victim {
    std::uint64_t bytes = 0;     // of key and value
    Seq written{};               // the store has it once it has this event
    std::uint64_t added_at = 0;  // the bytes that clients had written with it; 0: unknown
  };

  /// `state` and `options` must outlive it. `in_use` counts the node's queues that share options.memory.
  VictimQueue(const PrimaryState& state, const QuotaOptions& options, BudgetPtr in_use);

  /// Call these for every record with a TTL that is counted, written or removed.
  void add(std::uint64_t expires_ms, std::string_view key, const Victim& victim);
  void remove(std::uint64_t expires_ms, std::string_view key);
  /// Forgets an entry that does not match its record.
  void drop(const Expiry& expiry);
  /// A queue that is not in use keeps only a few keys, and starts no search.
  void set_in_use(bool is_in_use);
  bool is_in_use() const { return static_cast<bool>(in_use_); }

  /// Calls `visit(expiry, victim)` up to the horizon, nearest first. Returns false as soon as that does.
  template <class Visit>
  bool for_each(const Visit& visit) const {
    for (auto at = keys_.begin(); at != keys_.end() && at->first <= horizon_; ++at) {
      if (!visit(at->first, at->second)) return false;
    }
    return true;
  }
  /// No key that for_each() omits expires earlier. UINT64_MAX if it omits none.
  std::uint64_t horizon_ms() const { return horizon_.at_ms; }
  /// No key expires earlier. UINT64_MAX if there is none.
  std::uint64_t first_ms() const;

  bool needs_search() const;
  /// One bounded step, which takes the `wanted` keys. They all have `prefix`. It may leave `wait` pending.
  /// Errors: corrupt, io_error.
  Result<void> search(const std::string& prefix, const CopyRecords::Passer& wanted, DiskWait& wait);

 private:
  /// Keys beyond the bound that the store's index may lack.
  struct Unstored {
    std::uint64_t first_ms = UINT64_MAX;
    Seq written{};
  };

  bool is_beyond_bound(std::uint64_t expires_ms, std::string_view key) const;
  bool exceeds_capacity(std::size_t keys, std::uint64_t bytes) const;
  void offer(std::uint64_t expires_ms, std::string_view key, const Victim& victim);
  void trim();
  void leave_out(std::uint64_t expires_ms, Seq written);
  void forget_stored();
  void begin_search(const std::string& prefix);
  void search_memtables(const std::string& prefix, const CopyRecords::Passer& wanted);
  Result<void> search_index(const CopyRecords::Passer& wanted, DiskWait& wait);
  Result<void> offer_stored(const std::vector<Expiry>& found, DiskWait& wait);

  const PrimaryState& state_;
  const QuotaOptions& options_;
  std::map<Expiry, Victim> keys_;
  std::uint64_t all_keys_ = 0;  // including those beyond the horizon
  Expiry horizon_{UINT64_MAX, {}};
  Expiry bound_ = horizon_;                  // of keys_; beyond the horizon only during a search
  std::optional<std::string> memtable_key_;  // where the search of the memtables continues
  // Only the newer one grows, so that a checkpoint ends the older one although writes go on.
  Unstored older_;
  Unstored newer_;
  Reservation memory_;
  Reservation in_use_;
};

}  // namespace dkv
