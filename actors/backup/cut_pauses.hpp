// A primary's part of a backup's cut: the pause between a mark and its check. See actors/backup/README.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "actors/runtime/time.hpp"
#include "messages/ids.hpp"

namespace dkv {

class CutPauses {
 public:
  /// A backup that stops between its mark and its check delays writes for this long.
  static constexpr Duration kLongest = 100ms;

  void begin(std::uint64_t run, Seq mark, TimePoint now) { pauses_[run] = {mark, now + kLongest}; }
  void end(std::uint64_t run) { pauses_.erase(run); }
  void expire(TimePoint now) {
    std::erase_if(pauses_, [&](const auto& entry) { return entry.second.until <= now; });
  }

  /// No later event may be committed or answered.
  Seq limit() const {
    Seq lowest{UINT64_MAX};
    for (const auto& [run, pause] : pauses_) lowest = std::min(lowest, pause.mark);
    return lowest;
  }
  TimePoint wake_at() const {
    TimePoint wake = kNever;
    for (const auto& [run, pause] : pauses_) wake = std::min(wake, pause.until);
    return wake;
  }

 private:
  struct Pause {
    Seq mark;
    TimePoint until;
  };
  std::map<std::uint64_t, Pause> pauses_;
};

}  // namespace dkv
