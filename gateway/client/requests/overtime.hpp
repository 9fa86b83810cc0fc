// Bounds how often transfers may extend a batch's deadline. Without it, a large write that is always refused
// would be repeated for ever, and a request to a dead shard would last as long as the link is full.
#pragma once

#include <cstddef>
#include <cstdint>

namespace dkv::client {

class Overtime {
 public:
  /// `unfinished`: the batch's operations. `newest_id`: of its last attempt, or of the last request that its
  /// node has answered, whichever is higher. `last_id`: of the client's last request.
  bool grant(std::size_t unfinished, std::uint64_t newest_id, std::uint64_t last_id) {
    if (unfinished != unfinished_) {
      unfinished_ = unfinished;
      rounds_ = 0;
      round_after_ = last_id;
    } else if (newest_id > round_after_) {
      ++rounds_;
      round_after_ = last_id;
    }
    return rounds_ <= kMaxRounds;
  }

 private:
  /// Of being repeated or overtaken without any result. A redirect and a failover fit.
  static constexpr int kMaxRounds = 3;

  std::size_t unfinished_ = 0;
  std::uint64_t round_after_ = 0;  // a request id
  int rounds_ = 0;
};

}  // namespace dkv::client
