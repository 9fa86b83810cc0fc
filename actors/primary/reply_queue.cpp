#include "actors/primary/reply_queue.hpp"

#include <algorithm>
#include <iterator>

namespace dkv {

namespace {
/// False if the reply has been held before.
bool trace_hold(PendingReply& pending, Stage reason, TimePoint now) {
  TracePtr& trace = pending.call->reply.trace;
  if (trace && trace->held_since != kNever) return false;
  RequestTrace& held = amend(trace);
  held.held_since = now;
  held.hold = reason;
  return true;
}
}  // namespace

void ReplyQueue::push_all(std::vector<PendingReply>& replies) {
  for (PendingReply& reply : replies) ready_.push_back(std::move(reply));
  replies.clear();
}

void ReplyQueue::send(TimePoint now, bool is_checkpointing, Effects& out) {
  if (is_checkpointing || !paced_.empty()) pace(now, is_checkpointing);
  send_all(ready_, out);
}

/// Leaves in ready_ what is due, and in paced_ what is not.
void ReplyQueue::pace(TimePoint now, bool is_checkpointing) {
  const auto is_due = [&](const PendingReply& reply) { return reply.not_before <= now || !is_checkpointing; };
  std::vector<PendingReply> due;
  for (; !paced_.empty() && is_due(paced_.front()); paced_.pop_front())
    due.push_back(std::move(paced_.front()));
  for (PendingReply& reply : ready_) {
    const bool would_overtake = reply.not_before != TimePoint{} && !paced_.empty();
    if (is_due(reply) && !would_overtake) {
      due.push_back(std::move(reply));
    } else {
      if (reply.not_before - now >= least_traced_) trace_hold(reply, Stage::throttle, now);
      paced_.push_back(std::move(reply));
    }
  }
  ready_ = std::move(due);
}

void ReplyQueue::await_lease(TimePoint now) {
  suspend();
  auto newest = ready_.rbegin();
  while (newest != ready_.rend() && trace_hold(*newest, Stage::lease, now)) ++newest;
}

void ReplyQueue::suspend() {
  ready_.insert(ready_.begin(), std::move_iterator(paced_.begin()), std::move_iterator(paced_.end()));
  paced_.clear();
}

void ReplyQueue::fail_queued(const std::string& reason, Effects& out) {
  suspend();
  fail(ready_, reason, out);
}

void ReplyQueue::fail_queued_writes(const std::string& reason, Effects& out) {
  suspend();
  const auto first = std::stable_partition(ready_.begin(), ready_.end(), [](const PendingReply& reply) {
    return !reply.has_writes || reply.accepts_one_copy;
  });
  std::vector<PendingReply> failed(std::make_move_iterator(first), std::make_move_iterator(ready_.end()));
  ready_.erase(first, ready_.end());
  fail(failed, reason, out);
}

void ReplyQueue::fail(std::vector<PendingReply>& replies, const std::string& reason, Effects& out) {
  for (PendingReply& reply : replies) {
    reply.call->reply.body = reply.has_writes ? Error{Errc::unknown_outcome,
                                                      "the write may or may not have been applied: " + reason}
                                              : Error{Errc::unavailable, reason};
  }
  send_all(replies, out);
}

void ReplyQueue::send_all(std::vector<PendingReply>& replies, Effects& out) {
  for (PendingReply& reply : replies) {
    bytes_ -= reply.bytes;
    send_reply(node_, std::move(reply.call), out);
  }
  replies.clear();
}

}  // namespace dkv
