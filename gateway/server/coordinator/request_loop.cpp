#include "gateway/server/coordinator/request_loop.hpp"

#include <algorithm>

#include "actors/flow/memory_plan.hpp"
#include "gateway/client/requests/dispatcher.hpp"
#include "gateway/client/requests/request_options.hpp"
#include "gateway/common/admin/errors.hpp"
#include "messages/compat_requests.hpp"
#include "messages/text/no_reply.hpp"
#include "topology/atomic_batch.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {

/// The HTTP server's budget for bodies limits the requests that are larger.
constexpr std::size_t kMaxCountedPayloadBytes = std::size_t{64} << 10;
constexpr std::chrono::milliseconds kRestartPause{10};
/// A home gives up a transaction after 2 s. One that the deadline cuts off would have an unknown outcome.
constexpr std::chrono::milliseconds kTimeForTransaction{2250};

/// Forwarding a request takes about as long as so many operations of a batch.
constexpr std::size_t kWorkPerRequest = 16;
/// The client's longest pause between retries.
constexpr std::chrono::milliseconds kCallSweepInterval{100};
/// The client adopts a direct attempt after this time. The thread wakes about as often while they are sent.
constexpr std::chrono::milliseconds kDirectPatience{100};

bool may_meet_quota(const Operation& operation) {
  return operation.code == OpCode::put || operation.code == OpCode::increment;
}

/// Gives the writes the identities that the client gives them in a retry.
void number_as_client(rpc::Request& request) {
  const OnceId once = client::call_options_of(request).once;
  if (!once) request.client_id = 0;
  client::number_operations(request.operations, once, request.atomic);
}

Error not_started() { return {Errc::overloaded, "the request waited too long for its turn; retry later"}; }

}  // namespace

RequestLoop::RequestLoop(Options options)
    : options_(std::move(options)), router_(std::make_shared<RouterLink>(options_.router)) {
  options_.client.local_node = [link = router_] { return link; };
  // The requests' deadlines and the budget apply instead. The client would block at its limit.
  options_.client.deadline = std::chrono::hours(24);
  options_.client.max_in_flight = std::size_t{1} << 24;
}

void RequestLoop::submit(std::vector<ClusterRequest> requests) {
  std::vector<Pending> others;
  for (ClusterRequest& request : requests) {
    const Price price = price_of(request.call->request.operations);
    Pending pending{std::move(request), price};
    if (is_stopped_ || !reserve(pending)) {
      return_call(std::move(pending.call), {0, too_many_requests()});
      continue;
    }
    if (!direct_.allows(pending, price.payload)) {
      others.push_back(std::move(pending));
    } else if (DirectAttempts::is_plain(pending.call->request)) {
      send_plain(std::move(pending));
    } else {
      send_watched(std::move(pending));
    }
  }
  if (others.empty()) return;
  if (const std::lock_guard lock(mutex_); !is_stopped_) {
    for (Pending& pending : others) add_incoming(std::move(pending));
    return;
  }
  for (Pending& pending : others) return_call(std::move(pending.call), {0, too_many_requests()});
}

/// Returns false if the request is refused. A wait could last for an hour, so it is revocable. Other requests
/// end within seconds, and a write that is cut off would have an unknown outcome: there, a smaller holder
/// overdraws the budget instead.
bool RequestLoop::reserve(Pending& pending) {
  const rpc::Request& request = pending.call->request;
  const SenderId sender = pending.call->origin.sender;
  const Price counted =
      price_of(request.operations.size(), std::min(pending.price.payload, kMaxCountedPayloadBytes));
  const std::size_t bytes = counted.waiting + counted.running;  // here, and on a shard
  if (pending.is_for_waits || (request.wait && request.wait->wait_ms > request.wait->waited_ms)) {
    // A shard counts the copy that waits there.
    pending.claim = wait_budget_.claim(sender, bytes - counted.payload,
                                       [this, id = request.request_id] { cancel({id}); });
    return pending.claim != nullptr;
  }
  pending.memory = Reservation(options_.budget, sender);
  if (pending.memory.try_grow_to(bytes)) return true;
  Budget& budget = *options_.budget;
  budget.note_refusal();
  if (budget.used() >= budget.limit() + overdraft_of(budget.limit()) ||
      budget.who_gives_way(sender, bytes) == 0)
    return false;
  pending.memory.set(bytes);
  return true;
}

