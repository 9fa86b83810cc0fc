// What the log of a copy that is not running says of the copy's history (N7).
#pragma once

#include <algorithm>
#include <iterator>
#include <map>

#include "actors/log/log_verify.hpp"
#include "messages/reserved/epoch_list.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

class LogHistory {
 public:
  /// Call for each frame that Log::verify() reports.
  void add(const FrameView& frame) {
    commit_ = std::max(commit_, frame.commit);
    if (!starts_.empty() && starts_.rbegin()->second == frame.epoch) return;
    starts_.emplace(frame.after(1).seq, frame.epoch);
    if (frame.epoch == frame.prev.epoch) epochs_ = {};  // the epoch's first frame is trimmed or unreadable
    for (const Event& event : frame.events) {
      if (event.key == kEpochsKey) epochs_ = EpochList::decode(event.value);
    }
  }

  /// The last event that the log knows to be committed.
  Position committed(const LogSurvey& survey) const {
    const Seq commit = std::max(std::min(commit_, survey.end.seq), survey.begin.seq);
    const auto later = starts_.upper_bound(commit);
    return {later == starts_.begin() ? survey.begin.epoch : std::prev(later)->second, commit};
  }

  /// Empty if the start of the last epoch is trimmed or unreadable. The store then has the list.
  const EpochList& epochs() const { return epochs_; }

 private:
  Seq commit_;
  std::map<Seq, Epoch> starts_;  // the first readable event of each epoch
  EpochList epochs_;
};

}  // namespace dkv
