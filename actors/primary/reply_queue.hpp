// Replies whose events are committed. They wait here for the end of the turn, for a lease (R7), and during a
// checkpoint for their pacing delay. It also counts the memory of all unsent replies, wherever they wait.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "actors/execution/executor.hpp"
#include "actors/reply.hpp"

namespace dkv {

/// An answered call that must not leave yet.
struct PendingReply : ReplyTerms {
  PendingReply(CallPtr&& answered, const ReplyTerms& terms) : ReplyTerms(terms), call(std::move(answered)) {
    call->release_operations();
  }

  CallPtr call;
};

class ReplyQueue {
 public:
  /// A pacing delay from `least_traced` on goes into the trace of the reply.
  explicit ReplyQueue(NodeId node, Duration least_traced = Duration::max())
      : node_(node), least_traced_(least_traced) {}

  /// Counts a new reply in bytes() until it is sent or failed. Call it once for each reply.
  void charge(const PendingReply& reply) { bytes_ += reply.bytes; }
  void push(PendingReply&& reply) { ready_.push_back(std::move(reply)); }
  /// Moves all of `replies` here.
  void push_all(std::vector<PendingReply>& replies);

  /// Sends what is due. While `is_checkpointing`, writers wait for ReplyTerms::not_before, and keep their
  /// order. Requires a valid lease.
  void send(TimePoint now, bool is_checkpointing, Effects& out);
  /// Call instead of send() while there is no lease, so that wake_at() asks for no useless turns.
  void await_lease(TimePoint now);
  TimePoint wake_at() const { return paced_.empty() ? kNever : paced_.front().not_before; }

  /// Answers the queued replies with an error: unknown_outcome for writes, unavailable for reads.
  void fail_queued(const std::string& reason, Effects& out);
  /// The same, only for the queued replies with writes.
  void fail_queued_writes(const std::string& reason, Effects& out);
  /// The same for charged replies that never got here. Empties `replies`.
  void fail(std::vector<PendingReply>& replies, const std::string& reason, Effects& out);

  bool empty() const { return ready_.empty() && paced_.empty(); }
  std::size_t bytes() const { return bytes_; }

 private:
  void suspend();
  void pace(TimePoint now, bool is_checkpointing);
  void send_all(std::vector<PendingReply>& replies, Effects& out);

  NodeId node_;
  Duration least_traced_;
  std::vector<PendingReply> ready_;
  std::deque<PendingReply> paced_;
  std::size_t bytes_ = 0;
};

}  // namespace dkv
