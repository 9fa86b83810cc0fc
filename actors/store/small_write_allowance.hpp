// Lets a few small writes pass the WriteThrottle during each checkpoint, so that they do not wait behind
// large values. A flood of small writes uses the allowance up at once, and is then throttled like any other.
#pragma once

#include <cstddef>
#include <utility>

#include "actors/flow/price.hpp"
#include "actors/store/shard_copy.hpp"

namespace dkv {

class SmallWriteAllowance {
 public:
  /// Whether a write of this price may pass. If so, it is counted. False unless a checkpoint is running.
  bool take(const ShardCopy& copy, const Price& price) {
    const Checkpoints& checkpoints = copy.checkpoints();
    if (!checkpoints.is_frozen() || checkpoints.failures().retry_at != kNever) return false;
    if (std::exchange(checkpoint_, checkpoints.applied()) != checkpoints.applied()) used_bytes_ = 0;
    if (price.payload > kMaxPayloadBytes ||
        used_bytes_ + price.running > copy.memtables().limits().max_bytes() / kPartOfMemtables)
      return false;
    used_bytes_ += price.running;
    return true;
  }

 private:
  static constexpr std::size_t kMaxPayloadBytes = std::size_t{16} << 10;
  static constexpr std::size_t kPartOfMemtables = 128;

  Position checkpoint_{};  // the last one that has ended
  std::size_t used_bytes_ = 0;
};

}  // namespace dkv
