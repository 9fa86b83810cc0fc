#include "gateway/coordinator/request_loop.hpp"

#include <algorithm>

#include "gateway/client/request_options.hpp"
#include "gateway/coordinator/errors.hpp"
#include "messages/no_reply.hpp"
#include "messages/retry.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv {

namespace {

/// The caller, the client and the shard each hold a copy of a request's operations, results and bytes.
constexpr std::size_t kPendingRequestBytes = 1024;
constexpr std::size_t kPendingOperationBytes = 640;
constexpr std::size_t kPendingCopies = 3;
/// The HTTP server's budget for bodies limits the requests that are larger.
constexpr std::size_t kMaxCountedPayloadBytes = std::size_t{64} << 10;
constexpr std::chrono::milliseconds kRestartPause{10};
/// A home gives up a transaction after 2 s. One that the deadline cuts off would have an unknown outcome.
constexpr std::chrono::milliseconds kTimeForTransaction{2250};
/// The client cuts larger batches into requests, off the submitter's thread.
constexpr std::size_t kMaxDirectOperations = 1024;
constexpr std::size_t kMaxDirectPayloadBytes = std::size_t{1} << 20;

std::size_t pending_bytes_of(const rpc::Request& request) {
  std::size_t payload = 0;
  for (const Operation& operation : request.operations) payload += payload_bytes(operation);
  return kPendingRequestBytes + request.operations.size() * kPendingOperationBytes +
         kPendingCopies * std::min(payload, kMaxCountedPayloadBytes);
}

void route_reply(const ClusterRequest& call, rpc::Reply reply, std::vector<rpc::Reply>& replies) {
  reply.request_id = call.request.request_id;
  call.on_reply ? call.on_reply(std::move(reply)) : replies.push_back(std::move(reply));
}

}  // namespace

RequestLoop::RequestLoop(Options options) : options_(std::move(options)), router_(options_.router) {
  options_.client.local_node = &router_;
  // The requests' deadlines and max_pending_bytes apply instead. The client would block at its limit.
  options_.client.deadline = std::chrono::hours(24);
  options_.client.max_in_flight = std::size_t{1} << 24;
}

void RequestLoop::submit(std::vector<ClusterRequest> requests) {
  if (requests.empty()) return;
  std::vector<rpc::Reply> refusals;
  std::vector<std::pair<DirectId, rpc::Request>> direct;
  bool needs_thread = false;
  {
    const std::lock_guard lock(mutex_);
    if (!is_stopped_ && !thread_.joinable()) thread_ = std::thread([this] { run(); });
    for (ClusterRequest& call : requests) {
      const std::size_t bytes = pending_bytes_of(call.request);
      if (is_stopped_ || (pending_bytes_ > 0 && pending_bytes_ + bytes > options_.max_pending_bytes)) {
        route_reply(call, {0, too_many_requests()}, refusals);
        continue;
      }
      pending_bytes_ += bytes;
      if (may_go_directly(call)) {
        rpc::Request request = call.request;
        direct.emplace_back(add_direct({std::move(call), bytes}), std::move(request));
      } else {
        incoming_.push_back({std::move(call), bytes});
        needs_thread = true;
      }
    }
  }
  if (needs_thread) router_.wake();
  for (auto& [id, request] : direct) send_direct(id, std::move(request));
  if (!refusals.empty()) options_.on_replies(std::move(refusals));
}

void RequestLoop::learn(const Topology& topology, NodeId self) {
  std::vector<ShardId> shards;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.primary == self) shards.push_back(shard.id);
  }
  std::ranges::sort(shards);
  std::bitset<kSlotCount> slots;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot)
    slots[slot] = std::ranges::binary_search(shards, topology.slots[slot]);
  const std::lock_guard lock(mutex_);
  local_slots_ = slots;
}

/// The client keeps what needs its state across attempts: transactions, idempotent writes, sessions and
/// waits. It also spreads replica reads, and asks several nodes at once.
bool RequestLoop::may_go_directly(const ClusterRequest& call) const {
  const rpc::Request& request = call.request;
  if (request.atomic || request.client_id != 0 || request.session || request.wait ||
      request.read != ReadMode::linearizable || request.operations.size() > kMaxDirectOperations)
    return false;
  const bool is_all_local = local_slots_.all();
  std::size_t payload = 0;
  for (const Operation& operation : request.operations) {
    if (is_on_lease(operation.code) || (!is_all_local && !local_slots_[slot_of(operation.key).value]))
      return false;
    payload += payload_bytes(operation);
  }
  return payload <= kMaxDirectPayloadBytes;
}

