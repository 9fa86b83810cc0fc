#include "gateway/server/http/server/call_stream/call_streams.hpp"

#include <algorithm>

#include "actors/runtime/traffic_sampler.hpp"
#include "gateway/server/http/server/slow_requests.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv::http {

namespace {

/// A stream starts so many operations, and then lets others have their turn. That also bounds the values
/// that are read before their replies are counted.
constexpr std::size_t kStreamOperationsPerTurn = 128;
/// Each keeps up to 3 KiB.
constexpr std::size_t kMaxSpareCalls = 512;
/// The search for late calls visits all of them, so it runs at most this often.
constexpr std::chrono::milliseconds kCallDeadlineSlack{2};
/// A later deadline counts as none, because it could overflow the clock.
constexpr std::uint64_t kMaxDeadlineMs = std::uint64_t{1} << 42;

Clock::time_point deadline_of(const stream::Call& call, Clock::time_point opened_at) {
  if (call.deadline_ms == 0 || call.deadline_ms > kMaxDeadlineMs) return Clock::time_point::max();
  return opened_at + std::chrono::milliseconds(call.deadline_ms);
}

/// A stream's lone writes of one key count as one connection, whose order a shard keeps.
std::uint64_t order_of(const Exchange& exchange, const CallStream& stream) {
  if (exchange.batch || !exchange.has_writes()) return 0;
  return std::hash<std::string>()(exchange.key->owned->key) ^ std::hash<const CallStream*>()(&stream);
}

/// Whether its shards have answered.
bool is_served(const rpc::Reply& reply) {
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  return results != nullptr && std::ranges::none_of(*results, [](const OperationResult& result) {
           return result.code == Errc::unavailable || result.code == Errc::unknown_outcome;
         });
}

Error node_is_stopping() { return {Errc::unavailable, "the node is shutting down; retry on another node"}; }

Error too_many_calls() {
  return {Errc::overloaded, "too many calls are waiting for this shard; retry later"};
}

}  // namespace

CallStreams::CallStreams(ConnectionTable& connections, CallQueue& calls, Shared& shared, Backend& backend,
                         ShardNames& names, Slice& slice, const Options& options)
    : connections_(connections),
      calls_(calls),
      shared_(shared),
      backend_(backend),
      names_(names),
      slice_(slice),
      options_(options),
      lanes_(shared.waiting_bodies, names, shared.forwarding_bytes / options.loops),
      unfinished_(shared, options.loops) {}

// ---- connections ----

[[gnu::noinline]] void CallStreams::open(Held& held) {
  auto stream = std::make_unique<CallStream>(held, shared_, slice_, names_);
  held.stream = stream.get();
  streams_.emplace(held.stream, std::move(stream));
  ++shared_.call_streams;
  if (shared_.stopping) held.stream->close_after_replies(CloseCode::going_away);
  calls_.add(ShardNames::question());
  connections_.await_turn(held);
}

[[gnu::noinline]] void CallStreams::on_events(CallStream& stream, bool has_input, bool has_ended) {
  if (has_input) stream.expect_input(has_ended);
  if (has_ended) abandon_all(stream);
  connections_.make_due(*stream.held());
}

void CallStreams::catch_up(CallStream& stream) {
  read(stream);
  if (!stream.is_behind()) return;
  // Calls that have been forwarded may have written, and would get an unknown outcome.
  for (const auto& call : stream.calls()) {
    const Held* held = call->held;
    const bool has_left_loop =
        held != nullptr && call->exchange.forwarding.is_at_cluster() && !held->is_paused;
    if (call->exchange.has_writes() && !has_left_loop) abandon(*call);
  }
}

[[gnu::noinline]] void CallStreams::serve(CallStream& stream, bool timed_out) {
  touch(stream);
  if (timed_out) return stream.time_out();
  read(stream);
  if (!stream.has_calls() || stream.is_given_up()) return;
  if (stream.held()->is_idle) connections_.await(*stream.held(), Clock::time_point::max());
  start_calls(stream);
}

void CallStreams::read(CallStream& stream) {
  if (!stream.read()) return;
  if (stream.is_given_up()) return abandon_all(stream);
  if (stream.reader().cancel_count() == 0) return;
  for (const auto& call : stream.calls()) {
    if (stream.reader().cancels(call->id())) abandon(*call);
  }
}

void CallStreams::release(CallStream& stream) {
  stream.close_after_replies(CloseCode::going_away);
  stream.flush();
  detach(stream);
}

void CallStreams::detach(CallStream& stream) {
  abandon_all(stream);
  unfinished_.forget(stream);
  stream.detach();
  --shared_.call_streams;
  touch(stream);
}

void CallStreams::begin_stop() {
  for (const auto& [address, stream] : streams_) {
    stream->close_after_replies(CloseCode::going_away);
    touch(*stream);
  }
  release_waiting();
}

