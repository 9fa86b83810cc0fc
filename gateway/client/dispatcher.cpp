#include "gateway/client/dispatcher.hpp"

#include <algorithm>
#include <random>

#include "messages/limits.hpp"
#include "messages/retry.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::client {

namespace {

using namespace std::chrono_literals;

// How long an answer may take before that is worth asking.
constexpr std::chrono::milliseconds kLongestPatience = 200ms;
constexpr auto kFirstPause = 5ms;
constexpr auto kLongestPause = 100ms;
// How often ask_each() looks for lost connections.
constexpr auto kConnectionCheck = 100ms;
// A key that moves more often than this in one batch is going round in circles: pauses begin.
constexpr std::uint32_t kMovesAtOnce = 3;
// A node that never stops talking must not keep time from passing.
constexpr int kMostRounds = 64;
// Memory for results that is kept for the next batches; and how many of them in one.
constexpr std::size_t kMaxSpares = 4096;
constexpr std::size_t kMaxSpareResults = 64;

OperationResult unknown_outcome(const Batch& batch, const std::string& why) {
  return OperationResult::failed(
      Errc::unknown_outcome,
      why + ": the write may have been applied, or may still be; " +
          (batch.once ? "retry with the same idempotency key" : "read the key before retrying"));
}

/// Whether an atomic batch does: then what it reads has no outcome of its own.
bool writes_as_one(const Batch& batch) {
  return batch.atomic && std::any_of(batch.operations.begin(), batch.operations.end(), writes);
}

Repeatable repeatable(const Batch& batch, std::uint32_t place, bool as_one) {
  if (batch.once) return batch.unanswered[place] ? Repeatable::and_pending : Repeatable::yes;
  return as_one || writes(batch.operations[place]) ? Repeatable::no : Repeatable::yes;
}

/// Whether these are no results of an atomic batch, which is sent again as a whole or not at all. Then all
/// become what was in the way, where others are `aborted`.
bool is_refused(std::span<OperationResult> results, Repeatable repeatable) {
  const OperationResult* reason = nullptr;
  for (const OperationResult& result : results) {
    if (result.code == Errc::aborted) continue;
    if (judge(result.code, repeatable) == Verdict::is_result) return false;
    if (reason == nullptr) reason = &result;
  }
  if (reason == nullptr) return false;
  std::fill(results.begin(), results.end(), OperationResult(*reason));
  return true;
}

/// Makes the operations that will be sent independent of the caller's buffers.
void copy_into_storage(Batch& batch) {
  std::size_t bytes = 0;
  for (const std::uint32_t place : batch.order) {
    const Operation& operation = batch.operations[place];
    bytes += operation.key.size() + operation.value.size() + operation.content_type.size();
  }
  batch.storage.clear();
  batch.storage.reserve(bytes);
  const auto keep = [&](std::string_view& text) {
    const std::size_t start = batch.storage.size();
    batch.storage.append(text);
    text = std::string_view(batch.storage.data() + start, text.size());
  };
  for (const std::uint32_t place : batch.order) {
    Operation& operation = batch.operations[place];
    keep(operation.key);
    keep(operation.value);
    keep(operation.content_type);
  }
}

/// Of no other client: twice by chance in 2^63.
OnceId first_once() {
  std::random_device random;
  return {(std::uint64_t{random()} << 32 | random()) | 1, 1};
}

std::chrono::milliseconds try_time_of(std::chrono::milliseconds deadline) {
  return std::clamp<std::chrono::milliseconds>(deadline / 4, 20ms, 1s);
}

}  // namespace

Dispatcher::Dispatcher(ClientOptions options)
    : options_(std::move(options)),
      try_time_(try_time_of(options_.deadline)),
      patience_(std::min(kLongestPatience, try_time_ / 2)),
      // Spreads pauses and first choices of many clients; nothing depends on how random it is.
      random_(static_cast<std::uint64_t>(Clock::now().time_since_epoch().count()) ^
              reinterpret_cast<std::uintptr_t>(this)),
      transport_(static_cast<int>(options_.max_in_flight) + 1024,
                 CredentialsSource(options_.credentials, options_.allow_open)),
      topology_(options_.seeds, transport_, random_ % 997),
      last_problem_("no seed node is configured, or none has answered"),
      next_once_(options_.exactly_once ? first_once() : OnceId{}),
      rotation_(random_ % 997) {}

