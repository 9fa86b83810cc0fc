#include "gateway/http/server/connection.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>

#include "gateway/http/server/responder.hpp"

namespace dkv::http {

namespace {

/// What one read takes,
constexpr std::size_t kReadBytes = std::size_t{16} << 10;
/// and of a large body.
constexpr std::size_t kUploadReadBytes = std::size_t{64} << 10;
/// Pipelined answers are gathered up to here before they are written.
constexpr std::size_t kFlushBytes = std::size_t{64} << 10;
/// After so many requests in a row a connection lets others have its thread.
constexpr int kRequestsPerTurn = 32;
/// And after so many bytes of a large answer,
constexpr std::size_t kSentPerTurn = std::size_t{256} << 10;
/// or so many reads of what is dropped.
constexpr int kDrainsPerTurn = 16;
/// A connection also lets others go first after so many reads: a TLS record may hold a single byte.
constexpr int kReadsPerTurn = 64;
/// Buffers that grew beyond this are given back.
constexpr std::size_t kKeptBufferBytes = std::size_t{256} << 10;
/// An idle connection keeps buffers up to this size, so that small requests allocate nothing.
constexpr std::size_t kIdleBufferBytes = std::size_t{4} << 10;
/// An answer up to this size fits TCP's initial window, so it has left before the connection closes.
constexpr std::size_t kOneFlightBytes = std::size_t{4} << 10;
/// See Connection::take_effort().
constexpr std::size_t kEffortPerTransfer = 256;

constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

/// Assigning an empty or short string would keep the capacity.
void free_buffer(std::string& buffer) { std::string().swap(buffer); }

/// For a user or an address. It is never 0.
std::uint64_t sender_named(std::string_view name) { return std::hash<std::string_view>()(name) | 1U; }

}  // namespace

void InputBuffer::consume(std::size_t bytes) {
  begin_ += bytes;
  if (begin_ == end_) begin_ = end_ = 0;
  const auto left = end_ - begin_;
  if (storage_.size() > kKeptBufferBytes && left < kKeptBufferBytes / 2) resize(left);
}

char* InputBuffer::room(std::size_t bytes) {
  if (room() < bytes && begin_ > 0) {
    std::memmove(storage_.data(), storage_.data() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  // Growing by doubling keeps the copying in proportion to what arrived, not to what was announced.
  if (room() < bytes) resize(std::max(end_ + bytes, storage_.size() * 2));
  return storage_.data() + end_;
}

void InputBuffer::append(std::string_view bytes) {
  std::memcpy(room(bytes.size()), bytes.data(), bytes.size());
  add(bytes.size());
}

/// To a string of its own: one that grows in place may take twice what it is asked for.
void InputBuffer::resize(std::size_t bytes) {
  std::string other(bytes, '\0');
  end_ -= begin_;
  std::memcpy(other.data(), storage_.data() + begin_, end_);
  begin_ = 0;
  storage_.swap(other);
}

void InputBuffer::release() {
  free_buffer(storage_);
  begin_ = end_ = 0;
}

Connection::Connection(int fd, Shared& shared)
    : transport_(fd),
      shared_(shared),
      scanner_(shared.limits.head),
      input_pace_(shared.limits.transfer_timeout, shared.limits.min_bytes_per_second),
      output_pace_(input_pace_) {
  ++shared_.open;
  address_ = transport_.peer_address();
  exchange_.sender = sender_named(address_);
  if (shared_.access == nullptr) return;
  phase_ = Phase::opening;
  is_stranger_ = true;
  ++shared_.strangers;
  // In mode allow, a silent client may be a plain one, which may idle as on an open node.
  if (shared_.access->mode() != SecurityMode::allow)
    input_deadline_ = Clock::now() + shared_.limits.head_timeout;
}

Connection::~Connection() {
  if (is_stranger_) --shared_.strangers;
  leave_loop();
  --shared_.open;
}

void Connection::assign(std::size_t loop) {
  leave_loop();
  loop_ = loop;
  counts_for_loop_ = true;
  ++shared_.open_by_loop[loop_];
}

void Connection::leave_loop() {
  if (std::exchange(counts_for_loop_, false)) --shared_.open_by_loop[loop_];
}

Wait Connection::first_wait() const {
  if (input_deadline_) return {Wait::For::input, *input_deadline_, false};
  return {Wait::For::input, {}, true};
}

/// Nothing: the client speaks plain HTTP.
std::optional<Wait> Connection::detect_tls(bool timed_out) {
  const Transport::Status status = transport_.detect_tls();
  if (status == Transport::Status::needs_input && !timed_out) return first_wait();
  if (status != Transport::Status::done || timed_out) return Wait{};
  if (!transport_.is_tls()) {
    phase_ = Phase::head;
    return std::nullopt;
  }
  phase_ = Phase::handshake;
  if (!input_deadline_) input_deadline_ = Clock::now() + shared_.limits.head_timeout;
  return Wait{Wait::For::thread, {}, false};
}

Wait Connection::shake_hands() {
  if (Clock::now() >= *input_deadline_) return {};
  std::string problem;
  switch (transport_.shake_hands(*shared_.tls, problem)) {
    case Transport::Status::needs_input:
      return {Wait::For::input, *input_deadline_, false};
    case Transport::Status::needs_output:
      return {Wait::For::output, *input_deadline_, false};
    case Transport::Status::closed:
      if (!problem.empty()) shared_.access->log_refusal("http", address_, "TLS handshake failed: " + problem);
      return {};
    case Transport::Status::done:
      break;
  }
  phase_ = Phase::head;
  input_deadline_.reset();
  is_readable_ = true;  // the first request may have come with the handshake
  return {Wait::For::turn, {}, false};
}

void Connection::expect_input(bool has_ended) {
  is_readable_ = true;
  has_ended_ = has_ended_ || has_ended;
}

bool Connection::has_slow_work() const {
  return (upload_ && phase_ == Phase::body) || spooled_answer_ || should_spool() ||
         (exchange_.batch && exchange_.has_reply() && exchange_.batch->is_slow_to_finish(exchange_.reply()));
}

Wait Connection::serve(Responder& responder, bool timed_out) {
  if (phase_ == Phase::opening) {
    if (const auto wait = detect_tls(timed_out)) return *wait;
  }
  if (timed_out && !keeps_up()) return time_out(responder);
  needed_thread_.reset();
  need_.budget = nullptr;
  if (responder.may_wait() && should_spool()) move_to_spool();
  if (exchange_.has_reply()) {
    finish(responder);
    if (need_) return {Wait::For::room, {}, false};
  }
  int answered = 0;
  int reads = 0;
  while (true) {
    // A shared body goes out after output_ whatever its size, so no other answer may be added before it.
    const auto may_add_answer = [this] { return !large_body_ && output_.size() < kFlushBytes; };
    while (has_input() && may_add_answer() && take_request(responder)) ++answered;
    const bool took_all = may_add_answer();
    switch (output_.empty() ? Progress::some : flush()) {
      case Progress::failed:
        return {};
      case Progress::none:
        return {Wait::For::output, output_pace_.deadline(), false};
      case Progress::more:
        return {Wait::For::turn, {}, false};
      case Progress::some:
        break;
    }
    if (needed_thread_) return {Wait::For::thread, {}, false};
    if (phase_ == Phase::reply) return {Wait::For::reply, {}, false};
    if (need_) return {Wait::For::room, {}, false};
    if (phase_ == Phase::closing) return drain();
    if (phase_ == Phase::stream) return {Wait::For::events, {}, false};
    if (answered >= kRequestsPerTurn) return {Wait::For::turn, {}, false};
    if (!took_all) continue;
    const bool leaves_next = responder.may_wait() && phase_ == Phase::head;
    if (leaves_next && transport_.has_buffered_input()) return {Wait::For::turn, {}, false};
    if (!is_readable_ || leaves_next) return wait_for_input();
    if (++reads > kReadsPerTurn) return {Wait::For::turn, {}, false};
    switch (receive()) {
      case Progress::failed:
        return {};
      case Progress::none:
        return wait_for_input();
      case Progress::some:
      case Progress::more:
        break;
    }
    if (input_is_late()) return time_out(responder);
  }
}

/// Adds what the head does not say.
void Connection::complete(Request& request, std::string_view body) {
  request.body = body;
  request.is_tls = transport_.is_tls();
  request.address = address_;
  request.terraform = terraform_.classify(request);
}

/// False: the request has been refused.
bool Connection::admit(Responder& responder, Request& request, bool awaits_body) {
  if (shared_.access == nullptr) return true;
  if (!responder.admit(request, login_, awaits_body, awaits_body ? "close" : connection_header(), output_))
    return false;
  if (is_stranger_ && request.caller != anonymous_caller()) {
    is_stranger_ = false;
    --shared_.strangers;
  }
  if (request.caller != sender_) {
    sender_ = request.caller;
    exchange_.sender = sender_named(sender_ && sender_ != anonymous_caller() ? sender_->name : address_);
  }
  return true;
}

/// Answers the next request if all of it is there. False: something else has to come first.
bool Connection::take_request(Responder& responder) {
  if (phase_ == Phase::head) return take_head(responder);
  if (upload_) return take_upload(responder);
  if (input_.view().size() < head_bytes_ + body_bytes_) return false;
  // The input may have moved while the body came: views into the head are made anew.
  auto head = parse_head(input_.view().substr(0, head_bytes_), shared_.limits.head);
  return respond(responder, std::get<Head>(head), input_.view().substr(head_bytes_, body_bytes_));
}

bool Connection::take_head(Responder& responder) {
  const auto scanned = scanner_.scan(input_.view());
  if (const auto* refusal = std::get_if<Refusal>(&scanned)) {
    refuse(responder, *refusal);
    return false;
  }
  const auto& length = std::get<std::optional<std::size_t>>(scanned);
  if (!length) {
    if (!input_deadline_) input_deadline_ = Clock::now() + shared_.limits.head_timeout;
    return false;
  }
  auto parsed = parse_head(input_.view().substr(0, *length), shared_.limits.head);
  if (const auto* refusal = std::get_if<Refusal>(&parsed)) {
    refuse(responder, *refusal);
    return false;
  }
  auto& head = std::get<Head>(parsed);
  head_bytes_ = *length;
  body_bytes_ = head.content_length;
  const bool is_whole = !head.chunked && input_.view().size() >= head_bytes_ + body_bytes_;
  if (!is_whole) return begin_body(responder, head);
  return respond(responder, head, input_.view().substr(head_bytes_, body_bytes_));
}

/// The head is whole, its body is not, or nobody knows yet. Returns what take_request() does.
bool Connection::begin_body(Responder& responder, Head& head) {
  complete(head, "");
  if (!admit(responder, head, true)) {
    end_without_body();
    return false;
  }
  const bool body_is_held_back = head.expect_continue && input_.view().size() == head_bytes_;
  if (!responder.may_wait() && (body_is_held_back || head.chunked || body_bytes_ > kSmallBytes)) {
    needed_thread_ = ThreadKind::worker;
    scanner_.reset();
    return false;
  }
  if (body_is_held_back && responder.redirect(head, output_)) {
    end_without_body();
    return false;
  }
  phase_ = Phase::body;
  if (head.chunked || body_bytes_ > kSmallBytes) {
    const auto target = parse_target(head.target);
    const bool waits = target && has_parameter(target->query, "wait");
    upload_ = std::make_unique<Upload>(input_.view().substr(0, head_bytes_),
                                       head.chunked ? std::nullopt : std::optional(body_bytes_),
                                       shared_.limits.head, waits ? shared_.waiting_bodies : shared_.bodies);
    owes_continue_ = body_is_held_back;
    may_have_left_ = false;
    input_.consume(head_bytes_);
    head_bytes_ = body_bytes_ = 0;
  } else if (body_is_held_back) {
    output_ += kContinue;
  }
  input_pace_.begin(received_bytes(), Clock::now());
  return upload_ && take_upload(responder);
}

[[gnu::noinline]] bool Connection::take_upload(Responder& responder) {
  if (!has_upload_room(responder)) return false;
  if (std::exchange(owes_continue_, false)) output_ += kContinue;
  const auto taken = upload_->take(input_.view());
  if (const auto* refusal = std::get_if<Refusal>(&taken)) {
    refuse(responder, *refusal);
    return false;
  }
  input_.consume(std::get<std::size_t>(taken));
  if (!has_upload_room(responder) || !upload_->is_whole()) return false;
  if (may_have_left_ && transport_.has_peer_ended()) {
    shared_.room.note_leaver(exchange_.sender, Clock::now());
    need_.budget = &shared_.bodies;
    give_up_need(responder);
    return false;
  }
  auto head = parse_head(upload_->head(), shared_.limits.head);
  std::get<Head>(head).fields.trailer_lines = upload_->trailer();
  const bool is_answered = respond(responder, std::get<Head>(head), upload_->body());
  if (phase_ == Phase::reply && !exchange_.batch) upload_->free_body();  // a batch may have to start again
  return is_answered;
}

bool Connection::has_upload_room(Responder& responder) {
  const Need need = upload_->need();
  if (!need) return true;
  if (!exchange_.room.cover(*need.budget, need.bytes)) {
    if (responder.may_wait() && upload_->measure_in_spool(shared_.spools)) return true;
    need_ = need;
    return false;
  }
  input_pace_.begin(received_bytes(), Clock::now());
  if (upload_->move_to_memory(std::move(exchange_.room))) return true;
  refuse(responder, {503, "unavailable", "the node could not read the body from its temporary file; retry"});
  return false;
}

/// Of a request under way, as far as its pace goes by it.
std::size_t Connection::received_bytes() const {
  return upload_ ? upload_->received_bytes() : input_.view().size();
}

/// True: it has been answered.
bool Connection::respond(Responder& responder, Head& head, std::string_view body) {
  closes_ = !head.keep_alive;
  is_http_1_0_ = head.http_1_0;
  // Again after a body, because the caller's rights may have changed while it arrived.
  complete(head, body);
  if (!admit(responder, head, false)) {
    exchange_.parsed.reset();
    end_request();
    return true;
  }
  auto outcome = responder.respond(head, exchange_, connection_header(), output_);
  if (outcome.needs_reply) {
    exchange_.body_bytes = body.size();
    exchange_.caller = std::move(head.caller);
    phase_ = Phase::reply;
    return false;
  }
  if (outcome.needed_thread || outcome.need) {
    needed_thread_ = outcome.needed_thread;
    need_ = outcome.need;
    repeat_request();
    return false;
  }
  watch_ = std::move(outcome.watch);
  watch_ ? begin_stream() : end_request();
  return true;
}

/// Answers the request whose reply has come.
void Connection::finish(Responder& responder) {
  if (const std::size_t bytes = exchange_.missing_room(shared_.answers); bytes != 0) {
    need_ = {&shared_.answers, bytes};
  } else {
    if (shared_.slow_log != nullptr) note_if_slow(*shared_.slow_log, exchange_, address_);
    large_body_ = responder.finish(exchange_, connection_header(), output_);
  }
  exchange_.clear();
  need_ ? repeat_request() : end_request();
}

/// The request has had no effect, and will be read again.
void Connection::repeat_request() {
  if (need_) exchange_.room.release();  // or two could wait for each other
  scanner_.reset();
  phase_ = upload_ ? Phase::body : Phase::head;
}

void Connection::give_up_need(Responder& responder) {
  const ByteBudget* budget = std::exchange(need_.budget, nullptr);
  if (shared_.stopping)
    return refuse(responder, {503, "unavailable", "the node is shutting down; retry on another node"});
  const std::string what = budget == &shared_.scans            ? "scans are running"
                           : budget == &shared_.answers        ? "large responses are being sent"
                           : budget == &shared_.running        ? "large writes or transactions are running"
                           : budget == &shared_.waiting_bodies ? "large puts are waiting"
                                                               : "large bodies are being received";
  refuse(responder, {429, "overloaded", "too many " + what + "; retry later"});
}

std::string_view Connection::connection_header() const {
  if (closes_ || shared_.stopping) return "close";
  return is_http_1_0_ ? "keep-alive" : "";
}

[[gnu::flatten]] void Connection::end_request() {
  const bool close = closes_ || shared_.stopping;
  input_.consume(head_bytes_ + body_bytes_);
  upload_.reset();
  exchange_.running.release();
  if (exchange_.room) {
    // At most one large answer waits: no further request is taken up before it has been sent.
    may_spool_answer_ = output_bytes() > kSmallBytes;
    may_spool_answer_ ? void(answer_share_ = std::move(exchange_.room)) : exchange_.room.release();
  }
  scanner_.reset();
  input_deadline_.reset();
  phase_ = close ? Phase::closing : Phase::head;
  // Input that is unread at the close, or arrives after it, resets the connection and discards the unsent
  // part of the answer. A TLS client may send close_notify at any time, and keep reading (RFC 8446, 6.1).
  drains_ = close && (!input_.view().empty() || transport_.is_tls() || output_bytes() > kOneFlightBytes);
}

/// Nothing more is read: a stream is the last answer of its connection.
void Connection::begin_stream() {
  input_.release();
  upload_.reset();
  leave_loop();
  phase_ = Phase::stream;
}

void Connection::refuse(Responder& responder, const Refusal& refusal) {
  if (shared_.slow_log != nullptr && refusal.body_bytes != 0)
    note_too_large(*shared_.slow_log, refusal.body_bytes, address_);
  // The head may be malformed or incomplete, so look at its bytes.
  const std::string_view head = upload_ ? upload_->head() : input_.view();
  responder.refuse(refusal, head.starts_with("HEAD ") || head.starts_with("\r\nHEAD "), output_);
  end_without_body();
}

/// The answer is there, and what the client may still send is not wanted.
void Connection::end_without_body() {
  input_.release();
  upload_.reset();
  exchange_.room.release();
  exchange_.running.release();
  input_deadline_.reset();
  phase_ = Phase::closing;
  drains_ = true;
}

/// Whether input has missed its deadline.
bool Connection::input_is_late() {
  if (phase_ != Phase::body) return input_deadline_ && Clock::now() > *input_deadline_;
  const auto now = Clock::now();
  input_pace_.update(received_bytes(), now);
  return now > input_pace_.deadline();
}

/// A deadline has passed. False: by the transfer's own fault. The system reports a socket writable only
/// when a third of its buffer is free: a slow client may have taken enough without a report.
bool Connection::keeps_up() {
  if (!output_waits_) return false;
  switch (flush()) {
    case Progress::failed:
      return false;
    case Progress::none:
      return Clock::now() < output_pace_.deadline();
    case Progress::some:
    case Progress::more:
      return true;
  }
  return false;
}

Wait Connection::time_out(Responder& responder) {
  const bool has_begun = phase_ == Phase::body || !input_.view().empty();
  const bool mid_request = phase_ != Phase::closing && has_begun && output_bytes() == 0;
  if (mid_request) {
    refuse(responder, {408, "timeout", "the request did not arrive in time"});
    static_cast<void>(flush());  // as far as it goes: this client has had its time
  }
  return {};
}

Wait Connection::wait_for_input() {
  if (phase_ == Phase::body) return {Wait::For::input, input_pace_.deadline(), false};
  if (!input_.view().empty()) return {Wait::For::input, *input_deadline_, false};
  if (input_.room() > kIdleBufferBytes) input_.release();
  if (output_.capacity() > kIdleBufferBytes) free_buffer(output_);
  return {Wait::For::input, {}, true};
}

/// The last answer has been sent. A client that is still sending would never read it if the connection
/// closed now: what it sends is dropped, within bounds, until it has seen that nobody listens.
Wait Connection::drain() {
  if (!drains_ || shared_.stopping) return {};
  if (!write_ended_) {
    transport_.end_sending();
    write_ended_ = true;
    input_deadline_ = Clock::now() + shared_.limits.drain_timeout;
  }
  for (int reads = 0; drained_ < shared_.limits.drain_bytes; ++reads) {
    if (reads == kDrainsPerTurn) return {Wait::For::turn, {}, false};
    input_.release();
    switch (receive()) {
      case Progress::failed:
        return {};
      case Progress::none:
        return {Wait::For::input, *input_deadline_, false};
      case Progress::some:
      case Progress::more:
        drained_ += input_.view().size();
    }
  }
  return {};
}

/// If that fails, the body stays in memory.
[[gnu::noinline]] void Connection::move_to_spool() {
  if (upload_) return upload_->move_to_spool(shared_.spools);
  may_spool_answer_ = false;
  const std::size_t of_output = std::min(written_, output_.size());
  auto spool = Spool::create(shared_.spools, output_bytes() - written_);
  if (!spool || !spool->append(std::string_view(output_).substr(of_output)) ||
      (large_body_ && !spool->append(std::string_view(*large_body_).substr(written_ - of_output))))
    return;
  spooled_answer_ = std::move(spool);
  free_buffer(output_);
  large_body_.reset();
  written_ = 0;
  output_waits_ = false;
  answer_share_.release();
  if (read_spool() == Progress::failed) end_without_body();
}

/// Refills the empty output. Until the last piece, that leaves no room for the next answer.
[[gnu::noinline]] Connection::Progress Connection::read_spool() {
  static_assert(kKeptBufferBytes >= kFlushBytes);
  const bool is_read = spooled_answer_->take(kKeptBufferBytes, output_);
  if (!is_read) output_.clear();
  if (!is_read || spooled_answer_->size() == 0) spooled_answer_.reset();
  return is_read ? Progress::more : Progress::failed;
}

/// some: all output is sent; none: the client does not take it now; more: it does, but others have waited.
[[gnu::flatten]] Connection::Progress Connection::flush() {
  const std::size_t end_of_turn = written_ + kSentPerTurn;
  while (written_ < output_bytes()) {
    if (written_ >= end_of_turn) return Progress::more;
    const bool in_body = written_ >= output_.size();
    const auto piece = in_body ? std::string_view(*large_body_).substr(written_ - output_.size())
                               : std::string_view(output_).substr(written_);
    const auto sent = transport_.send(piece.substr(0, kSentPerTurn), !in_body && large_body_ != nullptr);
    if (sent.status == Transport::Status::closed) return Progress::failed;
    if (sent.status != Transport::Status::done) {
      const auto now = Clock::now();
      output_waits_ ? output_pace_.update(written_, now) : output_pace_.begin(written_, now);
      output_waits_ = true;
      return Progress::none;
    }
    written_ += sent.bytes;
    effort_ += kEffortPerTransfer + sent.bytes;
  }
  output_.clear();
  if (output_.capacity() > kKeptBufferBytes) free_buffer(output_);
  large_body_.reset();
  written_ = 0;
  output_waits_ = false;
  answer_share_.release();
  return spooled_answer_ ? read_spool() : Progress::some;
}

/// some: input came; none: not now; failed: the client has closed or is gone.
[[gnu::flatten]] Connection::Progress Connection::receive() {
  std::array<char, kReadBytes> piece;
  const bool is_large_body = upload_ != nullptr;
  char* const room = is_large_body ? input_.room(kUploadReadBytes) : piece.data();
  const std::size_t size = is_large_body ? kUploadReadBytes : piece.size();
  const auto received = transport_.receive(room, size);
  if (received.status == Transport::Status::closed) return Progress::failed;
  if (received.status != Transport::Status::done) {
    is_readable_ = false;
    return Progress::none;
  }
  effort_ += kEffortPerTransfer + received.bytes;
  is_large_body ? input_.add(received.bytes) : input_.append({room, received.bytes});
  // The system says when there is more, but not again that the client has ended. Of a large body more comes
  // soon.
  is_readable_ = !received.is_drained || has_ended_ || is_large_body;
  return Progress::some;
}

}  // namespace dkv::http
