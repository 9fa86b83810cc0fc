#include "gateway/client/dispatcher.hpp"

#include <algorithm>

#include "topology/codec.hpp"

namespace dkv::client {

namespace {
// A node that never stops talking must not keep time from passing.
constexpr int kMostRounds = 64;
/// Longer replies, such as pages of a scan, are not decoded twice.
constexpr std::size_t kMaxLateRefusalBytes = 512;
}  // namespace

Dispatcher::Dispatcher(ClientOptions options, std::shared_ptr<NewestTopology> newest)
    : options_(std::move(options)),
      newest_(std::move(newest)),
      random_(static_cast<std::uint64_t>(Clock::now().time_since_epoch().count()) ^
              reinterpret_cast<std::uintptr_t>(this)) {}

Ticket Dispatcher::submit(std::span<const Operation> operations, CallOptions how, bool atomic) {
  return start(operations, std::move(how), atomic, PendingBatches::Storage::copied);
}

std::vector<OperationResult> Dispatcher::execute(std::span<const Operation> operations, CallOptions how,
                                                 bool atomic) {
  auto completion = wait(start(operations, std::move(how), atomic, PendingBatches::Storage::borrowed));
  DKV_ASSERT(completion.has_value());
  return std::move(completion->results);
}

Ticket Dispatcher::start(std::span<const Operation> operations, CallOptions how, bool atomic,
                         PendingBatches::Storage storage) {
  while (flights_.size() + sender_.unrouted() >= options_.max_in_flight || batches_.is_full())
    turn(Clock::now() + std::chrono::hours(1));
  Batch& batch = batches_.open(operations, std::move(how), atomic, storage);
  const Ticket ticket = batch.ticket;
  if (batch.order.empty()) {
    batches_.complete_if_done(batch);
  } else {
    sender_.dispatch(batch, {ticket, 0, static_cast<std::uint32_t>(batch.order.size()), {}});
  }
  return ticket;
}

void Dispatcher::flush() { sender_.flush(); }

void Dispatcher::cancel(Ticket ticket) {
  if (Batch* const batch = batches_.find(ticket)) recovery_.cancel(*batch);
}

std::optional<Completion> Dispatcher::wait(Ticket ticket) {
  flush();
  while (is_pending(ticket)) turn(Time::max());
  return batches_.take(ticket);
}

void Dispatcher::pause(Clock::duration longest) {
  const double share = std::uniform_real_distribution<double>()(pauses_);
  const Time until = Clock::now() + std::chrono::duration_cast<Clock::duration>(share * longest);
  while (Clock::now() < until) turn(until);
}

std::vector<Result<rpc::Reply>> Dispatcher::ask_each(std::vector<Question> questions, Time deadline) {
  return questions_.ask_each(std::move(questions), deadline, [this](Time until) { turn(until); });
}

void Dispatcher::turn(Time until) {
  const Time now = Clock::now();
  const std::size_t completed = batches_.completed();
  if (next_expiry() <= now) take_what_came(now);
  recovery_.expire_flights(now);
  if (recovery_.expire_batches(now)) sender_.prune_unrouted();
  if (sender_.unrouted() > 0 && cluster_.is_locked_out()) sender_.fail_unrouted(now);
  while (retries_.next_due() <= now) sender_.redispatch(retries_.take_next());
  ask_for_topology(now);
  sender_.send_due(now);

  // Somebody may be waiting for just what a deadline has ended.
  if (batches_.completed() != completed) until = now;
  const Time wake = std::min({until, next_expiry(), retries_.next_due(), sender_.next_due(),
                              cluster_.topology().next_ask(flights_.doubt_at())});
  Transport& transport = cluster_.transport();
  transport.receive(
      wake, [this](Peer peer, std::string_view bytes) { on_message(peer, bytes); },
      questions_.is_waiting() ? std::nullopt : flights_.only_peer());
  for (const Peer peer : transport.take_refusing()) on_refused_handshake(peer);
  for (const Peer peer : transport.take_unreachable()) on_unreachable(peer);
}

Time Dispatcher::next_expiry() const {
  return std::min(flights_.next_expiry(), has_pending() ? batches_.most_urgent()->deadline : Time::max());
}

/// An answer that has arrived counts, however late its asker looks.
void Dispatcher::take_what_came(Time now) {
  bool more = true;
  for (int round = 0; more && round < kMostRounds; ++round) {
    more = false;
    cluster_.transport().receive(now, [&](Peer peer, std::string_view bytes) {
      more = true;
      on_message(peer, bytes);
    });
  }
}

void Dispatcher::on_message(Peer peer, std::string_view bytes) {
  // Whatever is not the answer of the asked node to something still open is none of our business: late
  // answers, and garbage.
  const auto id = rpc::peek_request_id(bytes);
  if (!id) return;
  if (*id == Transport::kIdentifyRequest) return on_identity(peer, bytes);
  std::optional<Result<rpc::Reply>> reply;
  const auto flight = flights_.take_if(*id, [&](std::uint64_t, const Flight& open) {
    if (open.peer != peer) return false;
    reply.emplace(rpc::decode_reply(bytes, open.codes));
    return reply->has_value() || reply->error().code == Errc::wrong_version;
  });
  if (!flight) {
    // A node that always takes longer than the try time would otherwise never be heard.
    if (const auto earlier = recovery_.take_unanswered(peer, *id)) {
      auto late = rpc::decode_reply(bytes, earlier->codes);
      if (!late) return;
      recovery_.note_refusal(peer, *late);
      return replies_.on_late_reply(*earlier, *late);
    }
    // A request waits for a locked key for longer than its try time, so the refusal is late.
    if (bytes.size() <= kMaxLateRefusalBytes) {
      if (const auto late = rpc::decode_reply(bytes, {})) recovery_.note_refusal(peer, *late);
    }
    return questions_.on_message(peer, *id, bytes);
  }
  if (!*reply) return replies_.on_error(*flight, reply->error());
  recovery_.note_refusal(peer, reply->value());
  const auto* topology = std::get_if<rpc::TopologyReply>(&reply->value().body);
  if (topology != nullptr && flight->type == rpc::Type::topology)
    return cluster_.transport().identify(peer, on_topology(*topology, peer));
  replies_.on_reply(*flight, reply->value());
}

void Dispatcher::on_identity(Peer peer, std::string_view bytes) {
  const auto reply = rpc::decode_reply(bytes, {});
  const auto* error = reply ? std::get_if<Error>(&reply->body) : nullptr;
  if (error != nullptr && error->code == Errc::unauthenticated)
    return cluster_.transport().log_in_again(peer);
  const auto* topology = reply ? std::get_if<rpc::TopologyReply>(&reply->body) : nullptr;
  cluster_.transport().identify(peer,
                                topology != nullptr ? on_topology(*topology, peer) : Membership::unconfirmed);
}

/// Takes back all that waits for a connection to the peer.
void Dispatcher::on_refused_handshake(Peer peer) {
  flights_.remove_if(FlightTable::Scope::all, [&](std::uint64_t id, const Flight& flight) {
    if (flight.peer != peer || !cluster_.transport().withdraw(peer, id)) return false;
    replies_.on_refused_login(flight);
    return true;
  });
  questions_.on_refused_handshake(peer);
}

/// The node's shards may have new primaries.
void Dispatcher::on_unreachable(Peer peer) {
  want_topology();
  cluster_.set_problem(cluster_.transport().obstacle(peer));
  questions_.on_unreachable(peer);
  recovery_.avoid(peer);
}

TopologyPtr Dispatcher::topology() const {
  const RouteTable* routes = cluster_.topology().routes();
  return routes != nullptr ? routes->topology() : nullptr;
}

Result<TopologyPtr> Dispatcher::await_topology(Time deadline) {
  LoginGrace grace;
  while (!topology()) {
    const Time now = Clock::now();
    if (now >= deadline || (cluster_.is_locked_out() && grace.is_over(now)))
      return cluster_.topology_problem();
    if (!cluster_.topology().is_wanted()) want_topology();
    turn(deadline);
  }
  return topology();
}

void Dispatcher::ask_for_topology(Time now) {
  TopologySource& source = cluster_.topology();
  if (now < source.next_ask(flights_.doubt_at())) return;
  if (const auto newer = newest_->exchange(topology()))
    on_topology({newer->version, encode_for_clients(*newer)});
  if (now >= flights_.doubt_at()) {
    take_what_came(now);
    recovery_.give_up_lost(now);
  }
  const Peer peer = source.choose(now);
  // Without any topology there is nothing else to do than to go on asking.
  if (!source.routes() && !source.is_wanted() && sender_.unrouted() > 0) source.want();

  rpc::Request request;
  request.type = rpc::Type::topology;
  request.request_id = cluster_.next_request_id();
  if (cluster_.send(peer, request)) flights_.add(request.request_id, {request.type, peer});
}

Membership Dispatcher::on_topology(const rpc::TopologyReply& reply, std::optional<Peer> sender) {
  const TopologyPtr before = topology();
  const auto membership = cluster_.topology().take(reply, sender, options_.is_among_nodes);
  if (!membership) {
    cluster_.set_problem(membership.error().message);
    return Membership::unconfirmed;
  }
  if (topology() != before) {
    newest_->exchange(topology());
    recovery_.reroute();
    sender_.dispatch_unrouted();
  }
  return *membership;
}

}  // namespace dkv::client