[[gnu::noinline]] void CallStreams::relieve_pressure() {
  Gate& gate = shared_.answers;
  if (!gate.is_contested()) return;
  CallStream* chosen = nullptr;
  std::pair<std::uint64_t, std::uint64_t> most{};  // what its sender holds, and what it does
  for (const auto& [address, stream] : streams_) {
    const Reservation& memory = stream->writer().memory();
    if (stream->held() == nullptr || !memory || !stream->writer().is_blocked()) continue;
    const std::pair rank{gate.budget()->held_by(memory.sender()), memory.amount()};
    if (rank.first <= gate.fair_amount() || rank.first == rank.second || rank <= most) continue;
    most = rank;
    chosen = stream.get();
  }
  if (chosen == nullptr || !gate.settle_contest()) return;
  gate.budget()->note_refusal();
  chosen->disconnect();
  abandon_all(*chosen);
  touch(*chosen);
}

// ---- calls ----

void CallStreams::start_calls(CallStream& stream) {
  if (names_.claim_refresh(slice_.now())) calls_.add(ShardNames::question());
  const Result<Caller> caller = stream.held()->connection->authenticate_again();
  if (!caller && caller.error().code == Errc::unauthenticated)
    stream.close_after_replies(CloseCode::not_allowed);
  CallReader& reader = stream.reader();
  for (std::size_t operations = 0; operations < kStreamOperationsPerTurn && stream.has_calls();) {
    const std::string_view bytes = reader.next_call();
    Result<void> started = stream::decode_call(bytes, given_);
    const std::uint64_t id = given_.request.request_id;
    if (id == 0) {
      reader.end(CloseCode::malformed_message);
      return abandon_all(stream);
    }
    if (reader.is_cancelled(id)) continue;
    if (started) started = caller ? start_call(stream, *caller, bytes.size()) : caller.error();
    if (!started) refuse(stream, id, started.error());
    operations += std::max<std::size_t>(given_.request.operations.size(), 1);
  }
}

Result<void> CallStreams::start_call(CallStream& stream, const Caller& caller, std::size_t bytes) {
  const rpc::Request& request = given_.request;
  const auto deadline = deadline_of(given_, stream.writer().opened_at());
  if (shared_.stopping) return node_is_stopping();
  if (slice_.now() >= deadline)
    return Error{Errc::repeat, "the call was not run, because its deadline had passed"};
  if (stream.is_behind() && rpc::has_writes(request))
    return Error{Errc::repeat, "the write was not run, because the node has stalled; send it again"};

  if (spare_calls_.empty()) spare_calls_.push_back(std::make_unique<StreamCall>());
  const AuthorizedBackend backend(backend_, shared_.access, caller, stream.address());
  if (auto prepared = spare_calls_.back()->prepare(given_, backend); !prepared) {
    if (prepared.error().code != Errc::forbidden || request.operations.size() == 1) return prepared;
    stream.writer().add(spare_calls_.back()->refusal_of(request, backend));
    return {};
  }
  StreamCall& call = stream.add_call(std::move(spare_calls_.back()));
  spare_calls_.pop_back();
  if (sampler_ != nullptr && sampler_->is_on())
    call.sample(std::make_shared<SampledRequest>(*sampler_, caller, stream.address(), request.operations));
  Exchange& exchange = call.exchange;
  exchange.sender = stream.held()->exchange().sender;
  exchange.caller = caller;
  exchange.body_bytes = bytes;
  exchange.order = order_of(exchange, stream);
  call.deadline = deadline;
  next_deadline_ = std::min(next_deadline_, deadline);
  // Cancelled calls for a dead shard stay open for a while, so the limit must not stop calls that can run.
  const bool may_wait = stream.calls().size() <= stream::kMaxOpenCalls;
  const Lanes::Entry entry = lanes_.enter(call, request, may_wait, slice_.now());
  if (entry == Lanes::Entry::runs) run(call);
  if (entry != Lanes::Entry::refused) return {};
  recycle(call);
  return too_many_calls();
}

void CallStreams::run(StreamCall& call) {
  Exchange& exchange = call.exchange;
  Held& held = connections_.add_call(call, exchange);
  call.held = &held;
  const Need need{&shared_.running, exchange.batch ? exchange.batch->transaction_bytes() : 0};
  if (need.bytes == 0 || need.gate->reserve(exchange.running, exchange.sender, need.bytes))
    return calls_.ask(held, slice_.now());
  held.awaits = Wait::For::room;
  calls_.hold(held, slice_.now() + options_.queue_timeout);
  held.ticket = std::make_shared<RoomQueue::Ticket>(
      RoomQueue::Request{need, exchange.sender, slice_.now(), options_.loop, held.call_id});
  shared_.room.add(held.ticket);
}

void CallStreams::take_turn(StreamCall& call, Reservation share) {
  if (call.exchange.is_abandoned()) return finish(call);
  call.exchange.running = std::move(share);
  call.held->awaits = Wait::For::reply;
  calls_.ask(*call.held, slice_.now());
}

