// One step of the search for a ShardCopy's expired records. It deletes nothing: that takes an event in the
// log. The copy's ExpiryIndex keeps the position between steps.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "actors/store/shard_copy.hpp"

namespace dkv {

class ExpiryScan {
 public:
  /// Must delete the key from the copy and return true, or decline it until ExpiryIndex::rewind().
  using Taker = std::function<bool(std::string_view key)>;

  /// `wait` must not be pending. A call that lacks pages leaves it pending; repeat the step once it is over.
  ExpiryScan(ShardCopy& copy, TimePoint now, DiskWait& wait)
      : copy_(copy), index_(copy.memtables().expiries()), now_ms_(copy.wall_ms(now)), wait_(wait) {}

  /// Offers each expired record to `take`, except outcomes. Examines up to `most` keys, and returns whether
  /// none are left. Errors as CopyRecords::get().
  Result<bool> take_expired(std::size_t most, const Taker& take);
  /// Whether the store has an outcome that a horizon would drop now. It sees only those that take_expired()
  /// has passed, or that a checkpoint has added.
  bool stores_expired_outcome();

 private:
  void take_due(ExpiryIndex::Queue& queue, const Memtable& table, const Taker& take);
  Result<bool> take_stored(const Taker& take);
  bool pass_outcome(std::size_t& passed);

  ShardCopy& copy_;
  ExpiryIndex& index_;
  std::uint64_t now_ms_;
  DiskWait& wait_;
  std::size_t left_ = 0;  // keys that take_expired() may still examine
};

}  // namespace dkv
