// The score of every slow disk, copy and link: the share of the recent time in which it kept others waiting.
// Older time fades, and the last 10 s make up six sevenths of the share. Not thread-safe.
#pragma once

#include <algorithm>
#include <cmath>

#include "actors/runtime/time.hpp"

namespace dkv {

class WaitShare {
 public:
  /// The share that waits without a break reach in this time.
  static double after(Duration time) {
    return 1 - std::exp(-std::chrono::duration<double>(time) / kFadeTime);
  }

  /// A wait that has ended at `now`. Time that it shares with earlier waits counts once.
  void add(Duration wait, TimePoint now) {
    if (now <= waited_until_) return;
    const TimePoint began = std::max(now - wait, waited_until_);
    const double before = at(began);
    share_ = before + (1 - before) * after(std::min(now - began, kLongestWait));
    waited_until_ = now;
  }

  /// From 0 to 1.
  double at(TimePoint now) const { return share_ * (1 - after(std::max(now - waited_until_, Duration{}))); }

 private:
  static constexpr Duration kFadeTime = 5s;
  /// The rest of a wait is left out, because one stall says little, however long it is.
  static constexpr Duration kLongestWait = 500ms;

  double share_ = 0;
  TimePoint waited_until_{};
};

}  // namespace dkv
