// Limits the work that each sender has in flight while several senders are active. A flood then waits where
// senders take turns, and not in a queue that serves in order, such as a shard's commits.
//
// Work counts only until its window ends, so a shard that is down does not stop its senders' other requests.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "actors/flow/active_senders.hpp"

namespace dkv {

template <class Time>
class SenderWindows {
 public:
  static constexpr std::chrono::milliseconds kWindow{50};

  struct Work {
    std::uint64_t sender = 0;
    std::size_t cost = 0;
    std::uint64_t window = 0;  // 0: it is not counted
  };

  /// `senders` must outlive it. `max_cost` should be a few milliseconds of work.
  SenderWindows(const ActiveSenders& senders, std::size_t max_cost)
      : senders_(senders), max_cost_(max_cost) {}

  /// Call it before the other functions, whenever time has passed. Returns whether a new window has begun.
  bool advance(Time now) {
    is_shared_ = senders_.are_several(now.time_since_epoch());
    if (now < window_ends_) return false;
    running_.clear();
    ++window_;
    window_ends_ = now + kWindow;
    return true;
  }
  Time window_ends() const { return window_ends_; }

  bool may_start(std::uint64_t sender) const {
    const auto found = running_.find(sender);
    return found == running_.end() || found->second < max_cost_;
  }
  Work start(std::uint64_t sender, std::size_t cost) {
    if (!is_shared_) return {};
    running_[sender] += cost;
    return {sender, cost, window_};
  }
  void end(const Work& work) {
    if (work.window == window_) running_[work.sender] -= work.cost;
  }

 private:
  const ActiveSenders& senders_;
  const std::size_t max_cost_;
  std::unordered_map<std::uint64_t, std::size_t> running_;  // by sender, in this window
  std::uint64_t window_ = 1;
  Time window_ends_{};
  bool is_shared_ = false;
};

}  // namespace dkv
