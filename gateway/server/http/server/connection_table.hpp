// The connections that one event loop holds, by descriptor: their deadlines, the order in which they are
// served, and which one is closed at the connection limit.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <vector>

#include "actors/flow/fair_queue.hpp"
#include "gateway/server/http/server/connection.hpp"

namespace dkv::http {

class CallStream;
class StreamCall;

/// A connection while no worker has it, or a stream's call while it runs.
struct Held {
  Exchange& exchange() const { return *its_exchange; }

  ConnectionPtr connection;  // null for a call
  int fd = -1;               // for a call, a number that no descriptor has
  Exchange* its_exchange = nullptr;
  Wait::For awaits = Wait::For::input;
  // Of CallStreams:
  CallStream* stream = nullptr;  // if the connection is one
  StreamCall* call = nullptr;
  // Of ConnectionTable:
  std::list<Held>::iterator position{};
  Clock::time_point deadline{};
  bool is_idle = false;
  bool is_due = false;
  std::uint64_t stranger = 0;  // its rank among the strangers of all loops
  // Of CallQueue:
  std::uint64_t call_id = 0;        // of the reply that it waits for; 0: none
  bool is_paused = false;           // after a refusal; it asks again at its deadline
  Clock::time_point gives_up_at{};  // while it is paused
  // Of EventLoop:
  std::shared_ptr<RoomQueue::Ticket> ticket{};  // while it waits for room
  // Of Waits:
  Waiting* waiting = nullptr;  // the exchange's, until the request is answered
  bool is_probed = false;      // by TCP keepalive
};

class ConnectionTable {
 public:
  /// The result is valid until remove(). Call await() or await_idle() next.
  Held& add(ConnectionPtr connection);
  ConnectionPtr remove(Held& held);
  /// The same for a call. They reuse their memory.
  Held& add_call(StreamCall& call, Exchange& exchange);
  void remove_call(Held& held);
  /// Null if the connection is elsewhere or closed.
  Held* find(int fd) const {
    const auto index = static_cast<std::size_t>(fd);
    if (index < by_descriptor_.size()) return by_descriptor_[index];
    return index - kFirstCall < by_call_.size() ? by_call_[index - kFirstCall] : nullptr;
  }

  void await(Held& held, Clock::time_point deadline) { place(held, deadline, false); }
  /// Between requests. The deadlines must not decrease from call to call.
  void await_idle(Held& held, Clock::time_point deadline) { place(held, deadline, true); }
  /// From now on, connections that wait for their client get only a short time.
  void begin_stop();
  /// No deadline is earlier.
  Clock::time_point wake_at() const;
  /// Those whose deadline has passed. It may find one a few milliseconds late.
  std::vector<Held*> find_late(Clock::time_point now);
  /// All that are not idle.
  std::vector<Held*> busy();

  /// Senders take turns, and each one's connections keep their order.
  void make_due(Held& held);
  /// The same for one that waits for nothing else.
  void await_turn(Held& held) {
    make_due(held);
    await(held, Clock::time_point::max());
  }
  std::size_t due_count() const { return due_.size() + others_due_.size(); }
  /// Null if that connection has left meanwhile. Requires due_count() > 0.
  Held* pop_due();

  /// These three are null if there is none.
  Held* oldest_stranger();
  Held* longest_idle() { return idle_.empty() ? nullptr : &idle_.front(); }
  /// Skips the spare ones, and those of light senders whose idle time ends after `recent`.
  Held* longest_idle_unprotected(Clock::time_point recent);

 private:
  using List = std::list<Held>;
  /// The numbers of calls start here. The id of a backend's call has 24 bits for them.
  static constexpr std::size_t kFirstCall = std::size_t{1} << 23;

  void place(Held& held, Clock::time_point deadline, bool is_idle);
  void make_other_due(const Held& held);
  Held* pop_other_due();

  std::vector<Held*> by_descriptor_;
  std::vector<Held*> by_call_;
  List idle_;  // in the order of their deadlines
  List busy_;
  List spare_calls_;
  Clock::time_point look_at_busy_ = Clock::time_point::max();
  // A FairQueue is too slow for every request, so one sender has a plain queue. The two alternate.
  std::deque<int> due_;
  std::uint64_t due_sender_ = 0;
  FairQueue<int> others_due_;
  bool is_turn_of_others_ = false;
  std::map<std::uint64_t, Held*> strangers_;  // oldest first; some have authenticated since
  std::uint64_t last_stranger_ = 0;
  bool stops_ = false;
};

}  // namespace dkv::http