/// Requires mutex_, and that the loop is not stopped.
void RequestLoop::wake_thread() {
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
  router_->wake();
}

/// Requires the same.
void RequestLoop::add_incoming(Pending pending) {
  if (incoming_.empty()) wake_thread();
  incoming_.push_back(std::move(pending));
}

void RequestLoop::learn(const Topology& topology, NodeId self) {
  direct_.learn(topology, self);
  has_quotas_ = !topology.quotas.empty();
  rpc::TopologyReply news{topology.version, encode_for_clients(topology)};
  const std::lock_guard lock(mutex_);
  incoming_topology_ = std::move(news);
}

std::size_t RequestLoop::window_cost_of(const Pending& pending) {
  return 1 + pending.price.work / kWorkPerRequest;
}

/// The router gets the caller's own call, which needs no lock and no copy.
void RequestLoop::send_plain(Pending pending) {
  CallPtr call = std::move(pending.call);
  call->on_reply = [this, sender = std::move(call->on_reply),
                    rest = std::make_shared<Pending>(std::move(pending))](CallPtr answered) {
    answered->on_reply = sender;
    DirectReply direct{0, std::move(answered->reply), std::move(answered->request.read_charge)};
    rest->call = std::move(answered);
    on_direct_reply(std::move(*rest), std::move(direct));
  };
  send_to_router(std::move(call));
}

/// The router gets a copy, so that the client can go on if a shard loses the call or hangs.
void RequestLoop::send_watched(Pending pending) {
  CallPtr call = RouterLink::independent_call(pending.call->request, {});
  number_as_client(call->request);
  call->origin.sender = pending.call->origin.sender;
  call->origin.abandoned = pending.call->origin.abandoned;
  const auto late_at = std::chrono::steady_clock::now() + kDirectPatience;
  std::unique_lock lock(mutex_);
  if (is_stopped_) {
    lock.unlock();
    return return_call(std::move(pending.call), {0, too_many_requests()});
  }
  if (!watch_at_) {
    wake_thread();
    watch_at_ = late_at;
  }
  const std::uint64_t attempt = pending.attempt = ++last_attempt_;
  watched_.emplace_hint(watched_.end(), attempt, Watched{std::move(pending), late_at});
  lock.unlock();
  call->on_reply = [this, attempt](CallPtr answered) {
    on_watched_reply({attempt, std::move(answered->reply), std::move(answered->request.read_charge)});
  };
  send_to_router(std::move(call));
}

void RequestLoop::send_to_router(CallPtr call) const {
  options_.router.charge(*call);
  call->origin.connection = RouterLink::new_connection();
  options_.router.submit(std::move(call));
}

void RequestLoop::on_watched_reply(DirectReply direct) {
  std::unique_lock lock(mutex_);
  if (auto watched = watched_.extract(direct.attempt)) {
    lock.unlock();
    return on_direct_reply(std::move(watched.mapped().pending), std::move(direct));
  }
  if (is_stopped_) return;
  incoming_replies_.push_back(std::move(direct));
  wake_thread();
}

