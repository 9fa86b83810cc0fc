// An event loop's requests with `wait`. The backend repeats a key's request until it is answered or
// cancelled. PrefixWaits answers those for a prefix, and QueueTakes those for a job.
#pragma once

#include <cstdint>
#include <optional>

#include "gateway/server/http/kv/prefix_waits.hpp"
#include "gateway/server/http/queues/queue_takes.hpp"
#include "gateway/server/http/server/call_queue.hpp"

namespace dkv::http {

class Waits {
 public:
  /// The references must outlive it.
  Waits(ConnectionTable& connections, CallQueue& calls, Shared& shared, Backend& backend, Mailbox& mailbox,
        const PrefixWaits::Options& prefixes, std::chrono::milliseconds retry_time);

  /// If the request may not wait, its deadline passes at once.
  void begin(Held& held);

  // These require held.waiting.
  /// Takes the reply in the connection's exchange. Returns false if that is the answer.
  bool continues(Held& held);
  /// Returns the error to answer with now, if the client has left, its user has lost the right, another
  /// sender needs its slot, or the server stops. A put is withdrawn instead, because it may have succeeded
  /// meanwhile.
  std::optional<Error> review(Held& held);
  /// A prefix's time is over, and it may still need a read. For a key, its pause is over.
  void time_out(Held& held);
  /// That read is late. Returns true if it gets more time, because it has had to wait for room.
  bool extends(Held& held);
  /// The connection is closed without an answer.
  void abandon(Held& held);

  /// Whether users have changed since the last call, so that all requests need a review.
  bool have_users_changed();
  void begin_stop() { stops_ = true; }

  PrefixWaits& prefixes() { return prefixes_; }
  QueueTakes& takes() { return takes_; }
  /// Queues the reads of prefixes, and adds the replies that end their requests to the mailbox.
  void tend();
  Clock::time_point wake_at() const;

 private:
  void ask(Held& held);
  void begin_take(Held& held);
  void tend_prefixes();
  bool pauses(Held& held);
  void end(Held& held);
  std::optional<Error> why_end(const Held& held) const;

  ConnectionTable& connections_;
  CallQueue& calls_;
  Shared& shared_;
  Backend& backend_;
  Mailbox& mailbox_;
  const std::chrono::milliseconds call_timeout_;
  const std::chrono::milliseconds queue_timeout_;
  PrefixWaits prefixes_;
  QueueTakes takes_;
  std::uint64_t reviewed_generation_ = 0;  // of the AccessControl
  std::size_t count_ = 0;
  bool stops_ = false;
};

}  // namespace dkv::http
