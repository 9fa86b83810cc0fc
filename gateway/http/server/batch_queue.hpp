// Starts batches once their answers have memory, in the order of their arrival. If the queue stalls, it lets
// their deadlines pass, and they get 429.
#pragma once

#include <cstdint>
#include <deque>

#include "gateway/http/server/call_queue.hpp"

namespace dkv::http {

class BatchQueue {
 public:
  /// The references must outlive it. A batch waits for at most `timeout`, and its operations count in
  /// `bodies` meanwhile.
  BatchQueue(CallQueue& calls, ByteBudget& bodies, std::chrono::milliseconds timeout)
      : calls_(calls), bodies_(bodies), timeout_(timeout) {}

  void add(Held& held, Clock::time_point now);
  /// Starts the batches whose answers now fit.
  void resume(Clock::time_point now);
  Clock::time_point wake_at() const { return queue_.empty() ? Clock::time_point::max() : stalls_at_; }

 private:
  struct Entry {
    std::uint64_t call_id = 0;
    ByteBudget::Share operations;
  };

  CallQueue& calls_;
  ByteBudget& bodies_;
  const std::chrono::milliseconds timeout_;
  std::deque<Entry> queue_;
  Clock::time_point stalls_at_;
};

}  // namespace dkv::http
