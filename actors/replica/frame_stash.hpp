// Live frames that a replica keeps while it pulls the gap before them. Losing one only costs another pull.
#pragma once

#include <cstddef>
#include <map>
#include <utility>

#include "actors/store/memory_share.hpp"
#include "messages/frame.hpp"

namespace dkv {

class FrameStash {
 public:
  /// Ignores heartbeats, and frames beyond the limit, which `ceiling` may lower.
  void add(FrameBytes bytes, const FrameView& frame, const Ceiling& ceiling) {
    if (frame.events.empty() || bytes_ + bytes->size() > ceiling.cap(kMaxBytes)) return;
    bytes_ += bytes->size();
    if (const FrameBytes replaced = std::exchange(frames_[frame.prev.seq], std::move(bytes)))
      bytes_ -= replaced->size();
  }
  /// Removes the oldest frame, unless a gap lies between `head` and it. Otherwise returns null.
  FrameBytes take_next(Seq head) {
    if (frames_.empty() || frames_.begin()->first > head) return nullptr;
    bytes_ -= frames_.begin()->second->size();
    return std::move(frames_.extract(frames_.begin()).mapped());
  }
  bool empty() const { return frames_.empty(); }
  void clear() { *this = {}; }

 private:
  static constexpr std::size_t kMaxBytes = std::size_t{32} << 20;
  std::map<Seq, FrameBytes> frames_;  // by the event that they follow
  std::size_t bytes_ = 0;
};

}  // namespace dkv
