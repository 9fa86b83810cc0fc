#include "actors/log/epoch_history.hpp"

#include <algorithm>

namespace dkv {

void EpochHistory::extend(Position last) {
  EpochRange& newest = ranges_.back();
  if (newest.epoch == last.epoch) {
    newest.last = last.seq;
    return;
  }
  ranges_.push_back({last.epoch, Seq{newest.last.value + 1}, last.seq});
  if (ranges_.size() > kMaxEpochs) ranges_.erase(ranges_.begin());
}

void EpochHistory::cut(Position at) {
  while (ranges_.size() > 1 && ranges_.back().first > at.seq) ranges_.pop_back();
  if (ranges_.back().epoch == at.epoch && ranges_.back().first <= at.seq) {
    ranges_.back().last = at.seq;
  } else {
    *this = EpochHistory(at);  // it had been forgotten
  }
}

void EpochHistory::trim(Position begin) {
  std::erase_if(ranges_, [&](const EpochRange& range) { return range.last < begin.seq; });
  if (ranges_.empty()) ranges_.push_back({begin.epoch, begin.seq, begin.seq});
  ranges_.front().first = std::max(ranges_.front().first, begin.seq);
}

}  // namespace dkv
