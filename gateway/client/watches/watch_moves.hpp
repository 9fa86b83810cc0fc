// Decides when a watch leaves a node that cannot reach the shards. Python and TypeScript have the same rules.
//
// A node cannot tell its own broken link from a dead shard, which looks the same from every node. So a watch
// tries a round of four nodes. If all report something, it accepts the smallest report, and leaves only a
// node that reports more. The cause may change unnoticed, so it tries again after about 1, 2, 4, ... minutes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace dkv::client {

class WatchMoves {
 public:
  /// Call it for each heartbeat, with the number of names in its field `unreachable`.
  bool should_leave(std::size_t unreachable) {
    if (unreachable == 0) {
      if (++healthy_ == kHealthyHeartbeats) *this = {};
      return false;
    }
    healthy_ = 0;
    if (++unhealthy_ == retry_at_) {
      retry_at_ *= 2;
      accepted_ = 0;
    }
    if (unreachable > accepted_) round_.push_back(unreachable);
    if (round_.size() > kMovesPerRound) {
      accepted_ = std::ranges::min(round_);
      round_.clear();
    }
    return unreachable > accepted_;
  }

 private:
  static constexpr std::size_t kMovesPerRound = 3;
  /// So many in a row end an outage. A node's first ones prove nothing: it has only just asked the shards.
  static constexpr std::uint64_t kHealthyHeartbeats = 10;
  static constexpr std::uint64_t kFirstRetryHeartbeats = 64;

  std::uint64_t healthy_ = 0;
  std::uint64_t unhealthy_ = 0;
  std::uint64_t retry_at_ = kFirstRetryHeartbeats;
  std::vector<std::size_t> round_;  // what each node has reported
  std::size_t accepted_ = 0;
};

}  // namespace dkv::client
