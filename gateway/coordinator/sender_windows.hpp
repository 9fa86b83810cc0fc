// Limits the work that each sender has in flight while several senders are active. Other nodes see all that
// this node forwards as one sender's, so a flood must wait here, where senders can take turns.
//
// Work counts only until its window ends, so a shard that is down does not stop its senders' other requests.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace dkv {

class SenderWindows {
 public:
  using Clock = std::chrono::steady_clock;

  /// In units of a small request: a few milliseconds of work for its owner.
  static constexpr std::size_t kMaxCost = 256;
  static constexpr std::chrono::milliseconds kWindow{50};
  /// A sender counts as active for so long after a request.
  static constexpr std::chrono::seconds kActiveTime{1};

  struct Work {
    std::uint64_t sender = 0;
    std::size_t cost = 0;
    std::uint64_t window = 0;  // 0: it is not counted
  };

  /// Call it before the other functions, whenever time has passed.
  void advance(Clock::time_point now) {
    now_ = now;
    if (now < window_ends_) return;
    running_.clear();
    ++window_;
    window_ends_ = now + kWindow;
  }
  Clock::time_point window_ends() const { return window_ends_; }

  void note_arrival(std::uint64_t sender) {
    if (sender != last_sender_ && now_ < last_arrival_ + kActiveTime) shared_until_ = now_ + kActiveTime;
    last_sender_ = sender;
    last_arrival_ = now_;
  }
  bool may_start(std::uint64_t sender) const {
    const auto found = running_.find(sender);
    return found == running_.end() || found->second < kMaxCost;
  }
  Work start(std::uint64_t sender, std::size_t cost) {
    if (now_ >= shared_until_) return {};
    running_[sender] += cost;
    return {sender, cost, window_};
  }
  void end(const Work& work) {
    if (work.window == window_) running_[work.sender] -= work.cost;
  }

 private:
  std::unordered_map<std::uint64_t, std::size_t> running_;  // by sender, in this window
  std::uint64_t window_ = 1;
  std::uint64_t last_sender_ = 0;
  Clock::time_point now_;
  Clock::time_point window_ends_;
  Clock::time_point last_arrival_ = Clock::time_point::min();
  Clock::time_point shared_until_;
};

}  // namespace dkv