Ticket Dispatcher::submit(std::span<const Operation> operations, CallOptions how, bool atomic) {
  return start(operations, std::move(how), atomic, Storage::copied);
}

std::vector<OperationResult> Dispatcher::execute(std::span<const Operation> operations, CallOptions how,
                                                 bool atomic) {
  auto completion = wait(start(operations, std::move(how), atomic, Storage::borrowed));
  DKV_ASSERT(completion.has_value());
  return std::move(completion->results);
}

Ticket Dispatcher::start(std::span<const Operation> operations, CallOptions how, bool atomic,
                         Storage storage) {
  while (flights_.size() + overdue_.size() + unrouted_.size() >= options_.max_in_flight ||
         batches_.is_full()) {
    turn(Clock::now() + 1h);
  }
  Batch& batch = new_batch(operations.size());
  const Ticket ticket = batch.ticket;
  batch.read = how.read;
  batch.ack = how.ack.value_or(options_.ack);
  batch.atomic = atomic;
  batch.value_room = atomic ? SIZE_MAX : how.most_value_bytes;
  batch.operations.assign(operations.begin(), operations.end());
  batch.session = std::move(how.session);
  name(batch, how.once);
  if (batch.once && batch.once.number > UINT64_MAX - operations.size()) {
    for (std::uint32_t place = 0; place < operations.size(); ++place)
      finish(
          batch, place,
          OperationResult::failed(Errc::bad_request, "the idempotency number is too large for this batch"));
  } else if (atomic) {
    auto refused = refuse_batch(operations, kMaxValueBytes, static_cast<bool>(batch.once));
    for (std::uint32_t place = 0; place < refused.size(); ++place)
      finish(batch, place, std::move(refused[place]));
  }
  for (std::uint32_t place = 0; place < operations.size(); ++place) {
    if (batch.finished[place]) continue;
    Operation& operation = batch.operations[place];
    if (!kind_of(operation.code).takes_value) operation.value = {};
    if (auto legal = check(operation, kMaxValueBytes); !legal) {
      finish(batch, place, OperationResult::failed(legal.error().code, legal.error().message));
      continue;
    }
    batch.order.push_back(place);
  }
  if (storage == Storage::copied) copy_into_storage(batch);
  if (batch.order.empty()) {
    complete_if_done(batch);
  } else {
    dispatch(batch, {ticket, 0, static_cast<std::uint32_t>(batch.order.size()), {}});
  }
  return ticket;
}

/// Its writes may be sent again, if they have a name.
void Dispatcher::name(Batch& batch, OnceId once) {
  batch.once = once ? once : OnceId{};
  const bool has_writes = std::any_of(batch.operations.begin(), batch.operations.end(), writes);
  const bool has_gets = !std::all_of(batch.operations.begin(), batch.operations.end(), writes);
  if (!once && next_once_ && has_writes && !(batch.atomic && has_gets)) {
    batch.once = next_once_;
    next_once_.number += batch.operations.size();
  }
  batch.unanswered.assign(batch.once ? batch.operations.size() : 0, false);
  for (std::size_t i = 0; i < batch.operations.size(); ++i)
    batch.operations[i].number = batch.once && !batch.atomic ? batch.once.number + i : 0;
}

/// An empty batch with room for so much.
Batch& Dispatcher::new_batch(std::size_t operations) {
  Batch& batch = batches_.begin();
  if (!spare_results_.empty()) {
    batch.results = std::move(spare_results_.back());
    spare_results_.pop_back();
  }
  batch.results.resize(operations);
  batch.finished.assign(operations, false);
  batch.unfinished = operations;
  batch.deadline = Clock::now() + options_.deadline;
  batch.order.clear();
  batch.order.reserve(operations);
  batch.setbacks = batch.moves = 0;
  batch.login_grace = {};
  batch.flights.clear();
  batch.replies = 0;
  batch.next_number = next_once_.number;
  return batch;
}

// ---- asking ----