[[gnu::noinline]] void CallStreams::finish(StreamCall& call) {
  CallStream& stream = *call.owner;
  Exchange& exchange = call.exchange;
  connections_.remove_call(*call.held);
  lanes_.leave(call, exchange.has_reply() && is_served(exchange.reply()), slice_.now());
  if (!exchange.has_reply()) {
    refuse(stream, call.id(), why_not_run(call));
    return recycle(call);
  }
  if (shared_.slow_log != nullptr) note_if_slow(*shared_.slow_log, exchange, stream.address());
  rpc::Reply& reply = call.make_reply();
  if (stream.held() != nullptr) {
    stream.send_if_full();
    if (!exchange.has_writes() && !stream.writer().reserve(value_bytes_of(reply)))
      reply.body = Error{Errc::overloaded, "too many replies are unread; read them, then retry"};
    stream.writer().add(reply);
  }
  touch(stream);
  recycle(call);
}

Error CallStreams::why_not_run(const StreamCall& call) const {
  if (shared_.stopping) return node_is_stopping();
  if (call.exchange.is_abandoned()) return {Errc::repeat, "the call was not run, because it was abandoned"};
  if (call.held == nullptr) return too_many_calls();
  shared_.running.budget()->note_refusal();
  return {Errc::overloaded, "too many " + std::string(shared_.running.crowd()) + "; retry later"};
}

void CallStreams::refuse(CallStream& stream, std::uint64_t id, Error error) {
  if (stream.held() != nullptr) stream.writer().add({id, std::move(error)});
  touch(stream);
}

void CallStreams::recycle(StreamCall& call) {
  auto spare = call.owner->remove_call(call);
  spare->clear();
  if (spare_calls_.size() < kMaxSpareCalls) spare_calls_.push_back(std::move(spare));
}

// ---- abandoned calls ----

void CallStreams::abandon(StreamCall& call) {
  call.deadline = Clock::time_point::max();
  if (call.exchange.is_abandoned() || !call.exchange.abandon() || call.held == nullptr) return;
  if (call.held->awaits == Wait::For::room) connections_.await(*call.held, slice_.now());
}

void CallStreams::abandon_all(const CallStream& stream) {
  for (const auto& call : stream.calls()) abandon(*call);
}

[[gnu::noinline]] void CallStreams::abandon_late_calls() {
  next_deadline_ = Clock::time_point::max();
  for (const auto& [address, stream] : streams_) {
    for (const auto& call : stream->calls()) {
      if (call->deadline <= slice_.now()) abandon(*call);
      next_deadline_ = std::min(next_deadline_, call->deadline);
    }
  }
  next_deadline_ = std::max(next_deadline_, slice_.now() + kCallDeadlineSlack);
}

// ---- the end of a turn ----

[[gnu::noinline]] void CallStreams::release_waiting() {
  for (const auto [call, runs] : lanes_.release(slice_.now(), shared_.stopping)) {
    if (runs) {
      run(*call);
    } else {
      refuse(*call->owner, call->id(), why_not_run(*call));
      recycle(*call);
    }
  }
}

void CallStreams::touch(CallStream& stream) {
  if (!std::exchange(stream.is_touched, true)) touched_.push_back(&stream);
}

[[gnu::noinline]] void CallStreams::flush_touched() {
  for (CallStream* stream : touched_) {
    if (stream->held() != nullptr) flush(*stream);
    stream->is_touched = false;
    if (stream->held() == nullptr && stream->calls().empty()) streams_.erase(stream);
  }
  touched_.clear();
}

void CallStreams::flush(CallStream& stream) {
  Held& held = *stream.held();
  const Wait wait = stream.flush();
  held.awaits = wait.what;
  if (wait.what == Wait::For::nothing) {
    detach(stream);
    connections_.remove(held);
    return;
  }
  if (wait.idle) {
    connections_.await_idle(held, slice_.now() + shared_.limits.idle_timeout);
  } else {
    connections_.await(held, wait.deadline);
    if (stream.has_work()) connections_.make_due(held);
  }
  if (stream.reader().unfinished_bytes() > kUncountedBytes) {
    count_unfinished(stream);
  } else if (!unfinished_.empty()) {
    unfinished_.forget(stream);
  }
}

// ---- unfinished messages ----

[[gnu::noinline]] void CallStreams::count_unfinished(CallStream& stream) {
  Held& held = *stream.held();
  const Clock::time_point deadline = unfinished_.count(stream, slice_.now());
  if (held.awaits == Wait::For::input && !stream.has_work()) {
    if (slice_.now() >= deadline) return end_unfinished(stream);
    connections_.await(held, std::min(held.deadline, deadline));
  }
  while (CallStream* oldest = unfinished_.next_to_drop()) {
    shared_.waiting_bodies.budget()->note_refusal();
    end_unfinished(*oldest);
  }
}

void CallStreams::end_unfinished(CallStream& stream) {
  unfinished_.forget(stream);
  stream.reader().drop(CloseCode::going_away);
  abandon_all(stream);
  connections_.make_due(*stream.held());
}

}  // namespace dkv::http