void RequestLoop::on_direct_reply(Pending pending, DirectReply direct) {
  const rpc::Request& request = pending.call->request;
  auto results = results_of(std::move(direct.reply.body), request.operations.size());
  if (DirectAttempts::needs_client(request, results)) {
    if (const std::lock_guard lock(mutex_); !is_stopped_) {
      direct.attempt = pending.attempt = ++last_attempt_;
      direct.reply.body = std::move(results);
      add_incoming(std::move(pending));
      return incoming_replies_.push_back(std::move(direct));
    }
    direct.reply.body = rpc::no_reply(rpc::has_writes(request));
  } else {
    std::size_t value_bytes = 0;
    for (const OperationResult& result : results) value_bytes += result.value.size();
    if (pending.reserve_value && value_bytes > 0 && !pending.reserve_value(value_bytes))
      results = results_of(Error{Errc::overloaded, "no memory for the value; retry later"}, results.size());
    direct.reply.body = std::move(results);
  }
  direct.read_charge.reset();
  pending.memory.release();
  return_call(std::move(pending.call), std::move(direct.reply));
}

void RequestLoop::cancel(const std::vector<std::uint64_t>& request_ids) {
  {
    const std::lock_guard lock(mutex_);
    incoming_cancels_.insert(incoming_cancels_.end(), request_ids.begin(), request_ids.end());
  }
  router_->wake();
}

void RequestLoop::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  router_->wake();
  if (thread_.joinable()) thread_.join();
}

