#include "gateway/server/http/server/call_queue.hpp"

#include <algorithm>

#include "messages/text/no_reply.hpp"

namespace dkv::http {

namespace {

/// A call's id is a counter, its loop's number and its connection's descriptor, so no two loops use the same.
/// The counter wraps around below the highest bit, which marks the ids of PrefixWaits.
constexpr int kDescriptorBits = 24;
constexpr std::uint64_t kCallIdStep = std::uint64_t{kMaxRequestThreads} << kDescriptorBits;
constexpr std::uint64_t kCallIdMask = UINT64_MAX >> 1;
/// See KeyRequest::is_call_optional. A shard that refuses writes must still serve reads.
constexpr std::chrono::milliseconds kOptionalCallTime{1000};
/// Clients whose writes were answered together are likely to write again together, and can share a sync.
constexpr std::chrono::microseconds kGatherTime{100};

CallPtr call_of(const Held& held) {
  CallPtr call = held.exchange().next_call();
  call->request.request_id = held.call_id;
  return call;
}

/// Replaces the reply of an abandoned request that would need another call.
[[gnu::noinline]] bool ends_abandoned(const Held& held) {
  if (!held.exchange().is_abandoned()) return false;
  held.exchange().reply().body =
      Error{Errc::unavailable, "the request was not run, because its client had stopped waiting"};
  return true;
}

}  // namespace

CallPtr answered_call(rpc::Reply reply) {
  auto call = std::make_unique<Call>();
  call->reply = std::move(reply);
  return call;
}

CallQueue::CallQueue(std::size_t loop, ConnectionTable& connections, Mailbox& mailbox, Backend& backend,
                     const Slice& slice, std::chrono::milliseconds timeout,
                     std::chrono::milliseconds retry_time)
    : connections_(connections),
      mailbox_(mailbox),
      backend_(backend),
      slice_(slice),
      timeout_(timeout),
      retry_time_(retry_time),
      last_id_(std::uint64_t{loop} << kDescriptorBits) {}

void CallQueue::ask(Held& held, Clock::time_point start) {
  if (!Forwarding::starts_at_router(held.exchange().kind())) return ask_cluster(held, start);
  hold(held, start + timeout_);
  held.exchange().forwarding = Forwarding::at_router();
  held.exchange().asked_at = start;
  if (!held.exchange().has_writes()) return ready_.push_back(call_of(held));
  if (writes_.gathered.empty()) writes_.until = Clock::now() + kGatherTime;
  writes_.gathered.push_back(call_of(held));
}

[[gnu::noinline]] void CallQueue::ask_cluster(Held& held, Clock::time_point start) {
  const bool is_optional = !held.exchange().batch && held.exchange().key->is_call_optional;
  hold(held, start + (is_optional ? std::min(timeout_, kOptionalCallTime) : timeout_) + kForwardSlack);
  held.exchange().forwarding = Forwarding::at_cluster();
  held.exchange().asked_at = start;
  add_forward(held);
}

void CallQueue::hold(Held& held, Clock::time_point deadline) {
  number(held);
  connections_.await(held, deadline);
}

bool CallQueue::continues(Held& held) {
  Exchange& exchange = held.exchange();
  rpc::Reply& reply = exchange.reply();
  if (!exchange.batch && exchange.key->session && reply.session) exchange.key->session->take(*reply.session);
  if (!is_answer(first_code_of(reply))) {
    const Forwarding::Next next = exchange.next();
    if (next == Forwarding::Next::drop && ends_abandoned(held)) return false;
    if (next == Forwarding::Next::repeat && pauses(held)) return true;
    if (next == Forwarding::Next::forward) {
      exchange.running.release();  // or writes for a dead shard would hold up those of all others
      ask_cluster(held, slice_.now());
      return true;
    }
  }
  if (exchange.batch) return continues_batch(held);
  KeyRequest& asked = *exchange.key;
  const bool was_optional = asked.is_call_optional;
  asked.has_client_left = held.connection && held.connection->has_ended();
  if (asked.prepare_next_attempt(reply) && !ends_abandoned(held)) {
    was_optional || asked.is_call_optional ? ask_cluster(held, slice_.now()) : ask_again(held);
    return true;
  }
  if (kind_of(asked.code).writes && !asked.waiting) ++writes_.expected;
  return false;
}

[[gnu::noinline]] bool CallQueue::continues_batch(Held& held) {
  if (!held.exchange().batch->prepare_next_attempt(held.exchange().reply()) || ends_abandoned(held))
    return false;
  ask_again(held);
  return true;
}

/// Returns false if there is no time for another attempt. The exchange keeps the refusal meanwhile.
[[gnu::noinline]] bool CallQueue::pauses(Held& held) {
  const auto until = slice_.now() + held.exchange().forwarding.next_pause();
  if (until >= held.exchange().asked_at + retry_time_) return false;
  held.is_paused = true;
  held.gives_up_at = held.deadline;
  hold(held, until);
  return true;
}

[[gnu::noinline]] bool CallQueue::repeats(Held& held) {
  if (held.exchange().is_abandoned() || slice_.now() >= held.gives_up_at) return false;
  connections_.await(held, held.gives_up_at);
  ask_again(held);
  return true;
}

bool CallQueue::extends(Held& held) {
  const auto& extended = held.exchange().extended_until;
  if (!extended || extended->load() + kForwardSlack <= slice_.now()) return false;
  connections_.await(held, extended->load() + kForwardSlack);
  return true;
}

Error CallQueue::timeout_error(const Held& held) {
  Error error = rpc::no_reply(held.exchange().has_writes());
  if (error.code == Errc::unknown_outcome) error.message += backend_.explain_slow_links();
  return error;
}

void CallQueue::ask_again(Held& held) {
  number(held);  // the deadline stays, and bounds the number of attempts
  held.exchange().forwarding.is_at_router() ? ready_.push_back(call_of(held)) : add_forward(held);
}

Held* CallQueue::sender_of(std::uint64_t id) const {
  Held* held = connections_.find(static_cast<int>(id & ((1U << kDescriptorBits) - 1)));
  return held != nullptr && held->call_id == id ? held : nullptr;
}

void CallQueue::number(Held& held) {
  last_id_ = (last_id_ + kCallIdStep) & kCallIdMask;
  held.call_id = last_id_ | static_cast<std::uint64_t>(held.fd);
}

void CallQueue::add_forward(const Held& held) {
  Exchange& exchange = held.exchange();
  ClusterRequest request =
      exchange.batch ? exchange.batch->cluster_request() : ClusterRequest{exchange.next_call()};
  exchange.sign(*request.call);
  request.call->request.request_id = held.call_id;
  request.deadline = held.deadline - kForwardSlack;
  if (!exchange.extended_until) exchange.extended_until = std::make_shared<std::atomic<Clock::time_point>>();
  request.extended_until = exchange.extended_until;
  add(std::move(request));
}

void CallQueue::submit() {
  submit_all(ready_);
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
  return writes_.gathered.empty() ? Clock::time_point::max() : writes_.until;
}

[[gnu::flatten]] void CallQueue::submit_all(std::vector<CallPtr>& calls) {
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
