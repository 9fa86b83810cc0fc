// The requests of all event loops that wait for a share of a budget. Senders take turns, and are charged what
// they get. While it waits, a request holds only its own bytes: it starts again once it has its share.
//
// Senders that hold nothing go first, and the largest holder last. For a queue that stalls, see pressure.hpp.
// While a sender's clients are giving up, its newest request goes first: the oldest would be answered too
// late.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <variant>

#include "actors/flow/fair_queue.hpp"
#include "gateway/server/http/limits/gate.hpp"

namespace dkv::http {

/// Thread-safe. While nobody waits, resume() and wake_at() only read one word.
class RoomQueue {
 public:
  using Time = std::chrono::steady_clock::time_point;

  struct Request {
    Need need;
    std::uint64_t sender = 0;
    Time since;
    std::size_t loop = 0;
    std::uint64_t id = 0;
  };
  /// A request waits as long as its ticket exists.
  struct Ticket : Request {
    explicit Ticket(const Request& request) : Request(request) { need.gate->budget()->add_waiting(1); }
    ~Ticket() { need.gate->budget()->add_waiting(-1); }

    std::atomic<bool> has_ended = false;  // its client has closed the connection, or half of it
  };
  /// The end of a ticket's wait.
  struct Turn {
    std::uint64_t id = 0;
    Reservation share{};         // empty: the request is refused
    bool may_have_left = false;  // its client
  };

  /// resume() calls both with a lock held. `on_stall` is repeated while any queue stands still.
  RoomQueue(std::function<void(std::size_t loop, Turn)> on_turn, std::function<void()> on_stall)
      : on_turn_(std::move(on_turn)), on_stall_(std::move(on_stall)) {}

  void add(const std::shared_ptr<const Ticket>& ticket);
  /// One of this sender's clients has given up.
  void note_leaver(std::uint64_t sender, Time now);
  /// Gives out the shares that fit. Every loop calls it after its work, which may have returned some.
  void resume(Time now) {
    if (wake_at() != Time::max()) resume_all(now);
  }
  Time wake_at() const { return wake_at_; }

 private:
  struct Requests {
    std::deque<std::weak_ptr<const Ticket>> tickets;  // oldest first
    Time left_at = Time::min();                       // when a client last gave up
  };
  struct Line {
    FairQueue<std::monostate> turns;  // one for each ticket
    std::map<std::uint64_t, Requests> by_sender;
    Time stalls_at;
  };

  void resume_all(Time now);
  void advance(const Budget& budget, Line& line, Time now);
  static std::uint64_t next_sender(const Budget& budget, const Line& line);
  static void publish_demand(Gate& gate, const Line& line, Time now);
  bool grant(const Ticket& ticket, bool is_giving_up, Time now);

  const std::function<void(std::size_t, Turn)> on_turn_;
  const std::function<void()> on_stall_;
  std::atomic<Time> wake_at_ = Time::max();
  std::mutex mutex_;  // guards the rest, and changes of wake_at_
  std::map<Gate*, Line> lines_;
  Time next_stall_report_;
};

}  // namespace dkv::http
