// What waits and locks do until a client has reached its cluster. They outlast outages, but a wrong address
// looks like one. So a deadline that the caller has set limits the time until the first answer ever.
#pragma once

#include <deque>

#include "gateway/client/connections/transport.hpp"
#include "gateway/client/options.hpp"

namespace dkv::client {

class FirstContact {
 public:
  /// `options` must outlive it.
  explicit FirstContact(const ClientOptions& options) : options_(options) {}

  /// A refusal counts too.
  void note_answer() { has_answer_ = true; }
  void note_topology();
  /// Whether a wait must end once it has lasted for the deadline.
  bool gives_up() const { return !has_answer_ && options_.deadline != kDefaultDeadline; }
  /// Reports that a wait goes on. Does so only once, and only before the first topology.
  void report(const Error& why);

  /// A waiting batch has begun. Ignored after the first topology.
  void add(Ticket ticket);
  /// When the oldest of them has lasted for the deadline.
  Time next_due() const { return waits_.empty() ? Time::max() : waits_.front().due; }
  /// Removes the oldest, which may have finished. Requires that there is one.
  Ticket take_next();

 private:
  struct Wait {
    Ticket ticket;
    Time due;
  };

  const ClientOptions& options_;
  std::deque<Wait> waits_;  // those that began within the deadline
  bool has_answer_ = false;
  bool has_topology_ = false;
  bool has_reported_ = false;
};

}  // namespace dkv::client