void RequestLoop::run() {
  while (true) {
    try {
      if (!take_incoming()) return fail_all();
      client::Dispatcher client(options_.client);
      client.guarded().on_ready([&](Ticket ticket, const std::function<void()>& send) {
        send_apart(client, by_ticket_.at(ticket.value)->second.call->origin.sender, send);
      });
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
  unadopted_.clear();
  direct_replies_.clear();
  by_ticket_.clear();
  to_cancel_.clear();
  router_->reset();
  while (!queued_.empty()) return_call(queued_.pop().call, {0, too_many_requests()});
  while (!pending_.empty())
    finish(pending_.begin(), {0, rpc::no_reply(rpc::has_writes(pending_.begin()->second.call->request))});
}

/// Returns false once the loop is stopped.
bool RequestLoop::take_incoming() {
  router_->clear_wake();
  std::unique_lock lock(mutex_);
  std::vector<Pending> incoming = std::exchange(incoming_, {});
  cancelled_waits_ = std::exchange(incoming_cancels_, {});
  new_topology_ = std::exchange(incoming_topology_, {});
  direct_replies_ = std::exchange(incoming_replies_, {});
  const bool is_running = !is_stopped_;
  // A new topology may have another primary for them.
  take_late(incoming, !is_running || new_topology_);
  lock.unlock();
  const auto now = std::chrono::steady_clock::now();
  for (const Pending& pending : incoming) senders_.note(pending.call->origin.sender, now.time_since_epoch());
  windows_.advance(now);
  for (Pending& pending : incoming) {
    // A request that waits is no load, and one that has been tried may have written.
    const bool takes_turns = !pending.call->request.wait && !pending.is_for_waits && pending.attempt == 0;
    if (takes_turns && pending.call->origin.is_abandoned()) {
      return_call(std::move(pending.call), {0, not_started()});
      continue;
    }
    const std::uint64_t sender = pending.call->origin.sender;
    if (takes_turns && sender != 0) {
      if (!windows_.may_start(sender) || queued_.size_of(sender) != 0) {
        queued_.push(sender, std::move(pending));
        continue;
      }
      pending.work = windows_.start(sender, window_cost_of(pending));
    }
    admit(std::move(pending));
  }
  admit_queued();
  return is_running;
}

/// Requires mutex_. watch_at_ outlasts the attempts, so that a stream of them does not wake the thread for
/// each.
void RequestLoop::take_late(std::vector<Pending>& incoming, bool takes_all) {
  const auto now = std::chrono::steady_clock::now();
  while (!watched_.empty() && (takes_all || watched_.begin()->second.late_at <= now))
    incoming.push_back(std::move(watched_.extract(watched_.begin()).mapped().pending));
  if (!watched_.empty()) {
    watch_at_ = watched_.begin()->second.late_at;
  } else if (watch_at_ && *watch_at_ <= now) {
    watch_at_.reset();
  }
  next_watch_ = watch_at_;
}

void RequestLoop::admit(Pending pending) {
  // Its cancellation may have arrived first.
  if (pending.claim && pending.claim->is_revoked())
    cancelled_waits_.push_back(pending.call->request.request_id);
  router_->begin_call(*pending.call);
  const auto deadline = pending.deadline;
  auto& next = pending.attempt != 0 ? unadopted_ : unstarted_;
  next.push_back(pending_.emplace_hint(pending_.end(), deadline, std::move(pending)));
}

void RequestLoop::admit_queued() {
  while (const auto sender = queued_.next([this](std::uint64_t one) { return windows_.may_start(one); })) {
    Pending pending = queued_.pop(*sender);
    // Without time to finish, a write would have an unknown outcome.
    if (pending.call->origin.is_abandoned() || pending.deadline <= windows_.window_ends()) {
      return_call(std::move(pending.call), {0, not_started()});
      continue;
    }
    pending.work = windows_.start(*sender, window_cost_of(pending));
    admit(std::move(pending));
  }
}

void RequestLoop::cancel_abandoned(client::Dispatcher& client) {
  for (const auto& [deadline, pending] : pending_) {
    if (pending.call->origin.is_abandoned()) client.cancel(pending.ticket);
  }
}

void RequestLoop::adopt_all(client::Dispatcher& client) {
  for (const auto pending : std::exchange(unadopted_, {})) {
    Pending& entry = pending->second;
    const rpc::Request& request = entry.call->request;
    std::tie(entry.ticket, adopted_[entry.attempt]) =
        client.adopt(request.operations, options_for(entry), request.atomic);
    client.plan_cancel(entry.ticket, entry.deadline, entry.call->origin.abandoned.get());
    by_ticket_.emplace(entry.ticket.value, pending);
  }
  for (DirectReply& direct : std::exchange(direct_replies_, {})) {
    const auto adopted = adopted_.find(direct.attempt);
    if (adopted == adopted_.end()) continue;  // the request has ended
    direct.reply.request_id = adopted->second;
    client.on_local_reply(std::move(direct.reply));
  }
}

/// Single operations share messages, and a shard delays a whole message for a quota. So the writes that may
/// meet a quota travel only with those of their own sender.
void RequestLoop::start_all(client::Dispatcher& client) {
  std::map<SenderId, std::vector<PendingMap::iterator>> apart;
  for (const auto pending : std::exchange(unstarted_, {})) {
    const Call& call = *pending->second.call;
    if (has_quotas_ && std::ranges::any_of(call.request.operations, may_meet_quota)) {
      apart[call.origin.sender].push_back(pending);
    } else {
      start(client, pending);
    }
  }
  for (const auto& [sender, requests] : apart) {
    client.flush();
    for (const auto pending : requests) start(client, pending);
  }
  if (apart.empty()) return;
  client.flush();
  router_->flush();
}

void RequestLoop::turn(client::Dispatcher& client) {
  using Clock = std::chrono::steady_clock;
  adopt_all(client);  // first, so that a new topology reroutes them
  // An idle client would send a write to a silent former primary, and its outcome would be unknown.
  if (new_topology_ && client.topology()) {
    new_topology_->site = client.topology()->site;
    client.on_topology(*new_topology_);
  }
  start_all(client);
  for (const std::uint64_t id : cancelled_waits_) {
    if (const auto wait = waits_.find(id); wait != waits_.end()) client.cancel(wait->second);
  }
  auto wake_at = pending_.empty() ? Clock::time_point::max() : pending_.begin()->first;
  if (!queued_.empty()) wake_at = std::min(wake_at, windows_.window_ends());
  if (next_watch_) wake_at = std::min(wake_at, *next_watch_);
  for (Completion& completion : client.poll(wake_at)) {
    const auto pending = by_ticket_.extract(completion.ticket.value).mapped();
    rpc::Request& request = pending->second.call->request;
    auto plain = compat::without_types(request, completion.results);
    if (plain && !pending->second.call->origin.is_abandoned()) {
      request.operations = std::move(*plain);
      start(client, pending);
    } else {
      finish(pending, {0, std::move(completion.results), pending->second.session});
    }
  }
  const auto now = Clock::now();
  for (auto pending = pending_.begin(); pending != pending_.end() && pending->first <= now;)
    expire(client, pending++);
  for (const Ticket ticket : std::exchange(to_cancel_, {})) client.cancel(ticket);
  if (now < next_sweep_) return;
  next_sweep_ = now + kCallSweepInterval;
  cancel_abandoned(client);
}

void RequestLoop::expire(client::Dispatcher& client, PendingMap::iterator pending) {
  const Ticket ticket = pending->second.ticket;
  const auto later =
      pending->second.extended_until ? client.extension(ticket, kDefaultDeadline) : std::nullopt;
  // The client knows what was sent, so it decides between unavailable and unknown_outcome.
  if (!later) return client.cancel(ticket);
  auto entry = pending_.extract(pending);
  entry.key() = entry.mapped().deadline = *later;
  entry.mapped().extended_until->store(*later);
  by_ticket_.at(ticket.value) = pending_.insert(std::move(entry));
}

CallOptions RequestLoop::options_for(Pending& entry) {
  const rpc::Request& request = entry.call->request;
  CallOptions options = client::call_options_of(request);
  options.fixed_order = entry.fixed_order;
  options.most_value_bytes = kMaxReplyValueBytes;
  if (request.atomic && rpc::has_writes(request) && spans_slots(request.operations))
    options.last_retry = entry.deadline - kTimeForTransaction;
  if (request.session) options.session = entry.session = std::make_shared<Session>(*request.session);
  if (entry.reserve_value) {
    options.reserve_value = [this, reserve = entry.reserve_value](Ticket ticket, std::size_t bytes) {
      if (reserve(bytes)) return true;
      to_cancel_.push_back(ticket);
      return false;
    };
  }
  return options;
}

void RequestLoop::start(client::Dispatcher& client, PendingMap::iterator pending) {
  Pending& entry = pending->second;
  const rpc::Request& request = entry.call->request;
  const auto submit = [&] {
    entry.ticket = client.submit(request.operations, options_for(entry), request.atomic,
                                 client::PendingBatches::Storage::borrowed);
  };
  request.operations.size() > 1 ? send_apart(client, entry.call->origin.sender, std::cref(submit)) : submit();
  client.plan_cancel(entry.ticket, entry.deadline, entry.call->origin.abandoned.get());
  by_ticket_.emplace(entry.ticket.value, pending);
  if (request.wait || entry.is_for_waits) waits_[request.request_id] = entry.ticket;
}

/// Single operations share messages. A batch does not, so that others' values cannot crowd out its own.
void RequestLoop::send_apart(client::Dispatcher& client, SenderId sender, const std::function<void()>& send) {
  client.flush();
  router_->set_sender(sender);
  send();
  client.flush();
  router_->flush();
  router_->set_sender(0);
}

void RequestLoop::finish(PendingMap::iterator pending, rpc::Reply reply) {
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (OperationResult& result : *results) {
      blame_node_key(result.code, result.message);
      if (result.code == Errc::unknown_outcome && options_.explain_slow_links)
        result.message += options_.explain_slow_links();
    }
  }
  CallPtr call = std::move(pending->second.call);
  router_->end_call(*call);
  windows_.end(pending->second.work);
  adopted_.erase(pending->second.attempt);
  pending_.erase(pending);
  if (!waits_.empty()) waits_.erase(call->request.request_id);
  return_call(std::move(call), std::move(reply));
}

}  // namespace dkv
