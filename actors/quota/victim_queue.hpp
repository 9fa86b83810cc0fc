// The keys of one shard and one evicting quota that are nearest to their expiry. It holds all of them up to a
// horizon, and moves that on through the store's expiry index. So a victim costs one index entry, and no
// scan.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "actors/execution/primary_state.hpp"
#include "actors/quota/quota_options.hpp"

namespace dkv {

class VictimQueue {
 public:
  /// The arguments must outlive it.
  VictimQueue(const PrimaryState& state, const QuotaOptions& options) : state_(state), options_(options) {}

  /// Call these for every record with a TTL that is counted, written or removed.
  void add(std::uint64_t expires_ms, std::string_view key);
  void remove(std::uint64_t expires_ms, std::string_view key);

  /// The nearest first. Compare an entry with its record before evicting that.
  const std::set<Expiry>& keys() const { return keys_; }
  bool is_low() const { return horizon_ && keys_.size() <= options_.max_victims / 2; }
  /// One bounded step, which takes the keys that are `wanted`. Returns false if the next step needs a
  /// checkpoint, which it has requested. It may leave `wait` pending. Errors: corrupt, io_error.
  Result<bool> refill(const CopyRecords::Passer& wanted, DiskWait& wait);

 private:
  /// Keys beyond the horizon that the store's index may lack.
  struct Unstored {
    std::uint64_t first_ms = UINT64_MAX;
    Seq written{};  // the index has them once the store has this event
  };

  void leave_out(std::uint64_t expires_ms);
  void forget_stored();

  const PrimaryState& state_;
  const QuotaOptions& options_;
  std::set<Expiry> keys_;
  std::optional<Expiry> horizon_;  // none: keys_ is complete
  // Only the newer one grows, so that a checkpoint ends the older one although writes go on.
  Unstored older_;
  Unstored newer_;
};

}  // namespace dkv