/// Since when an operation has waited for too long not to ask whether its shard's primary is another one.
Time Dispatcher::doubt_at() const {
  const auto oldest = std::find_if(flights_.begin(), flights_.end(),
                                   [](const auto& flight) { return flight.second.kind == Kind::operations; });
  const bool waits = std::any_of(overdue_.begin(), overdue_.end(),
                                 [](const auto& flight) { return flight.second.kind == Kind::operations; });
  if (waits) return {};
  return oldest == flights_.end() ? Time::max() : oldest->second.expires - try_time_ + patience_;
}

void Dispatcher::ask_for_topology(Time now) {
  if (now < topology_.next_ask(doubt_at())) return;
  if (now >= doubt_at()) give_up_lost(now);
  const Peer peer = topology_.choose(now);
  // Without any topology there is nothing else to do than to go on asking.
  if (!topology_.routes() && !topology_.is_wanted() && !unrouted_.empty()) topology_.want();

  rpc::Request request;
  request.type = rpc::Type::topology;
  request.request_id = ++last_request_;
  Flight flight{Kind::topology, peer, now + try_time_, false, false, {}, {}, 0};
  if (fly(peer, request)) {
    flights_.emplace_hint(flights_.end(), request.request_id, std::move(flight));
  }
}

std::vector<Result<rpc::Reply>> Dispatcher::ask_each(std::vector<Question> questions, Time deadline) {
  answers_.assign(questions.size(), std::nullopt);
  for (std::size_t place = 0; place < questions.size(); ++place) pose(questions[place], place, deadline);
  LoginGrace grace;
  const auto is_open = [](const auto& answer) { return !answer; };
  while (std::any_of(answers_.begin(), answers_.end(), is_open)) {
    await_answers(questions, deadline);
    const Time now = Clock::now();
    for (std::size_t place = 0; place < questions.size() && now < deadline; ++place) {
      const auto& answer = answers_[place];
      const bool is_refused = answer && !*answer && answer->error().code == Errc::unauthenticated;
      if (is_refused && questions[place].request.type != rpc::Type::scan && !grace.is_over(now))
        pose(questions[place], place, deadline);
    }
  }
  std::vector<Result<rpc::Reply>> answers;
  for (auto& answer : answers_) answers.push_back(std::move(*answer));
  answers_.clear();
  return answers;
}

void Dispatcher::pose(Question& question, std::size_t place, Time deadline) {
  const auto peer = transport_.peer(question.endpoint);
  question.request.request_id = ++last_request_;
  const Kind kind = question.request.type == rpc::Type::scan ? Kind::scan : Kind::direct;
  if (peer && fly(*peer, question.request)) {
    answers_[place].reset();
    overdue_.emplace(last_request_, Flight{kind, *peer, deadline, false, false, {}, {}, place});
  } else {
    answers_[place] = Error{Errc::unavailable, peer ? last_problem_ : peer.error().message};
  }
}

/// Waits for a short time, and then gives up the questions that cannot be answered any more.
void Dispatcher::await_answers(const std::vector<Question>& questions, Time deadline) {
  const auto is_open = [](const auto& answer) { return !answer; };
  const Time check_at = std::min(deadline, Clock::now() + kConnectionCheck);
  while (std::any_of(answers_.begin(), answers_.end(), is_open) && Clock::now() < check_at) turn(check_at);
  for (const Question& question : questions) {
    const auto flight = overdue_.find(question.request.request_id);
    if (flight == overdue_.end()) continue;
    const Peer peer = flight->second.peer;
    const bool is_lost = transport_.was_lost(peer, flight->first) ||
                         (!transport_.has_unsent(peer) && !transport_.is_connected(peer));
    if (is_lost || check_at == deadline) give_up_question(flight, question.request.type);
  }
}

void Dispatcher::give_up_question(Flights::iterator flight, rpc::Type type) {
  const Peer peer = flight->second.peer;
  const bool unsent = transport_.withdraw(peer, flight->first);
  const Errc if_sent = type == rpc::Type::control ? Errc::unknown_outcome : Errc::unavailable;
  answers_[flight->second.answer] =
      unsent ? obstacle(peer) : Error{if_sent, "no answer from " + transport_.endpoint(peer)};
  overdue_.erase(flight);
}

