// Loads pages of the node's stores into the page cache. It has its own thread, because it waits for the disk.
//
// It starts each load on arrival, and waits only for the oldest. So a few readers keep a deep queue at the
// disk.
#pragma once

#include <deque>

#include "actors/runtime/actor.hpp"

namespace dkv {

class ReaderActor : public Actor {
 public:
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override {
    return started_.empty() && started_ahead_.empty() ? kNever : TimePoint{};
  }

 private:
  struct Started {
    Address member;
    LoadPages load;
  };
  std::deque<Started> started_;
  std::deque<LoadPages> ahead_;
  std::deque<LoadPages> started_ahead_;
};

}  // namespace dkv