RequestLoop::DirectId RequestLoop::add_direct(Pending pending) {
  auto timeout = pending.call.deadline;
  if (!rpc::has_writes(pending.call.request))
    timeout = std::min(timeout, std::chrono::steady_clock::now() + options_.direct_read_timeout);
  const DirectId id{timeout, ++last_direct_};
  direct_.emplace_hint(direct_.end(), id, std::move(pending));
  if (timeout < next_expiry_) {
    next_expiry_ = timeout;
    router_.wake();
  }
  return id;
}

void RequestLoop::send_direct(DirectId id, rpc::Request request) {
  if (!std::ranges::all_of(request.operations, writes))
    request.read_charge =
        std::make_shared<ReadCharge>(options_.router.read_bytes, options_.router.max_read_bytes);
  // The charge lasts until the reply's values are reserved.
  auto on_reply = [this, id, charge = request.read_charge](rpc::Reply reply) mutable {
    on_direct_reply(id, std::move(reply));
    charge.reset();
  };
  std::vector<rpc::Request> alone;
  alone.push_back(std::move(request));
  options_.router.submit(std::move(alone), std::move(on_reply));
}

void RequestLoop::on_direct_reply(DirectId id, rpc::Reply reply) {
  std::vector<rpc::Reply> replies;
  {
    const std::lock_guard lock(mutex_);
    const auto entry = direct_.extract(id);
    if (entry.empty()) return;  // it has timed out
    settle_direct(std::move(entry.mapped()), std::move(reply), replies);
  }
  if (!replies.empty()) options_.on_replies(std::move(replies));
}

/// Answers the batch, or leaves the client those operations that it would have retried itself, in their
/// order.
void RequestLoop::settle_direct(Pending pending, rpc::Reply reply, std::vector<rpc::Reply>& replies) {
  std::vector<Operation>& operations = pending.call.request.operations;
  pending.results = results_of(std::move(reply.body), operations.size());
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const bool is_write = writes(operations[i]);
    if (judge(pending.results[i].code, is_write ? Repeatable::no : Repeatable::yes) == Verdict::send_again) {
      operations[pending.places.size()] = operations[i];
      pending.places.push_back(i);
    } else if (!is_write) {
      pending.value_bytes += pending.results[i].value.size();
    }
  }
  operations.resize(pending.places.size());
  const auto& reserve = pending.call.reserve_value;
  if (reserve && pending.value_bytes > 0 && !reserve(pending.value_bytes)) {
    const Error no_memory{Errc::overloaded, "no memory for the value; retry later"};
    pending.results = results_of(no_memory, pending.results.size());
  } else if (!operations.empty()) {
    incoming_.push_back(std::move(pending));
    return router_.wake();
  }
  pending_bytes_ -= pending.bytes;
  route_reply(pending.call, {0, std::move(pending.results)}, replies);
}

/// Silence counts as an unknown outcome, which is final for a write and lets a read be repeated.
void RequestLoop::expire_direct() {
  const auto now = std::chrono::steady_clock::now();
  while (!direct_.empty() && (is_stopped_ || direct_.begin()->first.first <= now))
    settle_direct(std::move(direct_.extract(direct_.begin()).mapped()), {0, rpc::no_reply(true)}, replies_);
  if (next_expiry_ <= now)
    next_expiry_ =
        direct_.empty() ? std::chrono::steady_clock::time_point::max() : direct_.begin()->first.first;
  sleep_limit_ = next_expiry_;
}

void RequestLoop::cancel(const std::vector<std::uint64_t>& request_ids) {
  {
    const std::lock_guard lock(mutex_);
    incoming_cancels_.insert(incoming_cancels_.end(), request_ids.begin(), request_ids.end());
  }
  router_.wake();
}

void RequestLoop::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  router_.wake();
  if (thread_.joinable()) thread_.join();
}

void RequestLoop::run() {
  while (true) {
    try {
      if (!take_incoming()) return fail_all();
      Client client(options_.client);
      do {
        turn(client);
      } while (take_incoming());
    } catch (const std::exception&) {  // such as no memory: continue with a new client
      fail_all();
      std::this_thread::sleep_for(kRestartPause);
    }
  }
}

