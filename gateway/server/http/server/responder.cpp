#include "gateway/server/http/server/responder.hpp"

#include "actors/flow/price.hpp"
#include "gateway/server/http/protocol/websocket.hpp"
#include "gateway/server/http/server/httplib_server.hpp"

namespace dkv::http {

namespace {
constexpr std::string_view kClose = "close";
/// The event loop parses a batch up to this size, in about 0.1 ms.
constexpr std::size_t kMaxInlineBatchBytes = std::size_t{32} << 10;

Answer failed_inside() {
  return error_answer(500, "internal", "internal server error; the outcome of the request is unknown");
}
}  // namespace

bool Responder::admit(Request& request, Peer& peer, bool awaits_body, std::string_view connection,
                      std::string& output) {
  const auto refusal = peer.admit(api_, request, awaits_body);
  if (refusal) append_answer(*refusal, request.method == "HEAD", connection, date_.now(), output);
  return !refusal;
}

namespace {
/// The bytes of Shared::running for a request with a large body, or with `room` for its answer.
[[gnu::noinline]] std::size_t cost_to_run(const Route& route, std::size_t body_bytes,
                                          const Reservation& room) {
  // Smaller values delay others too little to make them wait behind writes.
  constexpr std::size_t kLeastCountedReadBytes = std::size_t{1} << 20;
  constexpr std::size_t kShortestOperationBytes = 24;
  const bool is_batch = route.kind == Route::Kind::batch;
  if (body_bytes <= kSmallBytes)
    return !is_batch && room.amount() > kLeastCountedReadBytes ? room.amount() : 0;
  // A batch takes its turn before it is parsed.
  const std::size_t operations =
      is_batch ? std::min(body_bytes / kShortestOperationBytes, kMaxOperations) : 1;
  return price_of(operations, body_bytes).waiting;
}
}  // namespace

Responder::Outcome Responder::respond(Request& request, Exchange& exchange, std::string_view connection,
                                      std::string& output) {
  const auto target = parse_target(request.target);
  const Route* route = target ? route_of(request, target->path) : nullptr;
  if (route == nullptr)
    return may_wait() ? run_httplib(request, exchange, connection, output)
                      : Outcome{.needed_thread = ThreadKind::worker};
  if (is_prefix_wait(request, *target)) return begin_batch(request, *target, exchange, connection, output);
  if (route->kind == Route::Kind::scan && !shared_.scans.reserve(exchange.room, exchange.sender, 1))
    return {.need = {&shared_.scans, 1}};
  if (request.body.size() > kSmallBytes || exchange.room) {
    if (const Need need = take_turn(exchange, cost_to_run(*route, request.body.size(), exchange.room)))
      return {.need = need};
  }
  if (route->thread > thread_) return {.needed_thread = route->thread};
  if (route->kind == Route::Kind::key || route->kind == Route::Kind::file)
    return begin_key(request, *target, exchange, connection, output);
  if (route->kind == Route::Kind::batch) return begin_batch(request, *target, exchange, connection, output);
  if (route->kind == Route::Kind::job) return begin_job(request, *target, exchange, connection, output);
  if (!exchange.repeats_until) exchange.progress.reset();
  if (exchange.may_be_cancelled && (!request.is_read() || exchange.progress)) {
    exchange.repeats_until.reset();
    if (exchange.progress) {
      const Error why{Errc::unavailable,
                      "the request has stopped, because the client has closed its connection"};
      append_answer(answer_to(why), false, connection, date_.now(), output);
    } else {
      refuse_cancelled(connection, output);
    }
    return {};
  }
  request.sender = exchange.sender;
  request.progress = &exchange.progress;
  if (route->kind == Route::Kind::stream) return open_stream(*route, request, connection, output);
  if (route->kind == Route::Kind::upgrade) return upgrade(*route, request, connection, output);
  return run_httplib(request, exchange, connection, output);
}

/// Gives the request its share of Shared::running, or says what it must wait for.
Need Responder::take_turn(Exchange& exchange, std::size_t cost) {
  if (exchange.running || cost == 0 || shared_.running.reserve(exchange.running, exchange.sender, cost))
    return {};
  return {&shared_.running, cost};
}

[[gnu::always_inline]] inline Responder::Outcome Responder::begin_key(const Request& request,
                                                                      const Target& target,
                                                                      Exchange& exchange,
                                                                      std::string_view connection,
                                                                      std::string& output) {
  std::unique_ptr<Answer> refusal;
  try {
    KeyApi::Begun begun = api_.begin(request, target, may_wait(), std::move(exchange.key));
    exchange.key = std::move(begun.question);
    refusal = std::move(begun.answer);
  } catch (const std::exception&) {
    refusal = std::make_unique<Answer>(failed_inside());
  }
  if (exchange.key) {
    if (exchange.room) exchange.read_with_room();
    return {.needs_reply = true};
  }
  if (!refusal) return {.needed_thread = ThreadKind::worker};
  append_answer(*refusal, request.method == "HEAD", connection, date_.now(), output);
  return {};
}

[[gnu::noinline]] Responder::Outcome Responder::begin_job(const Request& request, const Target& target,
                                                          Exchange& exchange, std::string_view connection,
                                                          std::string& output) {
  KeyApi::Begun begun;
  try {
    begun = api_.begin_job(request, target);
  } catch (const std::exception&) {
    begun = KeyApi::Begun::refused(failed_inside());
  }
  if (!begun.question) {
    append_answer(*begun.answer, false, connection, date_.now(), output);
    return {};
  }
  exchange.key = std::move(begun.question);
  if (exchange.room && exchange.key->code == OpCode::get) exchange.read_with_room();
  return {.needs_reply = true};
}

Responder::Outcome Responder::begin_batch(const Request& request, const Target& target, Exchange& exchange,
                                          std::string_view connection, std::string& output) {
  // The caller is another object if the users have changed meanwhile.
  if (exchange.parsed && exchange.caller == request.caller)
    return start_batch(std::move(exchange.parsed), request, exchange);
  exchange.parsed.reset();
  if (!may_wait() && request.body.size() > kMaxInlineBatchBytes) return {.needed_thread = ThreadKind::worker};
  Answer refusal;
  try {
    auto begun = api_.begin_batch(request, target);
    if (auto* batch = std::get_if<std::unique_ptr<BatchRequest>>(&begun))
      return start_batch(std::move(*batch), request, exchange);
    refusal = std::get<Answer>(std::move(begun));
  } catch (const std::exception&) {
    refusal = failed_inside();
  }
  append_answer(refusal, request.method == "HEAD", connection, date_.now(), output);
  return {};
}

Responder::Outcome Responder::start_batch(std::unique_ptr<BatchRequest> batch, const Request& request,
                                          Exchange& exchange) {
  const std::size_t bytes = batch->answer_bytes();
  const Need need = bytes == 0 || shared_.answers.reserve(exchange.room, exchange.sender, bytes)
                        ? take_turn(exchange, batch->transaction_bytes())
                        : Need{&shared_.answers, bytes};
  if (!need) {
    batch->start(exchange.room, exchange.sender);
    exchange.batch = std::move(batch);
    return {.needs_reply = true};
  }
  if (batch->is_small() && request.body.size() <= kSmallBytes) {
    exchange.parsed = std::move(batch);
    exchange.caller = request.caller;
  }
  return {.need = need};
}

Answer Responder::answer_to_reply(Exchange& exchange) {
  try {
    return exchange.batch ? exchange.batch->finish(std::move(exchange.reply()))
                          : api_.finish(*exchange.key, exchange.reply());
  } catch (const std::exception&) {
    return failed_inside();
  }
}

[[gnu::flatten]] std::shared_ptr<const std::string> Responder::finish(Exchange& exchange,
                                                                      std::string_view connection,
                                                                      std::string& output) {
  const bool is_head = exchange.batch ? exchange.batch->is_head() : exchange.key->is_head;
  Answer answer = answer_to_reply(exchange);
  if (answer.body.size() > kSmallBytes) {
    shared_.answers.count(exchange.room, exchange.sender, answer.body.size());
    answer.shared_body = std::make_shared<const std::string>(std::move(answer.body));
  }
  append_answer(answer, answer.shared_body || is_head, connection, date_.now(), output);
  // The value's buffer returns to its result, which the exchange recycles.
  auto* results = std::get_if<std::vector<OperationResult>>(&exchange.reply().body);
  if (results != nullptr && !results->empty()) results->front().value = std::move(answer.body);
  return is_head ? nullptr : std::move(answer.shared_body);
}

void Responder::refuse(const Refusal& refusal, bool is_head, std::string& output) {
  auto answer = error_answer(refusal.status, refusal.code, refusal.message);
  if (refusal.status == 429) answer.headers.add("Retry-After", "1");
  append_answer(answer, is_head, kClose, date_.now(), output);
}

[[gnu::noinline]] void Responder::refuse_cancelled(std::string_view connection, std::string& output) {
  const Error why{
      Errc::unavailable,
      "the write was not run, because the node has stalled and the client has closed its connection"};
  append_answer(answer_to(why), false, connection, date_.now(), output);
}

bool Responder::redirect(const Request& request, std::string& output) {
  try {
    const auto target = parse_target(request.target);
    const Route* route = target ? find_route(request.method, target->path) : nullptr;
    if (route == nullptr || route->kind != Route::Kind::key) return false;
    const auto answer = api_.keys().redirect_without_body(request, *target);
    if (answer) append_answer(*answer, false, kClose, date_.now(), output);
    return answer.has_value();
  } catch (const std::exception&) {
    return false;  // the request itself will show what is wrong
  }
}

Responder::Outcome Responder::open_stream(const Route& route, const Request& request,
                                          std::string_view connection, std::string& output) {
  Outcome outcome;
  Answer answer = run_handler(&route, request);
  if (answer.watch) answer.watch->slot = shared_.wait_slots.claim_watch(request.sender);
  if (answer.watch && !answer.watch->slot)
    answer =
        answer_to(Error{Errc::overloaded, "too many watches on this node; retry later or use another node"});
  if (answer.watch) {
    outcome.watch = std::move(answer.watch);
    output += stream_head(date_.now(), answer.headers.text());
  } else {
    append_answer(answer, request.method == "HEAD", connection, date_.now(), output);
  }
  return outcome;
}

[[gnu::noinline]] Responder::Outcome Responder::upgrade(const Route& route, const Request& request,
                                                        std::string_view connection, std::string& output) {
  const Answer answer = run_handler(&route, request);
  if (answer.status != kSwitchingProtocols) {
    append_answer(answer, false, connection, date_.now(), output);
    return {};
  }
  output.append("HTTP/1.1 101 Switching Protocols\r\n").append(answer.headers.text()).append("\r\n");
  return {.upgrades = true};
}

Responder::Outcome Responder::run_httplib(const Request& request, Exchange& exchange,
                                          std::string_view connection, std::string& output) {
  Outcome outcome;
  const auto answer_route = [&](const Route* route) {
    auto until =
        std::exchange(exchange.repeats_until, {}).value_or(Clock::now() + shared_.limits.scan_timeout);
    Answer answer = run_handler(route, request);
    if (answer.has_progressed) {
      until = Clock::now() + shared_.limits.scan_timeout;
      exchange.may_be_cancelled = true;  // whoever interrupts a wrong delete expects it to stop
    }
    if (answer.may_repeat && Clock::now() < until && !shared_.stopping) {
      exchange.repeats_until = until;
      outcome.need = {&shared_.scans, 0};
    } else {
      exchange.progress.reset();
      outcome.need = find_room(route, request, answer.body.size(), exchange.room);
    }
    if (outcome.need) answer.body.clear();
    // The server may have begun to stop while the handler ran.
    if (shared_.stopping) connection = kClose;
    if (!connection.empty()) answer.headers.add("Connection", connection);
    answer.headers.add("Date", date_.now());
    return answer;
  };
  const std::size_t before = output.size();
  serve_with_httplib(request, answer_route, output);
  if (outcome.need) output.resize(before);
  return outcome;
}

Answer Responder::run_handler(const Route* route, const Request& request) {
  try {
    return api_.answer(route, request);
  } catch (const std::exception&) {
    return failed_inside();
  }
}

/// For an answer that has been built. Only a read can start again.
Need Responder::find_room(const Route* route, const Request& request, std::size_t bytes, Reservation& room) {
  if (bytes <= kSmallBytes || request.method == "HEAD") return {};
  if (route != nullptr && route->kind == Route::Kind::scan) {
    // Else it keeps its turn among the scans, which bounds their pages too.
    if (Reservation share; shared_.answers.reserve(share, request.sender, bytes)) room = std::move(share);
    return {};
  }
  if (request.is_read() && !shared_.answers.reserve(room, request.sender, bytes))
    return {&shared_.answers, bytes};
  shared_.answers.count(room, request.sender, bytes);
  return {};
}

}  // namespace dkv::http