/// The node's shards may have new primaries, and another replica may serve its reads.
void Dispatcher::avoid(Peer unreachable) {
  topology_.want();
  last_problem_ = transport_.obstacle(unreachable);
  for (auto at = overdue_.begin(); at != overdue_.end();) {
    const auto flight = at++;
    if (flight->second.peer == unreachable && flight->second.kind == Kind::scan)
      give_up_question(flight, rpc::Type::scan);
  }
  for (auto at = flights_.begin(); at != flights_.end();) {
    const auto flight = at++;
    if (flight->second.peer != unreachable || flight->second.shares.empty() || flight->second.writes)
      continue;
    const Batch* batch = batches_.find(flight->second.shares.front().ticket);
    if (batch == nullptr || batch->read != ReadMode::replica) continue;
    transport_.withdraw(unreachable, flight->first);
    retry_all(flights_.extract(flight).mapped(), last_problem_, true);
  }
}

// ---- receiving ----

void Dispatcher::turn(Time until) {
  const Time now = Clock::now();
  const std::size_t completed = completed_.size();
  if (something_expires(now)) take_what_came(now);
  expire_flights(now);
  expire_batches(now);
  if (!unrouted_.empty() && is_locked_out()) fail_unrouted(now);
  retry_due(now);
  ask_for_topology(now);
  send_due(now);
  // Somebody may be waiting for just what a deadline has ended.
  const bool news = completed_.size() != completed;
  std::optional<Peer> only;
  if (flights_.size() == 1 && overdue_.empty()) only = flights_.begin()->second.peer;
  transport_.receive(
      news ? now : next_wake(until), [this](Peer peer, std::string_view bytes) { on_message(peer, bytes); },
      only);
  for (const Peer peer : transport_.take_refusing()) on_refused_handshake(peer);
  for (const Peer peer : transport_.take_unreachable()) avoid(peer);
}

bool Dispatcher::something_expires(Time now) const {
  return (!flights_.empty() && flights_.begin()->second.expires <= now) ||
         (!batches_.empty() && batches_.oldest()->deadline <= now);
}