void RequestLoop::fail_all() {
  unstarted_.clear();
  by_ticket_.clear();
  to_cancel_.clear();
  router_.reset();
  while (!pending_.empty())
    finish(pending_.begin(), {0, rpc::no_reply(rpc::has_writes(pending_.begin()->second.call.request))});
  deliver();
}

/// Returns false once the loop is stopped.
bool RequestLoop::take_incoming() {
  router_.clear_wake();
  const std::lock_guard lock(mutex_);
  expire_direct();
  for (Pending& pending : std::exchange(incoming_, {})) {
    const auto deadline = pending.call.deadline;
    unstarted_.push_back(pending_.emplace_hint(pending_.end(), deadline, std::move(pending)));
  }
  cancelled_waits_ = std::exchange(incoming_cancels_, {});
  return !is_stopped_;
}

void RequestLoop::turn(Client& client) {
  using Clock = std::chrono::steady_clock;
  deliver();  // of direct batches that have timed out
  for (const auto pending : std::exchange(unstarted_, {})) start(client, pending);
  for (const std::uint64_t id : cancelled_waits_) {
    if (const auto wait = waits_.find(id); wait != waits_.end()) client.cancel(wait->second);
  }
  const auto until = pending_.empty() ? sleep_limit_ : std::min(sleep_limit_, pending_.begin()->first);
  for (Completion& completion : client.poll(until)) {
    const auto pending = by_ticket_.extract(completion.ticket.value).mapped();
    rpc::Request& request = pending->second.call.request;
    if (client::needs_retry_without_types(request, completion.results)) {
      for (Operation& operation : request.operations) operation.tells_type = false;
      start(client, pending);
    } else {
      finish(pending, {0, std::move(completion.results), pending->second.session});
    }
  }
  deliver();
  // The client knows what was sent, so it decides between unavailable and unknown_outcome.
  const auto expired = pending_.upper_bound(Clock::now());
  for (auto pending = pending_.begin(); pending != expired; ++pending) client.cancel(pending->second.ticket);
  for (const Ticket ticket : std::exchange(to_cancel_, {})) client.cancel(ticket);
}

void RequestLoop::start(Client& client, PendingMap::iterator pending) {
  Pending& entry = pending->second;
  const rpc::Request& request = entry.call.request;
  CallOptions options = client::call_options_of(request);
  options.most_value_bytes = kMaxReplyValueBytes - std::min(entry.value_bytes, kMaxReplyValueBytes);
  if (request.atomic && rpc::has_writes(request) && spans_slots(request.operations))
    options.last_retry = entry.call.deadline - kTimeForTransaction;
  if (request.session) options.session = entry.session = std::make_shared<Session>(*request.session);
  if (entry.call.reserve_value) {
    options.reserve_value = [this, reserve = entry.call.reserve_value](Ticket ticket, std::size_t bytes) {
      if (reserve(bytes)) return true;
      to_cancel_.push_back(ticket);
      return false;
    };
  }
  // Single operations share messages. A batch does not, so that others' values cannot crowd out its own.
  const bool is_batch = request.operations.size() > 1;
  if (is_batch) client.flush();
  entry.ticket = request.atomic ? client.submit_atomically(request.operations, std::move(options))
                                : client.submit(request.operations, std::move(options));
  by_ticket_.emplace(entry.ticket.value, pending);
  if (request.wait || entry.call.is_for_waits) waits_[request.request_id] = entry.ticket;
  if (!is_batch) return;
  client.flush();
  router_.flush();
}

void RequestLoop::finish(PendingMap::iterator pending, rpc::Reply reply) {
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (OperationResult& result : *results) {
      blame_node_key(result.code, result.message);
      blame_old_release(result.code, result.message);
    }
  }
  const auto entry = pending_.extract(pending);
  if (Pending& rest = entry.mapped(); !rest.places.empty()) {
    auto results = results_of(std::move(reply.body), rest.places.size());
    for (std::size_t i = 0; i < results.size(); ++i) rest.results[rest.places[i]] = std::move(results[i]);
    reply.body = std::move(rest.results);
  }
  pending_bytes_ -= entry.mapped().bytes;
  if (!waits_.empty()) waits_.erase(entry.mapped().call.request.request_id);
  route_reply(entry.mapped().call, std::move(reply), replies_);
}

void RequestLoop::deliver() {
  if (!replies_.empty()) options_.on_replies(std::exchange(replies_, {}));
}

}  // namespace dkv
