#include "gateway/server/http/server/connection.hpp"

#include "gateway/server/http/server/responder.hpp"
#include "gateway/server/http/server/slow_requests.hpp"

namespace dkv::http {

namespace {

/// After so many requests in a row a connection lets others have its thread,
constexpr int kRequestsPerTurn = 32;
/// or after so many reads of what is dropped.
constexpr int kDrainsPerTurn = 16;
/// A connection also lets others go first after so many reads: a TLS record may hold a single byte.
constexpr int kReadsPerTurn = 64;
/// A connection that waits keeps empty buffers up to this size, so that small requests allocate nothing.
constexpr std::size_t kIdleBufferBytes = std::size_t{4} << 10;
/// An answer up to this size fits TCP's initial window, so it has left before the connection closes.
constexpr std::size_t kOneFlightBytes = std::size_t{4} << 10;

constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

Pace pace_of(const ConnectionLimits& limits) {
  return {limits.transfer_timeout, limits.min_bytes_per_second};
}

bool may_have_large_body(const Head& head) { return head.chunked || head.content_length > kSmallBytes; }

Gate& gate_for_body(Shared& shared, const Head& head) {
  const auto target = parse_target(head.target);
  if (target && has_parameter(target->query, "wait")) return shared.waiting_bodies;
  return may_have_large_body(head) ? shared.bodies : shared.small_bodies;
}

}  // namespace

// ---- opening ----

Connection::Connection(int fd, Shared& shared)
    : transport_(fd),
      shared_(shared),
      peer_(transport_.peer_address(), shared),
      reader_(shared.limits.head, pace_of(shared.limits)),
      writer_(pace_of(shared.limits)) {
  ++shared_.open;
  exchange_.sender = peer_.sender();
  if (shared_.access == nullptr) return;
  state_ = State::opening;
  // In mode allow, a silent client may be a plain one, which may idle as on an open node.
  if (shared_.access->mode() != SecurityMode::allow) deadline_ = Clock::now() + shared_.limits.head_timeout;
}

Connection::~Connection() {
  leave_loop();
  --shared_.open;
}

void Connection::assign(std::size_t loop) {
  leave_loop();
  loop_ = loop;
  ++shared_.open_by_loop[loop];
}

void Connection::leave_loop() {
  if (loop_) --shared_.open_by_loop[*loop_];
  loop_.reset();
}

Wait Connection::first_wait() const {
  if (deadline_) return {Wait::For::input, *deadline_, false};
  return {Wait::For::input, {}, true};
}

/// Nothing: the client speaks plain HTTP.
std::optional<Wait> Connection::detect_tls(bool timed_out) {
  const Transport::Status status = transport_.detect_tls();
  if (status == Transport::Status::needs_input && !timed_out) return first_wait();
  if (status != Transport::Status::done || timed_out) return Wait{};
  if (!transport_.is_tls()) {
    state_ = State::head;
    return std::nullopt;
  }
  state_ = State::handshake;
  if (!deadline_) deadline_ = Clock::now() + shared_.limits.head_timeout;
  return Wait{Wait::For::thread, {}, false};
}

Wait Connection::shake_hands() {
  if (Clock::now() >= *deadline_) return {};
  std::string problem;
  switch (transport_.shake_hands(*shared_.tls, problem)) {
    case Transport::Status::needs_input:
      return {Wait::For::input, *deadline_, false};
    case Transport::Status::needs_output:
      return {Wait::For::output, *deadline_, false};
    case Transport::Status::closed:
      if (!problem.empty())
        shared_.access->log_refusal("http", address(), "TLS handshake failed: " + problem);
      return {};
    case Transport::Status::done:
      break;
  }
  state_ = State::head;
  deadline_.reset();
  reader_.expect_input(false);  // the first request may have come with the handshake
  return {Wait::For::turn, {}, false};
}

// ---- turns ----

bool Connection::has_slow_work() const {
  if (const BodySpace* space = body_space()) {
    if (space->spool() != nullptr || should_spool()) return true;
    if (state_ == State::body && reader_.upload()->is_slow_to_receive()) return true;
  }
  return exchange_.batch && exchange_.has_reply() && exchange_.batch->is_slow_to_finish(exchange_.reply());
}

Wait Connection::serve(Responder& responder, bool timed_out, bool may_batch) {
  if (state_ == State::opening) {
    if (const auto wait = detect_tls(timed_out)) return *wait;
  }
  if (timed_out && !keeps_up()) return time_out(responder);
  needed_thread_.reset();
  need_.gate = nullptr;
  if (exchange_.has_reply()) {
    finish(responder);
    if (need_) return {Wait::For::room, {}, false};
    if (may_batch && has_only_answer_left()) return {Wait::For::batch, {}, false};
  } else if (body_space() != nullptr && !yield_space(responder)) {
    return {};
  }
  return advance(responder);
}

/// Lets others have what its body occupies, if they need it. Returns false if an answer is cut off.
[[gnu::noinline]] bool Connection::yield_space(Responder& responder) {
  Upload* upload = reader_.upload();
  if (must_give_way()) {
    if (upload == nullptr) return false;
    refuse_at(responder, upload->space().gate());
  } else if (responder.may_wait() && should_spool()) {
    upload != nullptr ? upload->move_to_spool(shared_.spools) : writer_.move_to_spool(shared_.spools);
  }
  return true;
}

/// Answers, writes and reads, until it must wait or its turn is over.
[[gnu::always_inline]] inline Wait Connection::advance(Responder& responder) {
  int answered = 0;
  int reads = 0;
  while (true) {
    while (has_input() && writer_.has_capacity() && take_request(responder)) ++answered;
    bool took_all = true;
    if (!writer_.empty()) {
      took_all = writer_.has_capacity();
      const auto flushed = writer_.flush(transport_, effort_);
      if (flushed != AnswerWriter::Flushed::all) return wait_for_output(flushed);
    }
    if (state_ == State::reply) return {Wait::For::reply, {}, false};
    if (needed_thread_) return {Wait::For::thread, {}, false};
    if (need_) return {Wait::For::room, {}, false};
    if (state_ >= State::upgraded) {
      if (state_ >= State::closing) return drain();
      return {state_ == State::stream ? Wait::For::events : Wait::For::calls, {}, false};
    }
    if (answered >= kRequestsPerTurn) return {Wait::For::turn, {}, false};
    if (!took_all) continue;
    const bool leaves_next = responder.may_wait() && state_ == State::head;
    if (leaves_next && transport_.has_buffered_input()) return {Wait::For::turn, {}, false};
    if (!reader_.is_readable() || leaves_next) return wait_for_input();
    if (++reads > kReadsPerTurn) return {Wait::For::turn, {}, false};
    const auto received = reader_.receive(transport_, effort_);
    if (received == RequestReader::Received::closed) return {};
    if (received == RequestReader::Received::none) return wait_for_input();
    if (is_input_late()) return time_out(responder);
  }
}

Wait Connection::wait_for_output(AnswerWriter::Flushed flushed) const {
  if (flushed == AnswerWriter::Flushed::blocked) return {Wait::For::output, writer_.deadline(), false};
  return flushed == AnswerWriter::Flushed::part ? Wait{Wait::For::turn, {}, false} : Wait{};
}

[[gnu::flatten]] Wait Connection::wait_for_input() {
  reader_.trim(kIdleBufferBytes);
  writer_.trim(kIdleBufferBytes);
  if (state_ == State::body) return {Wait::For::input, reader_.body_deadline(), false};
  if (!reader_.input().empty()) return {Wait::For::input, *deadline_, false};
  return {Wait::For::input, {}, true};
}

// ---- requests ----

/// Answers the next request if all of it is there. False: something else has to come first.
bool Connection::take_request(Responder& responder) {
  return state_ == State::head ? take_head(responder) : take_body(responder);
}

bool Connection::take_head(Responder& responder) {
  const auto scanned = reader_.scan_head();
  if (const auto* refusal = std::get_if<Refusal>(&scanned)) {
    refuse(responder, *refusal);
    return false;
  }
  const auto& length = std::get<std::optional<std::size_t>>(scanned);
  if (!length) {
    if (!deadline_) deadline_ = Clock::now() + shared_.limits.head_timeout;
    return false;
  }
  auto parsed = parse_head({reader_.input().data(), *length}, shared_.limits.head);
  if (const auto* refusal = std::get_if<Refusal>(&parsed)) {
    refuse(responder, *refusal);
    return false;
  }
  auto& head = std::get<Head>(parsed);
  reader_.set_lengths(*length, head.content_length);
  if (head.chunked || !reader_.is_whole()) return begin_body(responder, head);
  head.body = reader_.body();
  return respond(responder, head);
}

/// The head is whole, its body is not, or nobody knows yet. Returns what take_request() does.
[[gnu::noinline]] bool Connection::begin_body(Responder& responder, Head& head) {
  if (!admit(responder, head, true)) {
    end_without_body();
    return false;
  }
  const bool is_held_back = head.expect_continue && reader_.has_only_head();
  if (!responder.may_wait() && (is_held_back || may_have_large_body(head))) {
    needed_thread_ = ThreadKind::worker;
    reader_.rewind();
    return false;
  }
  if (is_held_back && responder.redirect(head, writer_.text())) {
    end_without_body();
    return false;
  }
  state_ = State::body;
  if (head.chunked || head.content_length > kUncountedBytes) {
    reader_.begin_upload(head.chunked, gate_for_body(shared_, head), exchange_.sender).is_held_back =
        is_held_back;
  } else if (is_held_back) {
    writer_.text() += kContinue;
  }
  reader_.start_body_clock();
  return take_body(responder);
}

[[gnu::noinline]] bool Connection::take_body(Responder& responder) {
  Upload* upload = reader_.upload();
  if (upload != nullptr ? !take_upload(responder, *upload) : !reader_.is_whole()) return false;
  Head head = reader_.parse_again();
  const bool is_answered = respond(responder, head);
  // A batch may have to start again.
  if (upload != nullptr && state_ == State::reply && !exchange_.batch) upload->free_body();
  return is_answered;
}

/// Returns whether its request can run.
bool Connection::take_upload(Responder& responder, Upload& upload) {
  if (!has_upload_room(responder, upload)) return false;
  if (std::exchange(upload.is_held_back, false)) writer_.text() += kContinue;
  if (const auto refusal = reader_.feed_upload()) {
    refuse(responder, *refusal);
    return false;
  }
  if (!has_upload_room(responder, upload) || !upload.is_whole()) return false;
  if (!upload.may_be_given_up || !transport_.has_peer_ended()) return true;
  shared_.room.note_leaver(exchange_.sender, Clock::now());
  refuse_at(responder, upload.space().gate());
  return false;
}

bool Connection::has_upload_room(Responder& responder, Upload& upload) {
  const Need need = upload.need();
  if (!need) return true;
  if (!need.gate->reserve(exchange_.room, exchange_.sender, need.bytes)) {
    if (responder.may_wait() && upload.measure_in_spool(shared_.spools)) return true;
    need_ = need;
    reader_.trim(0);
    return false;
  }
  reader_.start_body_clock();
  if (upload.move_to_memory(std::move(exchange_.room))) return true;
  refuse(responder, {503, "unavailable", "the node could not read the body from its temporary file; retry"});
  return false;
}

/// False: the request has been refused.
[[gnu::always_inline]] inline bool Connection::admit(Responder& responder, Request& request,
                                                     bool awaits_body) {
  request.is_tls = transport_.is_tls();
  peer_.describe(request);
  if (shared_.access == nullptr) return true;
  const bool is_admitted = responder.admit(request, peer_, awaits_body,
                                           awaits_body ? "close" : connection_header(), writer_.text());
  exchange_.sender = peer_.sender();
  return is_admitted;
}

/// True: it has been answered.
[[gnu::always_inline]] inline bool Connection::respond(Responder& responder, Head& head) {
  persistence_ = !head.keep_alive ? Persistence::close
                 : head.http_1_0  ? Persistence::keep_http_1_0
                                  : Persistence::keep;
  // Again after a body, because the caller's rights may have changed while it arrived.
  if (!admit(responder, head, false)) {
    exchange_.parsed.reset();
    exchange_.repeats_until.reset();
    end_request();
    return true;
  }
  // A client that is still there has not cancelled this request, and its next ones are fresh.
  if (exchange_.may_be_cancelled) exchange_.may_be_cancelled = transport_.has_peer_ended();
  auto outcome = responder.respond(head, exchange_, connection_header(), writer_.text());
  if (outcome.needs_reply && exchange_.may_be_cancelled && exchange_.drop_write()) [[unlikely]] {
    responder.refuse_cancelled(connection_header(), writer_.text());
  } else if (outcome.needs_reply) {
    exchange_.body_bytes = head.body.size();
    exchange_.caller = std::move(head.caller);
    state_ = State::reply;
    return false;
  }
  if (outcome.needed_thread || outcome.need) {
    needed_thread_ = outcome.needed_thread;
    need_ = outcome.need;
    repeat_request();
    return false;
  }
  watch_ = std::move(outcome.watch);
  watch_ ? begin_stream() : outcome.upgrades ? upgrade() : end_request();
  return true;
}

/// Answers the request whose reply has come.
[[gnu::always_inline]] inline void Connection::finish(Responder& responder) {
  if (exchange_.resumes_wait()) return;
  if (const std::size_t bytes = exchange_.missing_room(shared_.answers); bytes != 0) {
    need_ = {&shared_.answers, bytes};
  } else {
    if (shared_.slow_log != nullptr) note_if_slow(*shared_.slow_log, exchange_, address());
    if (auto body = responder.finish(exchange_, connection_header(), writer_.text()))
      writer_.append_body(std::move(body), shared_.answers, exchange_.sender);
  }
  exchange_.clear();
  need_ ? repeat_request() : end_request();
}

[[gnu::always_inline]] inline std::string_view Connection::connection_header() const {
  if (persistence_ == Persistence::close || shared_.stopping) return "close";
  return persistence_ == Persistence::keep_http_1_0 ? "keep-alive" : "";
}

// ---- waiting for a budget ----

/// The request has had no effect, and will be read again.
[[gnu::noinline]] void Connection::repeat_request() {
  if (need_ && need_.gate != &shared_.running) {  // see Shared for the order
    exchange_.room.release();
    exchange_.running.release();
  }
  reader_.rewind();
  state_ = reader_.upload() != nullptr ? State::body : State::head;
}

void Connection::take_turn(RoomQueue::Turn& turn) {
  (need_.gate == &shared_.running ? exchange_.running : exchange_.room) = std::move(turn.share);
  if (turn.may_have_left && reader_.upload() != nullptr) reader_.upload()->may_be_given_up = true;
}

void Connection::give_up_need(Responder& responder) {
  if (!need_.is_pause()) need_.gate->budget()->note_refusal();
  refuse_at(responder, *std::exchange(need_.gate, nullptr));
}

void Connection::refuse_at(Responder& responder, const Gate& gate) {
  if (shared_.stopping)
    return refuse(responder, {503, "unavailable", "the node is shutting down; retry on another node"});
  refuse(responder, {429, "overloaded", "too many " + std::string(gate.crowd()) + "; retry later"});
}

// ---- endings ----

[[gnu::flatten]] void Connection::end_request() {
  reader_.next();
  deadline_.reset();
  if (exchange_.room || exchange_.running) release_reservations();
  state_ = State::head;
  if (persistence_ == Persistence::close || shared_.stopping) begin_closing();
}

/// That of a large answer lasts until it is sent.
[[gnu::noinline]] void Connection::release_reservations() {
  exchange_.running.release();
  Gate& gate = exchange_.room.budget() == shared_.scans.budget() ? shared_.scans : shared_.answers;
  if (exchange_.room) writer_.hold(std::move(exchange_.room), gate);
}

/// Input that is unread at the close, or arrives after it, resets the connection and discards the unsent
/// part of the answer. A TLS client may send close_notify at any time, and keep reading (RFC 8446, 6.1).
[[gnu::noinline]] void Connection::begin_closing() {
  const bool may_reset = !reader_.input().empty() || transport_.is_tls() || writer_.size() > kOneFlightBytes;
  state_ = may_reset ? State::lingering : State::closing;
}

/// Nothing more is read: a stream is the last answer of its connection.
void Connection::begin_stream() {
  reader_.discard();
  leave_loop();
  state_ = State::stream;
}

[[gnu::noinline]] void Connection::upgrade() {
  reader_.next();
  exchange_.asked_at = Clock::now();  // the stream's clock starts before the client has the 101
  state_ = State::upgraded;
}

std::string Connection::take_input() {
  std::string input(reader_.input());
  reader_.discard();
  return input;
}

void Connection::refuse(Responder& responder, const Refusal& refusal) {
  if (shared_.slow_log != nullptr && refusal.body_bytes != 0)
    note_too_large(*shared_.slow_log, refusal.body_bytes, address());
  responder.refuse(refusal, reader_.is_head_request(), writer_.text());
  end_without_body();
}

/// The answer is there, and what the client may still send is not wanted.
void Connection::end_without_body() {
  reader_.discard();
  exchange_.room.release();
  exchange_.running.release();
  state_ = State::lingering;
}

bool Connection::is_input_late() {
  return state_ == State::body ? reader_.is_body_late() : deadline_ && Clock::now() > *deadline_;
}

/// A deadline has passed. False: by the transfer's own fault. The system reports a socket writable only
/// when a third of its buffer is free: a slow client may have taken enough without a report.
bool Connection::keeps_up() {
  if (!writer_.has_waited()) return state_ == State::body && !reader_.is_body_late();
  const auto flushed = writer_.flush(transport_, effort_);
  return flushed == AnswerWriter::Flushed::blocked ? !writer_.is_late()
                                                   : flushed != AnswerWriter::Flushed::failed;
}

Wait Connection::time_out(Responder& responder) {
  if (has_input() && writer_.empty()) {
    refuse(responder, {408, "timeout", "the request did not arrive in time"});
    writer_.flush(transport_, effort_);  // as far as it goes: this client has had its time
  }
  return {};
}

/// The last answer has been sent. A client that is still sending would never read it if the connection
/// closed now: what it sends is dropped, within bounds, until it has seen that nobody listens.
Wait Connection::drain() {
  if (state_ == State::closing || shared_.stopping) return {};
  if (std::exchange(state_, State::draining) == State::lingering) {
    transport_.end_sending();
    deadline_ = Clock::now() + shared_.limits.drain_timeout;
  }
  for (int reads = 0; reads < kDrainsPerTurn; ++reads) {
    const auto received = reader_.receive(transport_, effort_);
    if (received == RequestReader::Received::none) return {Wait::For::input, *deadline_, false};
    if (received == RequestReader::Received::closed || reader_.drop_input() >= shared_.limits.drain_bytes)
      return {};
  }
  return {Wait::For::turn, {}, false};
}

}  // namespace dkv::http