/// An answer that has arrived counts, however late its asker looks.
void Dispatcher::take_what_came(Time now) {
  bool more = true;
  for (int round = 0; more && round < kMostRounds; ++round) {
    more = false;
    transport_.receive(now, [&](Peer peer, std::string_view bytes) {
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
  Flights* holder = &flights_;
  auto found = flights_.find(*id);
  if (found == flights_.end()) {
    holder = &overdue_;
    found = overdue_.find(*id);
    if (found == overdue_.end()) return;
  }
  if (found->second.peer != peer) return;
  auto reply = rpc::decode_reply(bytes, found->second.codes);
  if (!reply && reply.error().code != Errc::wrong_version) return;
  const Flight flight = std::move(holder->extract(found).mapped());
  if (!reply) return on_refusal(flight, reply.error());
  if (flight.once) {
    for (const Share& share : flight.shares) {
      if (Batch* batch = batches_.find(share.ticket)) ++batch->replies;
    }
  }
  on_reply(flight, std::move(*reply));
}

void Dispatcher::on_identity(Peer peer, std::string_view bytes) {
  const auto reply = rpc::decode_reply(bytes, {});
  const auto* error = reply ? std::get_if<Error>(&reply->body) : nullptr;
  if (error != nullptr && error->code == Errc::unauthenticated) return transport_.log_in_again(peer);
  const auto* topology = reply ? std::get_if<rpc::TopologyReply>(&reply->body) : nullptr;
  transport_.identify(peer, topology != nullptr ? on_topology(*topology, peer) : Membership::unconfirmed);
}

void Dispatcher::on_reply(const Flight& flight, rpc::Reply reply) {
  const auto* error = std::get_if<Error>(&reply.body);
  if (flight.kind == Kind::release) {
    if (error != nullptr && error->code == Errc::bad_request) releaser_.pause();
    return;
  }
  if (error != nullptr) return on_refusal(flight, *error);
  if (flight.is_question()) {
    answers_[flight.answer] = std::move(reply);
    return;
  }
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (const Share& share : flight.shares) {
      const Batch* batch = batches_.find(share.ticket);
      if (batch != nullptr && batch->session && reply.session) batch->session->take(*reply.session);
    }
    join_types(*results, flight.typed);
    if (flight.kind == Kind::operations) return on_results(flight, *results);
  } else if (const auto* topology = std::get_if<rpc::TopologyReply>(&reply.body)) {
    if (flight.kind == Kind::topology)
      return transport_.identify(flight.peer, on_topology(*topology, flight.peer));
  }
  on_refusal(flight, {Errc::internal, transport_.endpoint(flight.peer) + " sent an unexpected reply"});
}

void Dispatcher::on_refusal(const Flight& flight, const Error& error) {
  if (error.code == Errc::unauthenticated) {
    transport_.log_in_again(flight.peer);
    return on_refused_login(flight);
  }
  last_problem_ = transport_.endpoint(flight.peer) + ": " + error.message;
  if (flight.is_question()) answers_[flight.answer] = error;
  if (flight.kind != Kind::operations) return;
  std::vector<OperationResult> results(flight.codes.size() - flight.typed.size(),
                                       OperationResult::failed(error.code, last_problem_));
  on_results(flight, results);
}

void Dispatcher::on_results(const Flight& flight, std::span<OperationResult> results) {
  // A frame's values may be too many for one reply: then some gets are answered and the others refused,
  // though each alone would be answered.
  const bool overflow = std::any_of(results.begin(), results.end(),
                                    [](const OperationResult& result) { return !result.value.empty(); });
  for (const Share& share : flight.shares) {
    on_share(flight.peer, share, results.first(share.count), overflow);
    results = results.subspan(share.count);
  }
}

void Dispatcher::on_share(Peer teller, const Share& share, std::span<OperationResult> results,
                          bool overflow) {
  Batch* const found = batches_.find(share.ticket);
  if (found == nullptr) return;
  Batch& batch = *found;
  std::vector<std::uint32_t> later;
  std::map<Target, std::vector<std::uint32_t>> elsewhere;
  std::vector<std::uint32_t> crowded_out;
  bool refused = false;
  const bool as_one = writes_as_one(batch);
  if (batch.atomic && !is_refused(results, repeatable(batch, batch.order[share.first], as_one))) {
    for (std::uint32_t i = 0; i < share.count; ++i)
      finish(batch, batch.order[share.first + i], std::move(results[i]));
    return complete_if_done(batch);
  }
  for (std::uint32_t i = 0; i < share.count; ++i) {
    const std::uint32_t place = batch.order[share.first + i];
    OperationResult& result = results[i];
    const bool is_crowded_out =
        overflow && result.code == Errc::too_large && !writes(batch.operations[place]);
    if (is_crowded_out && batch.value_room > 0) {
      batch.results[place] = std::move(result);
      crowded_out.push_back(place);
      continue;
    }
    const Verdict verdict = judge(result.code, repeatable(batch, place, as_one));
    if (verdict == Verdict::is_unknown) result = unknown_outcome(batch, result.message);
    if (verdict != Verdict::send_again) {
      finish(batch, place, std::move(result));
      continue;
    }
    const bool is_open = result.code == Errc::unknown_outcome;
    if (is_open && batch.once && writes(batch.operations[place])) batch.unanswered[place] = true;
    std::optional<Target> target;
    if (result.code == Errc::moved) target = follow(*result.moved, teller);
    if (result.code == Errc::unavailable || is_open) refused = true;
    batch.results[place] = std::move(result);
    (target ? elsewhere[*target] : later).push_back(place);
  }
  if (refused) topology_.want();
  for (const auto& [target, places] : elsewhere) {
    Share moved = share_of(share.ticket, batch, places);
    moved.target = target;
    retry_later(batch, moved, ++batch.moves <= kMovesAtOnce);
  }
  if (!later.empty()) retry_later(batch, share_of(share.ticket, batch, later), false);
  // Each round answers at least one.
  if (!crowded_out.empty()) retry_later(batch, share_of(share.ticket, batch, crowded_out), true);
  complete_if_done(batch);
}

/// Where to send what moved, or nothing when our own topology knows better.
std::optional<Dispatcher::Target> Dispatcher::follow(const Moved& moved, Peer teller) {
  if (moved.topology_version < topology_.version()) return std::nullopt;
  if (moved.topology_version > topology_.version()) topology_.want_of(teller);
  const NodeInfo* node =
      options_.is_among_nodes ? topology_.routes()->topology()->find_node(moved.node_name) : nullptr;
  if (options_.is_among_nodes && node == nullptr) return std::nullopt;
  const auto peer = transport_.peer(node != nullptr ? node->rpc : moved.rpc_endpoint);
  if (!peer) return std::nullopt;
  return Target{*peer, moved.shard};
}

Membership Dispatcher::on_topology(const rpc::TopologyReply& reply, std::optional<Peer> sender) {
  const TopologyPtr before = topology();
  const auto membership = topology_.take(reply, sender, options_.is_among_nodes);
  if (!membership) {
    last_problem_ = membership.error().message;
    return Membership::unconfirmed;
  }
  if (topology() != before) {
    reroute();
    for (const Share& share : std::exchange(unrouted_, {})) dispatch(share);
  }
  return *membership;
}

/// What still waits for a connection may have a better place to go by now; so may reads, which may be sent
/// twice.
void Dispatcher::reroute() {
  for (auto at = flights_.begin(); at != flights_.end();) {
    const auto flight = at++;
    if (flight->second.kind != Kind::operations) continue;
    const bool unsent = transport_.withdraw(flight->second.peer, flight->first);
    const bool is_sent_once = flight->second.writes && !flight->second.once;
    if (!unsent && (is_sent_once || is_well_placed(flight->second))) continue;
    const Flight lost = std::move(flights_.extract(flight).mapped());
    retry_unanswered(lost, unsent);
  }
}

/// Whether a frame of reads is with a node that they would be sent to now.
bool Dispatcher::is_well_placed(const Flight& flight) {
  for (const Share& share : flight.shares) {
    const Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    const Route& route =
        topology_.routes()->route_of(batch->operations[places_of(*batch, share).front()].key);
    if (batch->read != ReadMode::replica) return route.primary == flight.peer;
    return std::find(route.members.begin(), route.members.end(), flight.peer) != route.members.end();
  }
  return true;
}

// ---- time ----

void Dispatcher::expire_flights(Time now) {
  while (!flights_.empty() && flights_.begin()->second.expires <= now) {
    auto node = flights_.extract(flights_.begin());
    Flight& flight = node.mapped();
    const bool unsent = transport_.withdraw(flight.peer, node.key());
    const std::string& endpoint = transport_.endpoint(flight.peer);
    last_problem_ = unsent ? transport_.obstacle(flight.peer) : "no answer from " + endpoint;
    if (flight.kind != Kind::operations) continue;
    topology_.want();
    if (!unsent && ((flight.writes && !flight.once) || transport_.is_moving(flight.peer))) {
      overdue_.insert(std::move(node));
    } else {
      retry_unanswered(flight, unsent);
    }
  }
}

/// Of what has waited for long: that whose connection is gone; and what may be sent again, past its try, when
/// nothing large is on its way any more that could be it or its answer.
void Dispatcher::give_up_lost(Time now) {
  take_what_came(now);
  give_up_lost(flights_, now);
  give_up_lost(overdue_, now);
}

void Dispatcher::give_up_lost(Flights& flights, Time now) {
  for (auto at = flights.begin(); at != flights.end();) {
    const auto here = at++;
    const Peer peer = here->second.peer;
    const bool is_recent = here->second.expires - try_time_ + patience_ > now;
    if (here->second.kind != Kind::operations || is_recent) continue;
    const bool is_repeatable = !here->second.writes || here->second.once;
    const bool is_silent = !transport_.is_moving(peer) && is_repeatable && here->second.expires <= now;
    if (transport_.is_connected(peer) && !transport_.was_lost(peer, here->first) && !is_silent) continue;
    const bool unsent = transport_.withdraw(peer, here->first);
    const Flight lost = std::move(flights.extract(here).mapped());
    last_problem_ =
        unsent ? transport_.obstacle(peer) : "lost the connection to " + transport_.endpoint(peer);
    if (unsent || !lost.writes || lost.once) {
      retry_unanswered(lost, unsent);
      continue;
    }
    for (const Share& share : lost.shares) {
      Batch* batch = batches_.find(share.ticket);
      if (batch == nullptr) continue;
      finish_unanswered(*batch, share, {Errc::unavailable, last_problem_}, false);
      complete_if_done(*batch);
    }
  }
}

void Dispatcher::expire_batches(Time now) {
  const std::size_t before = batches_.size();
  while (!batches_.empty() && batches_.oldest()->deadline <= now) {
    Batch& oldest = *batches_.oldest();
    fail_unfinished(oldest.ticket, oldest);
    complete_if_done(oldest);
  }
  if (batches_.size() == before) return;
  std::erase_if(unrouted_, [this](const Share& share) { return batches_.find(share.ticket) == nullptr; });
}

void Dispatcher::retry_due(Time now) {
  while (!retries_.empty() && retries_.begin()->first <= now) {
    dispatch(retries_.extract(retries_.begin()).mapped());
  }
}

Time Dispatcher::next_wake(Time until) const {
  Time wake = until;
  if (!flights_.empty()) wake = std::min(wake, flights_.begin()->second.expires);
  if (!batches_.empty()) wake = std::min(wake, batches_.oldest()->deadline);
  if (!retries_.empty()) wake = std::min(wake, retries_.begin()->first);
  wake = std::min(wake, topology_.next_ask(doubt_at()));
  return std::min(wake, gathering_due());
}

// ---- ends ----

void Dispatcher::finish(Batch& batch, std::uint32_t place, OperationResult&& result) {
  if (batch.finished[place]) return;
  batch.finished[place] = true;
  const bool is_write = writes(batch.operations[place]);
  if (!is_write) {
    if (result.value.size() > batch.value_room) {
      result = too_large_for_one_reply();
      batch.value_room = 0;  // no other round brings more
    }
    batch.value_room -= result.value.size();
  }
  OperationResult& kept = batch.results[place];
  if (is_write && result.code == Errc::ok && kept.code == Errc::ok && result.value.empty()) {
    // Most writes, whose texts are empty and stay so.
    kept.created = result.created;
    kept.version = result.version;
  } else {
    kept = std::move(result);
  }
  --batch.unfinished;
}

void Dispatcher::fail_unfinished(Ticket ticket, Batch& batch) {
  abandon(flights_, ticket, batch);
  abandon(overdue_, ticket, batch);
  for (std::uint32_t place = 0; place < batch.results.size(); ++place) {
    if (batch.finished[place]) continue;
    // Its last try failed without having done anything, or it had none for want of a topology.
    OperationResult& last = batch.results[place];
    const bool keeps_code = last.code == Errc::overloaded || last.code == Errc::unauthenticated;
    Error why{keeps_code ? last.code : Errc::unavailable, std::move(last.message)};
    if (last.code == Errc::moved) {
      why.message = "too many redirects for the key, the last to node " + last.moved->node_name;
    } else if (last.code == Errc::ok) {
      why.message = "timed out before the request was sent";
      if (!topology_.routes()) why = topology_problem();
    }
    if (batch.once && batch.unanswered[place]) {
      finish(batch, place, unknown_outcome(batch, why.message));
      continue;
    }
    finish(batch, place, OperationResult::failed(why.code, std::move(why.message)));
  }
}

/// Ends a batch, whose time is up, in every flight that it shares.
void Dispatcher::abandon(Flights& flights, Ticket ticket, Batch& batch) {
  for (const std::uint64_t id : batch.flights) {
    const auto here = flights.find(id);
    if (here == flights.end()) continue;
    auto& shares = here->second.shares;
    const bool unsent = transport_.withdraw(here->second.peer, id);
    const std::string& endpoint = transport_.endpoint(here->second.peer);
    const Error why = unsent ? obstacle(here->second.peer)
                             : Error{Errc::unavailable, "no answer from " + endpoint + " in time"};
    for (const Share& share : shares) {
      if (share.ticket == ticket) finish_unanswered(batch, share, why, unsent);
    }
    // What others have in it is still waited for, unless it was withdrawn from under them.
    const bool shared = std::any_of(shares.begin(), shares.end(), [&](const Share& share) {
      return share.ticket != ticket && batches_.find(share.ticket) != nullptr;
    });
    if (shared && !unsent) continue;
    const Flight flight = std::move(flights.extract(here).mapped());
    if (shared) retry_all(flight, why.message, true);
  }
}

void Dispatcher::finish_unanswered(Batch& batch, const Share& share, const Error& why, bool unsent) {
  // Who is told of a part that nothing was done may do all of it again.
  const bool unknown_as_one = writes_as_one(batch);
  for (const std::uint32_t place : places_of(batch, share)) {
    const bool was_sent = !unsent || (batch.once && batch.unanswered[place]);
    const bool unknown = was_sent && (unknown_as_one || writes(batch.operations[place]));
    finish(batch, place,
           unknown ? unknown_outcome(batch, why.message) : OperationResult::failed(why.code, why.message));
  }
}

/// Sent without an answer, unless it was not sent at all; and it may be sent again.
void Dispatcher::retry_unanswered(const Flight& flight, bool unsent) {
  for (const Share& share : flight.shares) {
    Batch* batch = batches_.find(share.ticket);
    if (unsent || batch == nullptr || !batch->once) continue;
    for (const std::uint32_t place : places_of(*batch, share)) {
      if (writes(batch->operations[place])) batch->unanswered[place] = true;
    }
  }
  retry_all(flight, last_problem_, true);
}

/// Nothing of this flight was done, or only reads were, or it is done once.
void Dispatcher::retry_all(const Flight& flight, const std::string& problem, bool at_once) {
  for (const Share& share : flight.shares) {
    Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    std::vector<std::uint32_t> open;
    for (const std::uint32_t place : places_of(*batch, share)) {
      if (batch->finished[place]) continue;
      batch->results[place] = OperationResult::failed(Errc::unavailable, problem);
      open.push_back(place);
    }
    if (!open.empty()) retry_later(*batch, share_of(share.ticket, *batch, open), at_once);
  }
}

void Dispatcher::complete_if_done(Batch& batch) {
  if (batch.unfinished > 0) return;
  if (is_automatic(batch.once)) releaser_.on_end(batch);
  completed_.push_back({batch.ticket, std::move(batch.results)});
  batches_.end(batch);
}

void Dispatcher::retry_later(Batch& batch, const Share& share, bool at_once) {
  const Time when = Clock::now() + (at_once ? 0ms : pause(batch.setbacks++));
  retries_.emplace(when, share);
}

/// The places of the share's operations. Until the next share_of() of the same batch.
std::span<const std::uint32_t> Dispatcher::places_of(const Batch& batch, const Share& share) {
  return std::span(batch.order).subspan(share.first, share.count);
}

Dispatcher::Share Dispatcher::share_of(Ticket ticket, Batch& batch, std::span<const std::uint32_t> places) {
  const auto first = static_cast<std::uint32_t>(batch.order.size());
  batch.order.insert(batch.order.end(), places.begin(), places.end());
  return {ticket, first, static_cast<std::uint32_t>(places.size()), {}};
}

/// Doubles with each setback, and spreads, so that the clients of a recovering shard do not come in step.
std::chrono::milliseconds Dispatcher::pause(std::uint32_t setbacks) {
  const auto longest =
      std::min<std::chrono::milliseconds>(kFirstPause * (1 << std::min(setbacks, 10U)), kLongestPause);
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  const auto half = longest.count() / 2;
  return std::chrono::milliseconds(half + 1 +
                                   static_cast<std::int64_t>(random_ % static_cast<std::uint64_t>(half + 1)));
}

bool Dispatcher::take_any(Completion& completion) {
  if (completed_.empty()) return false;
  std::swap(completion, completed_.front());
  auto& old = completed_.front().results;
  if (old.capacity() > 0 && old.capacity() <= kMaxSpareResults && spare_results_.size() < kMaxSpares) {
    old.clear();
    spare_results_.push_back(std::move(old));
  }
  completed_.pop_front();
  return true;
}

std::optional<Completion> Dispatcher::wait(Ticket ticket) {
  flush();
  while (batches_.contains(ticket)) turn(Time::max());
  const auto found = std::find_if(completed_.begin(), completed_.end(),
                                  [&](const auto& one) { return one.ticket == ticket; });
  if (found == completed_.end()) return std::nullopt;
  Completion completion = std::move(*found);
  completed_.erase(found);
  return completion;
}

}  // namespace dkv::client
