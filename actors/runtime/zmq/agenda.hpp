// Which actors of a thread have run in this turn, and when the others want to wake. With it, a turn visits no
// idle actor. Actors are numbered from 0, and are always visited in that order.
#pragma once

#include <algorithm>
#include <cstddef>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "actors/runtime/time.hpp"

namespace dkv::runtime {

class Agenda {
 public:
  /// All are active, so that the end of the turn learns their wake times.
  explicit Agenda(std::size_t actors = 0) : entries_(actors) {
    for (std::size_t actor = 0; actor < actors; ++actor) {
      timers_.emplace(kNever, actor);
      activate(actor);
    }
  }

  /// The earliest wake time, as of the last end_turn().
  TimePoint first_wake() const { return timers_.empty() ? kNever : timers_.begin()->first; }

  void activate(std::size_t actor) {
    if (!std::exchange(entries_[actor].is_active, true))
      active_.insert(std::ranges::lower_bound(active_, actor), actor);
  }
  void activate_due(TimePoint now) {
    for (auto timer = timers_.begin(); timer != timers_.end() && timer->first <= now; ++timer)
      activate(timer->second);
  }
  /// Valid until an idle actor is activated.
  std::span<const std::size_t> active() const { return active_; }

  /// Calls `finish` with each active actor, which then is idle. It returns that actor's next wake time, and
  /// must activate no other.
  template <class Finish>
  void end_turn(const Finish& finish) {
    for (const std::size_t actor : active_) {
      const TimePoint wake_at = finish(actor);
      const Entry before = std::exchange(entries_[actor], Entry{wake_at, false});
      if (wake_at == before.wake_at) continue;
      auto timer = timers_.extract(std::pair(before.wake_at, actor));
      timer.value().first = wake_at;
      timers_.insert(std::move(timer));
    }
    active_.clear();
  }

 private:
  struct Entry {
    TimePoint wake_at = kNever;
    bool is_active = false;
  };

  std::vector<Entry> entries_;
  std::set<std::pair<TimePoint, std::size_t>> timers_;  // one for each actor
  std::vector<std::size_t> active_;
};

}  // namespace dkv::runtime
