#include "gateway/client/requests/dispatcher.hpp"

#include <algorithm>
#include <numeric>
#include <set>

#include "gateway/client/connections/awaiting.hpp"
#include "topology/codec.hpp"

namespace dkv::client {

namespace {
// A node that never stops talking must not keep time from passing.
constexpr int kMostRounds = 64;
// Replies taken from the local node before the others have their turn.
constexpr int kLocalBurst = 256;
}  // namespace

Dispatcher::Dispatcher(ClientOptions options, std::shared_ptr<NewestTopology> newest)
    : options_(std::move(options)),
      newest_(std::move(newest)),
      random_(static_cast<std::uint64_t>(Clock::now().time_since_epoch().count()) ^
              reinterpret_cast<std::uintptr_t>(this)) {}

Ticket Dispatcher::submit(std::span<const Operation> operations, CallOptions how, bool atomic,
                          PendingBatches::Storage storage) {
  if (!how.wait && must_wait(operations)) {
    const bool is_fixed = cluster_.silence_limit() == Clock::duration{};
    const Time until = is_fixed ? Clock::now() + options_.deadline : Time::max();
    while (must_wait(operations) && Clock::now() < until) turn(until);
  }
  return start(operations, std::move(how), atomic, storage);
}

/// At the limit, each shard may still have one flight, because a dead shard may hold all the others.
bool Dispatcher::must_wait(std::span<const Operation> operations) {
  if (flights_.size() + sender_.unrouted() + guarded_.size() < options_.max_in_flight) return false;
  if (operations.size() == 1 && is_on_lease(operations.front().code)) return false;
  const RouteTable* routes = cluster_.topology().routes();
  if (routes == nullptr || guarded_.size() >= options_.max_in_flight) return true;
  std::set<Target> targets;
  for (const Operation& operation : operations) {
    if (operation.is_prefix) return true;  // it may need any shard
    const Route& route = routes->route_of(operation.key);
    targets.insert({route.primary, route.shard});
  }
  return std::ranges::any_of(targets, [this](const Target& target) { return flights_.has_any(target); });
}

std::pair<Ticket, std::uint64_t> Dispatcher::adopt(std::span<const Operation> operations, CallOptions how,
                                                   bool atomic) {
  Batch& batch = batches_.open(operations, std::move(how), atomic, PendingBatches::Storage::copied);
  DKV_ASSERT(batch.guard_of.empty());
  const std::pair adopted(batch.ticket, cluster_.next_request_id());
  if (batch.order.empty()) {
    batches_.complete_if_done(batch);
    return adopted;
  }
  Flight flight{rpc::Type::operations, Transport::kLocalPeer,
                std::ranges::any_of(operations, is_unsafe_to_repeat), static_cast<bool>(batch.once)};
  // The reply also has results for the operations that open() has refused.
  std::vector<std::uint32_t> places(operations.size());
  std::iota(places.begin(), places.end(), 0U);
  flight.shares.push_back(batch.share_of(places));
  for (const Operation& operation : operations) flight.codes.push_back(operation.code);
  batch.flights.push_back(adopted.second);
  batch.last_peer = flight.peer;
  flights_.add(adopted.second, std::move(flight));
  return adopted;
}

std::vector<OperationResult> Dispatcher::execute(std::span<const Operation> operations, CallOptions how,
                                                 bool atomic) {
  auto completion = wait(start(operations, std::move(how), atomic, PendingBatches::Storage::borrowed));
  DKV_ASSERT(completion.has_value());
  return std::move(completion->results);
}

Ticket Dispatcher::start(std::span<const Operation> operations, CallOptions how, bool atomic,
                         PendingBatches::Storage storage) {
  while (batches_.is_full()) turn(Clock::now() + std::chrono::hours(1));
  Batch& batch = batches_.open(operations, std::move(how), atomic, storage);
  const Ticket ticket = batch.ticket;
  if (batch.wait) first_contact_.add(ticket);
  if (batch.order.empty()) {
    batches_.complete_if_done(batch);
  } else if (guarded_.must_hold(batch)) {
    guarded_.hold(batch);
  } else {
    sender_.dispatch(batch, {ticket, 0, static_cast<std::uint32_t>(batch.order.size()), {}});
  }
  return ticket;
}

void Dispatcher::flush() {
  // A node flushes for each batch, and turns right afterwards.
  if (!options_.is_among_nodes) guarded_.release();
  sender_.flush();
}

void Dispatcher::cancel(Ticket ticket) {
  if (Batch* const batch = batches_.find(ticket)) recovery_.cancel(*batch);
}

void Dispatcher::plan_cancel(Ticket ticket, Time at, const std::atomic<bool>* abandoned) {
  Batch* const batch = batches_.find(ticket);
  if (batch == nullptr) return;
  batch->cancel_at = at;
  batch->abandoned = abandoned;
}

std::optional<Time> Dispatcher::extension(Ticket ticket, Clock::duration silence) {
  Batch* const batch = batches_.find(ticket);
  return batch != nullptr ? recovery_.extension(*batch, silence, Clock::now()) : std::nullopt;
}

std::optional<Completion> Dispatcher::wait(Ticket ticket) {
  flush();
  const Awaiting awaiting([this, ticket] { return name_awaited(batches_.find(ticket)); });
  while (is_pending(ticket)) turn(Time::max());
  return batches_.take(ticket);
}

void Dispatcher::await_any(Time until) {
  Awaiting awaiting([this] { return name_awaited(batches_.most_urgent()); });
  // Callers ask again and again. In a pipeline, a batch also waits for those before it.
  if (has_pending()) awaiting.count_from(batches_.most_urgent()->began + Awaiting::kQuietTime);
  const std::size_t completed = batches_.completed();
  do {
    turn(until);
  } while (batches_.completed() == completed && has_pending() && Clock::now() < until);
}

std::string Dispatcher::name_awaited(const Batch* batch) const {
  const RouteTable* routes = cluster_.topology().routes();
  if (routes == nullptr) return cluster_.name_nodes(cluster_.topology().seeds());
  if (batch == nullptr || batch->wait) return {};
  for (std::uint32_t place = 0; place < batch->finished.size(); ++place) {
    if (!batch->finished[place])
      return cluster_.name_shard(routes->route_of(batch->routing_key(place, *routes->topology())).shard);
  }
  return {};
}

std::vector<Completion> Dispatcher::poll(Time until) {
  std::vector<Completion> finished;
  const auto take_all = [&] {
    for (Completion next; take_any(next);) finished.push_back(std::exchange(next, {}));
  };
  take_all();
  if (finished.empty()) turn(until);
  take_all();
  return finished;
}

void Dispatcher::pause(Clock::duration longest) {
  const double share = std::uniform_real_distribution<double>()(pauses_);
  const Time until = Clock::now() + std::chrono::duration_cast<Clock::duration>(share * longest);
  while (Clock::now() < until) turn(until);
}

std::vector<Result<rpc::Reply>> Dispatcher::ask_each(std::span<Question> questions,
                                                     const Patience& patience) {
  const Awaiting awaiting([this] { return cluster_.name_nodes(questions_.awaited()); });
  return questions_.ask_each(questions, patience, [this](Time until) { turn(until); });
}

void Dispatcher::turn(Time until) {
  const Time now = Clock::now();
  const std::size_t completed = batches_.completed();
  if (next_expiry() <= now) take_what_came(now);
  recovery_.expire_flights(now);
  if (recovery_.expire_batches(now)) sender_.prune_unrouted();
  check_first_waits(now);
  if (sender_.unrouted() > 0 && cluster_.is_locked_out()) sender_.fail_unrouted(now);
  while (retries_.next_due() <= now) sender_.redispatch(retries_.take_next());
  ask_for_topology(now);
  guarded_.release();
  sender_.send_due(now);

  // Somebody may be waiting for just what a deadline has ended.
  if (batches_.completed() != completed) until = now;
  const Time wake = std::min({until, next_expiry(), retries_.next_due(), sender_.next_due(), survey_.due_at(),
                              cluster_.topology().next_ask(flights_.doubt_at()), Awaiting::report(now)});
  Transport& transport = cluster_.transport();
  receive(wake, questions_.is_waiting() ? std::nullopt : flights_.only_peer());
  for (const Peer peer : transport.take_refusing()) on_refused_handshake(peer);
  for (const Peer peer : transport.take_unreachable()) on_unreachable(peer);
  if (survey_.is_open()) close_survey_if_due();
}

void Dispatcher::close_survey_if_due() {
  if (Clock::now() < survey_.due_at()) return;
  for (const auto& [seed, reply] : survey_.close()) identify(seed, on_topology(reply, seed));
}

Time Dispatcher::next_expiry() const {
  return std::min({flights_.next_expiry(), first_contact_.next_due(),
                   has_pending() ? batches_.most_urgent()->deadline : Time::max()});
}

void Dispatcher::check_first_waits(Time now) {
  if (first_contact_.next_due() > now) return;
  while (first_contact_.next_due() <= now) {
    Batch* const batch = batches_.find(first_contact_.take_next());
    if (batch == nullptr) continue;
    if (first_contact_.gives_up()) {
      recovery_.expire(*batch);
    } else {
      first_contact_.report(cluster_.topology_problem());
    }
  }
  sender_.prune_unrouted();
}

/// An answer that has arrived counts, however late its asker looks.
void Dispatcher::take_what_came(Time now) {
  for (int round = 0; round < kMostRounds && receive(now); ++round) {
  }
}

/// Whether a message has come. See Transport::receive().
bool Dispatcher::receive(Time until, std::optional<Peer> only) {
  bool has_come = false;
  const auto handler = [&](Peer peer, std::string_view bytes) {
    has_come = true;
    on_message(peer, Received(bytes));
  };
  cluster_.transport().receive(until, handler, only);
  for (int taken = 0; cluster_.local_node() != nullptr && taken < kLocalBurst; ++taken) {
    auto reply = cluster_.local_node()->receive();
    if (!reply) break;
    has_come = true;
    on_message(Transport::kLocalPeer, Received(*reply));
  }
  return has_come;
}

void Dispatcher::on_message(Peer peer, Received message) {
  // Whatever is not the answer of the asked node to something still open is none of our business: late
  // answers, and garbage.
  const auto id = message.request_id();
  if (!id) return;
  first_contact_.note_answer();
  cluster_.transport().note_answer(peer, *id);
  if (*id == Transport::kIdentifyRequest) return on_identity(peer, message.take());
  std::optional<Result<rpc::Reply>> reply;
  const auto flight = flights_.take_if(*id, [&](std::uint64_t, const Flight& open) {
    if (open.peer != peer) return false;
    reply.emplace(message.take(open.codes));
    return reply->has_value() || reply->error().code == Errc::wrong_version;
  });
  if (!flight) {
    // A node that always takes longer than the try time would otherwise never be heard.
    if (const auto earlier = recovery_.take_unanswered(peer, *id)) {
      auto late = message.take(earlier->codes);
      if (!late) return;
      recovery_.note_refusal(peer, *late);
      return replies_.on_late_reply(*earlier, *late);
    }
    auto other = message.take();
    // A request waits for a locked key for longer than its try time, so the refusal is late.
    if (other) recovery_.note_refusal(peer, *other);
    return questions_.on_reply(peer, *id, std::move(other));
  }
  if (!*reply) return replies_.on_error(*flight, reply->error());
  recovery_.note_refusal(peer, reply->value());
  const auto* topology = std::get_if<rpc::TopologyReply>(&reply->value().body);
  if (topology != nullptr && flight->type == rpc::Type::topology) {
    if (survey_.is_open()) return survey_.add(peer, *topology, Clock::now());
    return identify(peer, on_topology(*topology, peer));
  }
  replies_.on_reply(*flight, reply->value());
}

void Dispatcher::on_identity(Peer peer, const Result<rpc::Reply>& reply) {
  const auto* error = reply ? std::get_if<Error>(&reply->body) : nullptr;
  if (error != nullptr && error->code == Errc::unauthenticated)
    return cluster_.transport().log_in_again(peer);
  const auto* topology = reply ? std::get_if<rpc::TopologyReply>(&reply->body) : nullptr;
  identify(peer, topology != nullptr ? on_topology(*topology, peer) : Membership::unconfirmed);
}

/// The requests that have waited for the peer leave next.
void Dispatcher::identify(Peer peer, Membership membership) {
  if (cluster_.transport().has_unsent(peer)) recovery_.withdraw_abandoned(peer);
  cluster_.transport().identify(peer, membership);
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
  const Awaiting awaiting([this] { return name_awaited(nullptr); });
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
    on_topology({newer->version, encode_for_clients(*newer), {}, newer->site});
  if (now >= flights_.doubt_at()) {
    take_what_came(now);
    recovery_.give_up_lost(now);
  }
  const Peer peer = source.choose(now);
  // Without any topology there is nothing else to do than to go on asking.
  if (!source.routes() && !source.is_wanted() && sender_.unrouted() > 0) source.want();

  const std::set<Peer> seeds = source.routes() ? std::set<Peer>{} : survey_.begin();
  for (const Peer seed : seeds) send_topology_request(seed);
  if (seeds.empty()) send_topology_request(peer);
}

void Dispatcher::send_topology_request(Peer peer) {
  const rpc::Request request = rpc::topology_request(cluster_.next_request_id());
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
    first_contact_.note_topology();
    newest_->exchange(topology());
    recovery_.reroute();
    sender_.dispatch_unrouted();
  }
  return *membership;
}

}  // namespace dkv::client
