// G3: how long a dropped replica must keep pace before it is admitted again. The time doubles with each drop.
#pragma once

#include <algorithm>

#include "actors/runtime/time.hpp"

namespace dkv {

class Probation {
 public:
  /// Does nothing if it has begun already.
  void begin(TimePoint now) {
    if (is_active_) return;
    if (now - admitted_at_ >= kForgottenAfter) length_ = {};
    length_ = std::clamp(2 * length_, kShortest, kLongest);
    is_active_ = true;
    began_at_ = now;
    restart(now);
  }
  /// The replica has failed to keep pace.
  void restart(TimePoint now) { ends_at_ = now + length_; }
  /// Call after restart(). A starved machine may never be calm for long, so in the end the shortest time
  /// counts.
  void relent(TimePoint now) {
    ends_at_ = std::min(ends_at_, std::max(now + kShortest, began_at_ + kRelentsAfter));
  }
  void on_admitted(TimePoint now) {
    is_active_ = false;
    admitted_at_ = now;
  }

  bool holds_back(TimePoint now) const { return is_active_ && now < ends_at_; }

 private:
  static constexpr Duration kShortest = 2s;
  /// A replica that fails right after each admission then stalls writes for about 2% of the time.
  static constexpr Duration kLongest = 12s;
  static constexpr Duration kRelentsAfter = 20s;
  static constexpr Duration kForgottenAfter = 60s;

  bool is_active_ = false;
  Duration length_{};
  TimePoint began_at_{};
  TimePoint ends_at_{};
  TimePoint admitted_at_{};
};

}  // namespace dkv
