// The highest number among each client's outcomes in a ShardCopy. A client numbers its writes in ascending
// order, so this proves that a first attempt has no outcome, without a lookup in the store.
//
// It is kept in memory only. While the copy may hold outcomes that were not counted, it proves nothing (R19).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "actors/runtime/time.hpp"
#include "messages/once.hpp"

namespace dkv {

class HighestNumbers {
 public:
  /// A higher number is the hash of a text key. Each of those would count as a new client.
  static constexpr std::uint64_t kMaxNumber = std::uint64_t{1} << 48;

  /// Counts an outcome that is being applied.
  void add(OnceId id) {
    if (id.number > kMaxNumber) return;
    std::uint64_t& highest = highest_[id.client_id];
    highest = std::max(highest, id.number);
    if (highest_.size() > kMaxClients) forget();
  }

  /// The copy holds outcomes that were not counted.
  void forget() {
    highest_.clear();
    is_complete_ = false;
    forgotten_at_ = kNever;
  }

  /// Uncounted outcomes stop mattering once they are older than `retention`. Their age counts from the first
  /// call after forget().
  void advance(TimePoint now, Duration retention) {
    if (is_complete_) return;
    forgotten_at_ = std::min(forgotten_at_, now);
    is_complete_ = now - forgotten_at_ > retention;
  }

  /// False only if the write has no outcome within the retention time.
  bool may_have(OnceId id) const {
    if (!is_complete_ || id.number > kMaxNumber) return true;
    const auto found = highest_.find(id.client_id);
    return found != highest_.end() && id.number <= found->second;
  }

 private:
  // Limits the table to less than 1 MiB.
  static constexpr std::size_t kMaxClients = 16'384;

  std::unordered_map<std::uint64_t, std::uint64_t> highest_;
  bool is_complete_ = true;
  TimePoint forgotten_at_ = kNever;
};

}  // namespace dkv
