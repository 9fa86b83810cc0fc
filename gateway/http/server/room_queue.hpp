// The connections that wait for a share of a budget. Senders take turns, and are charged what they get. While
// it waits, a request holds only its own bytes: it starts again once it has its share.
//
// If a queue stalls, the slow transfers that hold its budget move to spools.
// While a sender's clients are giving up, its newest request goes first: the oldest would be answered too
// late.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <variant>

#include "actors/runtime/fair_queue.hpp"
#include "gateway/http/server/call_queue.hpp"

namespace dkv::http {

class RoomQueue {
 public:
  /// The references must outlive it. A connection's deadline passes when it has waited for `timeout`.
  /// A request that runs for `long_run` waits for a lock or a dead shard, and loses its share of
  /// Shared::running if others want it.
  RoomQueue(ConnectionTable& connections, CallQueue& calls, Shared& shared, std::chrono::milliseconds timeout,
            std::chrono::milliseconds long_run)
      : connections_(connections), calls_(calls), shared_(shared), timeout_(timeout), long_run_(long_run) {}

  /// For a connection that waits for Wait::For::room.
  void add(Held& held, Clock::time_point now);
  /// Gives out the shares that fit, and makes their connections due.
  void resume(Clock::time_point now) {
    if (wake_at_ != Clock::time_point::max()) resume_all(now);
  }
  Clock::time_point wake_at() const { return wake_at_; }

 private:
  struct Requests {
    std::deque<std::uint64_t> call_ids;  // oldest first; some have given up
    Clock::time_point gives_up_until;
  };
  struct Line {
    FairQueue<std::monostate> turns;  // one for each call id
    std::map<std::uint64_t, Requests> by_sender;
    Clock::time_point stalls_at;
  };

  void resume_all(Clock::time_point now);
  void advance(Line& line, Clock::time_point now);
  bool grant(Held& held, bool is_giving_up, Clock::time_point now);
  void wake_slow_transfers(Clock::time_point now);

  ConnectionTable& connections_;
  CallQueue& calls_;
  Shared& shared_;
  const std::chrono::milliseconds timeout_;
  const std::chrono::milliseconds long_run_;
  std::map<ByteBudget*, Line> lines_;
  Clock::time_point wake_at_ = Clock::time_point::max();
  Clock::time_point next_search_;
};

}  // namespace dkv::http
