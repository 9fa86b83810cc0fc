#include "gateway/http/server/call_queue.hpp"

#include <algorithm>

#include "gateway/http/kv/key_api.hpp"

namespace dkv::http {

namespace {

/// A call's id ends with its connection's descriptor.
constexpr int kDescriptorBits = 24;
/// The backend ends a forwarded request after the same time, and can say more about its outcome.
constexpr std::chrono::milliseconds kForwardSlack{500};
/// Reads that run at once: each reply may hold a value of the largest size.
constexpr std::size_t kMostReads = 64;
/// Reads that take longer are waiting in their shard, within its memory, and must not delay the others.
constexpr std::chrono::milliseconds kReadWindow{5};
/// Clients whose writes were answered together are likely to write again together, and can share a sync.
constexpr std::chrono::microseconds kGatherTime{100};

CallPtr call_of(const Held& held) {
  CallPtr call = held.exchange().next_call();
  call->request.request_id = held.call_id;
  return call;
}

}  // namespace

CallPtr answered_call(rpc::Reply reply) {
  auto call = std::make_unique<Call>();
  call->reply = std::move(reply);
  return call;
}

void CallQueue::ask_node(Held& held) {
  const auto now = slice_.now();
  hold(held, now + timeout_);
  held.may_forward = true;
  held.exchange().asked_at = now;
  if (!held.exchange().has_writes()) return reads_.queued.push_back(held.call_id);
  if (writes_.gathered.empty()) writes_.until = Clock::now() + kGatherTime;
  writes_.gathered.push_back(call_of(held));
}

void CallQueue::ask_cluster(Held& held, Clock::time_point start) {
  hold(held, start + timeout_ + kForwardSlack);
  held.may_forward = false;
  held.exchange().asked_at = start;
  held.exchange().is_forwarded = true;
  add_forward(held);
}

void CallQueue::hold(Held& held, Clock::time_point deadline) {
  number(held);
  connections_.await(held, deadline);
}

bool CallQueue::continues(Held& held) {
  if (held.exchange().batch) return false;
  if (std::exchange(held.read_window, 0) == reads_.window) --reads_.running;
  KeyRequest& asked = *held.exchange().key;
  rpc::Reply& reply = held.exchange().reply();
  if (asked.session && reply.session) asked.session->take(*reply.session);
  // The node has said that it has executed nothing, so the request runs at most once.
  if (held.may_forward && KeyApi::must_forward(asked, reply)) {
    ask_cluster(held, slice_.now());
    return true;
  }
  asked.has_client_left = held.connection->has_ended();
  if (asked.prepare_next_attempt(reply)) {
    number(held);  // the deadline stays, and bounds the number of attempts
    held.may_forward ? ready_.push_back(call_of(held)) : add_forward(held);
    return true;
  }
  if (kind_of(asked.code).writes && !asked.waiting) ++writes_.expected;
  return false;
}

Held* CallQueue::sender_of(std::uint64_t id) const {
  Held* held = connections_.find(static_cast<int>(id & ((1U << kDescriptorBits) - 1)));
  return held != nullptr && held->call_id == id ? held : nullptr;
}

void CallQueue::number(Held& held) {
  held.call_id = ++last_number_ << kDescriptorBits | static_cast<std::uint64_t>(held.fd);
}

void CallQueue::add_forward(const Held& held) {
  Exchange& exchange = held.exchange();
  ClusterRequest request =
      exchange.batch ? exchange.batch->cluster_request() : ClusterRequest{exchange.next_call()};
  request.call->request.request_id = held.call_id;
  request.deadline = held.deadline - kForwardSlack;
  add(std::move(request));
}

void CallQueue::submit() {
  submit_all(ready_);
  submit_reads();
  if (!writes_.gathered.empty() &&
      (writes_.gathered.size() >= writes_.expected || Clock::now() >= writes_.until)) {
    writes_.expected = 0;
    submit_all(writes_.gathered);
  }
  if (!forwards_.empty()) submit_forwards();
  if (!cancelled_.empty()) backend_.cancel_waits(std::exchange(cancelled_, {}));
}

Clock::time_point CallQueue::wake_at() const {
  if (!ready_.empty() || !forwards_.empty() || !cancelled_.empty()) return {};
  const auto at = writes_.gathered.empty() ? Clock::time_point::max() : writes_.until;
  if (reads_.queued.empty()) return at;
  return reads_.running < kMostReads ? Clock::time_point() : std::min(at, reads_.window_ends);
}

[[gnu::flatten]] void CallQueue::submit_reads() {
  if (reads_.queued.empty()) return;
  const auto now = Clock::now();
  if (reads_.running == kMostReads && now >= reads_.window_ends) {
    ++reads_.window;
    reads_.running = 0;
  }
  if (reads_.running == 0) reads_.window_ends = now + kReadWindow;
  for (; reads_.running < kMostReads && !reads_.queued.empty(); reads_.queued.pop_front()) {
    Held* held = sender_of(reads_.queued.front());
    if (held == nullptr) continue;  // it has given up
    held->read_window = reads_.window;
    ++reads_.running;
    submit_one(call_of(*held));
  }
}

void CallQueue::submit_all(std::vector<CallPtr>& calls) {
  for (CallPtr& call : calls) submit_one(std::move(call));
  calls.clear();
}

void CallQueue::submit_one(CallPtr call) {
  const std::uint64_t id = call->request.request_id;
  set_on_reply(*call);
  try {
    backend_.submit_to_node(std::move(call));
  } catch (const std::exception&) {
    fail(id);
  }
}

void CallQueue::submit_forwards() {
  std::vector<std::uint64_t> ids;
  ids.reserve(forwards_.size());
  for (const ClusterRequest& forward : forwards_) {
    set_on_reply(*forward.call);
    ids.push_back(forward.call->request.request_id);
  }
  try {
    backend_.submit_to_cluster(std::exchange(forwards_, {}));
  } catch (const std::exception&) {
    for (const std::uint64_t id : ids) fail(id);
  }
}

void CallQueue::set_on_reply(Call& call) {
  call.on_reply = [mailbox = &mailbox_](CallPtr answered) { mailbox->add(std::move(answered)); };
}

[[gnu::noinline]] void CallQueue::fail(std::uint64_t id) {
  mailbox_.add(answered_call(
      {id, Error{Errc::internal, "internal server error; the outcome of the request is unknown"}}));
}

}  // namespace dkv::http
