// Knows whether more than one sender (see Origin::sender) has made requests lately. Thread-safe. Threads
// share it cheaply, because it changes only a few times a second.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace dkv {

class ActiveSenders {
 public:
  using Duration = std::chrono::nanoseconds;

  /// After a request of another sender, several count as active for half of this time at least.
  static constexpr Duration kActiveTime = std::chrono::seconds(2);

  /// `now` is the time since the epoch of any one clock. The node itself is no sender.
  void note(std::uint64_t sender, Duration now) {
    if (sender == last_.load(std::memory_order_relaxed) || sender == 0 || are_several(now + kActiveTime / 2))
      return;
    if (last_.exchange(sender) != 0) several_until_ = now + kActiveTime;
  }
  bool are_several(Duration now) const { return now < several_until_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> last_ = 0;
  std::atomic<Duration> several_until_ = Duration::zero();
};

}  // namespace dkv
