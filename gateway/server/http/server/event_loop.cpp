#include "gateway/server/http/server/event_loop.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sched.h>
#include <system_error>

#include "gateway/server/http/server/pressure.hpp"

namespace dkv::http {

namespace {

using namespace std::chrono_literals;

/// Connections accepted before the others are looked at again.
constexpr std::size_t kAcceptsPerTurn = 64;
/// At the connection limit, strangers may keep one connection in so many.
constexpr std::size_t kStrangersShare = 10;
/// The listener pauses while other loops have yet to close more than one connection in so many.
constexpr std::size_t kExcessShare = 100;
/// A request that runs for this part of its timeout waits for a lock, a quota or a dead shard.
constexpr int kLongRunDivisor = 5;
/// A client that only ends its sending does so at once, and still reads its answer. One that has waited for
/// so long first has given up.
constexpr std::chrono::milliseconds kHalfCloseTime{100};
/// Between the attempts of a scan that needs an unavailable shard.
constexpr std::chrono::milliseconds kUnavailablePause{100};
/// The first clients should work on their answers while the loop writes the next ones.
constexpr std::size_t kAnswersPerBatch = 8;
static_assert(kAnswersPerBatch <= SocketBatch::kCapacity && SocketBatch::kReadBytes == kUncountedBytes);
/// With more connections due, input stays in the kernel until their turn, and takes none of our memory.
constexpr std::size_t kMaxReadAhead = 256;
/// Each change is told once, so that nothing has to be set anew between requests.
constexpr std::uint32_t kAllChanges = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;

int create_epoll() {
  const int epoll = ::epoll_create1(EPOLL_CLOEXEC);
  if (epoll < 0) throw std::system_error(errno, std::system_category(), "epoll");
  return epoll;
}

}  // namespace

EventLoop::EventLoop(std::size_t number, LoopGroup& loops, int listener, Shared& shared, Options options,
                     Api& api, Backend& backend, ToWorker to_worker)
    : number_(number),
      loops_(loops),
      shared_(shared),
      options_(std::move(options)),
      shard_names_(api.shard_names()),
      backend_(backend),
      to_worker_(std::move(to_worker)),
      epoll_(create_epoll()),
      listener_(
          listener, epoll_.get(), [this](int fd) { return admit(fd); },
          [this] { return make_room(nullptr, false); }),
      busy_poll_(options_.cores, loops.size()),
      responder_(api, shared) {
  if (!watch_descriptor(epoll_.get(), EPOLL_CTL_ADD, mailbox_.bell(), EPOLLIN | EPOLLET))
    throw std::system_error(errno, std::system_category(), "epoll");
}

EventLoop::~EventLoop() { end(); }

void EventLoop::start(std::unique_ptr<SocketBatch> batch) {
  batch_ = std::move(batch);
  options_.run_loop(number_, this);
  runs_ = true;
}

void EventLoop::stop() {
  mailbox_.post([](Mailbox::Mail& mail) { mail.stops = true; });
}

void EventLoop::end() {
  if (!std::exchange(runs_, false)) return;
  stop();
  mailbox_.expect_other_reader();
  options_.run_loop(number_, nullptr);
  batch_.reset();
  before_turn(true);
  read_mail();
  while (mailbox_.has_replies()) on_reply(mailbox_.next_reply());
  for (auto busy = connections_.busy(); !busy.empty(); busy = connections_.busy()) {
    std::ranges::stable_partition(busy, [](const Held* held) { return held->call != nullptr; });
    for (Held* held : busy) {
      if (held->call_id != 0) {
        give_up(*held);
      } else {
        held->exchange().has_reply() ? serve(*held, false) : void(let_go(*held));
      }
    }
  }
  streams_.end_turn();
  submit();
}

void EventLoop::tell(const WatchNews& news) {
  if (news.bytes != 0) backend_.tell_watcher(WatchTaken{news.watch, news.bytes});
  if (QueueTakes::owns(news.watch)) return QueueTakes::post(news, mailbox_);
  WatchNews brief;
  brief.watch = news.watch;
  brief.kind = news.kind;
  brief.shard = news.shard;
  mailbox_.post([&](Mailbox::Mail& mail) { mail.news.push_back(std::move(brief)); });
}

// ---- turns ----

/// Until the next deadline.
std::chrono::nanoseconds EventLoop::patience() {
  const auto until = std::min({connections_.wake_at(), listener_.wake_at(), calls_.wake_at(),
                               shared_.room.wake_at(), waits_.wake_at(), streams_.wake_at()});
  const auto now = Clock::now();
  if (connections_.due_count() != 0 || until <= now || mailbox_.has_replies()) return 0ns;
  if (busy_poll_.polls(now)) {
    ::sched_yield();  // the client may be waiting for this processor
    return 0ns;
  }
  if (!mailbox_.may_sleep()) return 0ns;
  return std::min<std::chrono::nanoseconds>(until - now, Slice::kLongestSleep);
}

void EventLoop::before_turn(bool is_readable) {
  slice_.begin();
  streams_.check_deadlines();
  read_mail();
  if (is_readable) read_events();
  serve_due();
  send_batch();
  listener_.resume(slice_.now());
  submit();
}

void EventLoop::after_turn() {
  slice_.begin();
  streams_.check_deadlines();
  read_mail();
  if (slice_.has_stalled()) read_events();  // a reply may lead to another call, whose client has left
  answer_replies();
  expire();
  send_batch();
  streams_.end_turn();
  submit();
}

void EventLoop::read_mail() {
  std::optional<Mailbox::Mail> mail = mailbox_.read();
  if (waits_.have_users_changed()) review_waits();
  if (mail) take_mail(*mail);
}

[[gnu::noinline]] void EventLoop::take_mail(Mailbox::Mail& mail) {
  for (const WatchNews& news : mail.news) waits_.prefixes().on_news(news);
  for (const QueueNews& news : mail.queue_news) waits_.takes().on_news(news);
  for (const int fd : mail.revoked_waits) {
    if (Held* held = connections_.find(fd); held != nullptr && held->waiting != nullptr) review_wait(*held);
  }
  if (mail.stops && is_listening()) begin_stop();
  for (auto& [connection, wait] : mail.connections) {
    // Either call reports what has happened while the connection was away.
    if (watch_descriptor(epoll_.get(), EPOLL_CTL_MOD, connection->fd(), kAllChanges) ||
        watch_descriptor(epoll_.get(), EPOLL_CTL_ADD, connection->fd(), kAllChanges))
      settle(connections_.add(std::move(connection)), wait);
  }
  for (ConnectionPtr& newcomer : mail.newcomers) make_room(std::move(newcomer), true);
  if (!mail.newcomers.empty()) loops_.mailbox(0).post([](Mailbox::Mail& first) { first.may_accept = true; });
  if (mail.may_accept) listener_.shorten_pause();
  for (RoomQueue::Turn& turn : mail.turns) on_turn(turn);
  if (!mail.is_room_stalled) return;
  relieve_pressure(connections_, shared_, slice_.now() - options_.call_timeout / kLongRunDivisor);
  streams_.relieve_pressure();
}

void EventLoop::read_events() {
  std::array<epoll_event, 256> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  bool has_connections = false;
  for (int i = 0; i < count; ++i) {
    const auto& event = events[static_cast<std::size_t>(i)];
    if (Held* held = connections_.find(event.data.fd)) on_events(*held, event.events);
    if (event.data.fd == listener_.descriptor()) has_connections = true;
  }
  if (connections_.due_count() != 0) busy_poll_.received(slice_.now());
  const auto reported = std::span(events).first(static_cast<std::size_t>(std::max(count, 0)));
  const bool is_late = slice_.has_stalled();
  if (batch_ && count > 0) read_ahead(reported);
  if (has_connections) listener_.accept(kAcceptsPerTurn);
  if (is_late) catch_up(reported, count < 0 || reported.size() == events.size() || has_connections);
}

/// Marks the connections whose input may have arrived during a stall. The stall is over when epoll and the
/// listener have nothing more, or when every connection could have been reported.
[[gnu::noinline]] void EventLoop::catch_up(std::span<const epoll_event> events, bool has_more) {
  for (const epoll_event& event : events) {
    const Held* held = connections_.find(event.data.fd);
    if (held == nullptr || (event.events & EPOLLIN) == 0) continue;
    held->exchange().may_be_cancelled = true;
    if (held->stream != nullptr) streams_.catch_up(*held->stream);
  }
  if (has_more && ++rounds_since_stall_ <= options_.max_connections / kAcceptsPerTurn) return;
  rounds_since_stall_ = 0;
  slice_.forget_stall();
}

/// Reads the requests of idle connections in batches. They are served in the usual order. Only those that are
/// due may be read: epoll does not report input that has already been taken.
void EventLoop::read_ahead(std::span<const epoll_event> events) {
  if (connections_.due_count() > kMaxReadAhead) return;
  for (const epoll_event& event : events) {
    const Held* held = connections_.find(event.data.fd);
    if (held == nullptr || !held->is_due || !held->is_idle || !held->connection->reads_next()) continue;
    batch_->receive(held->fd);
    if (!batch_->is_full()) continue;
    receive_batch();
    if (slice_.is_over()) return;
  }
  receive_batch();
}

void EventLoop::receive_batch() {
  for (const auto& [fd, bytes] : batch_->run()) {
    if (bytes.empty()) continue;
    Connection& connection = *connections_.find(fd)->connection;
    connection.add_input(bytes);
    slice_.spend(connection.take_effort());
  }
}

/// Those that become due again meanwhile wait for the next slice.
void EventLoop::serve_due() {
  for (std::size_t count = connections_.due_count(); count > 0; --count) {
    Held* held = connections_.pop_due();
    if (held == nullptr) continue;
    if (held->call_id == 0) {
      serve(*held, false);
    } else if (held->waiting != nullptr &&
               (held->connection->has_ended() || held->connection->must_give_way())) {
      review_wait(*held);
    }
    if (unsent_.size() == kAnswersPerBatch) send_batch();
    if (slice_.is_over()) return;
  }
}

/// The answers that do not fit into the slice wait among the due connections, where senders take turns.
void EventLoop::answer_replies() {
  if (!mailbox_.has_replies()) return;
  do {
    on_reply(mailbox_.next_reply());
    if (!mailbox_.has_replies()) break;
    if (unsent_.size() == kAnswersPerBatch) send_batch();
    defers_answers_ = slice_.is_over();
  } while (true);
  defers_answers_ = false;
  send_batch();
  slice_.read_clock();
  busy_poll_.answered(slice_.now());
}

/// Leaves out those that have been served or closed meanwhile. It may close others, so keep no Held across
/// it.
[[gnu::noinline]] void EventLoop::send_batch() {
  if (unsent_.empty()) return;
  for (const int fd : unsent_) {
    Held* held = connections_.find(fd);
    if (held == nullptr || held->awaits != Wait::For::batch) continue;
    held->awaits = Wait::For::turn;
    batch_->send(fd, held->connection->answer());
  }
  unsent_.clear();
  for (const auto& [fd, bytes] : batch_->run()) {
    Held& held = *connections_.find(fd);
    held.connection->note_sent(bytes.size());
    serve(held, false);
  }
}

void EventLoop::expire() {
  if (slice_.now() < connections_.wake_at()) return;
  for (Held* held : connections_.find_late(slice_.now())) {
    if (held->call_id != 0) {
      give_up(*held);
    } else if (held->stream != nullptr || held->call != nullptr) {
      serve(*held, true);
    } else {
      held->is_idle || !is_listening() ? void(let_go(*held)) : serve(*held, true);
    }
  }
}

void EventLoop::submit() {
  if (has_other_loops_) loops_.publish(number_, connections_);
  shared_.room.resume(slice_.now());
  waits_.tend();
  calls_.submit();
}

/// Closing the listener resets the connections in its backlog, whose clients may have sent a request already.
void EventLoop::begin_stop() {
  listener_.accept(options_.max_connections);
  listener_.close();
  connections_.begin_stop();
  waits_.begin_stop();
  streams_.begin_stop();
  review_waits();
}

// ---- connections ----

/// Returns false if other loops must make room before the next one.
bool EventLoop::admit(int fd) {
  auto connection = std::make_unique<Connection>(fd, shared_);
  connection->exchange().may_be_cancelled = slice_.has_stalled();
  if (shared_.open > shared_.allowed_connections()) {
    make_room(std::move(connection), false);
    return shared_.open <= shared_.allowed_connections() + options_.max_connections / kExcessShare ||
           shared_.stopping;
  }
  // Loops with equally few take turns.
  const std::size_t first = (last_dealt_ + 1) % loops_.size();
  last_dealt_ = first;
  for (std::size_t step = 1; step < loops_.size(); ++step) {
    const std::size_t loop = (first + step) % loops_.size();
    if (shared_.open_by_loop[loop] < shared_.open_by_loop[last_dealt_]) last_dealt_ = loop;
  }
  deal(std::move(connection), last_dealt_);
  return true;
}

void EventLoop::deal(ConnectionPtr connection, std::size_t loop) {
  connection->assign(loop);
  const Wait wait = connection->first_wait();
  if (loop != number_) return loops_.mailbox(loop).add(std::move(connection), wait);
  if (watch_descriptor(epoll_.get(), EPOLL_CTL_ADD, connection->fd(), kAllChanges))
    settle(connections_.add(std::move(connection)), wait);
}

/// Closes a connection that can be spared, and gives its place to `newcomer`, which is null if the system has
/// no descriptors left. If another loop has an older one, the task goes there, and the result is false. If no
/// loop has one, the newcomer gets a spare slot or is closed. `is_chosen`: another loop has passed the task
/// to this one.
bool EventLoop::make_room(ConnectionPtr newcomer, bool is_chosen) {
  if (newcomer == nullptr || shared_.open > shared_.allowed_connections()) {
    // A few strangers are normal: every client starts as one. Many must not displace the users.
    const bool has_many_strangers =
        shared_.strangers > std::max<std::size_t>(options_.max_connections / kStrangersShare, 1);
    Held* held = has_many_strangers ? connections_.oldest_stranger() : connections_.longest_idle();
    loops_.publish(number_, connections_);
    const auto loop = is_chosen && held != nullptr ? number_ : loops_.find_oldest(has_many_strangers);
    if (loop && *loop != number_) {
      loops_.mailbox(*loop).post([&](Mailbox::Mail& mail) { mail.newcomers.push_back(std::move(newcomer)); });
      return false;
    }
    if (newcomer != nullptr && !has_many_strangers) {
      if (!find_slot(newcomer->slot())) return false;
    } else {
      if (held == nullptr) return false;
      displace(*held, newcomer ? &newcomer->slot() : nullptr);
    }
  }
  if (newcomer != nullptr) deal(std::move(newcomer), number_);
  if (has_other_loops_) loops_.publish(number_, connections_);
  return true;
}

/// For a connection beyond the limit. A sender with many connections gets no spare slot, and does not
/// displace a connection that a light sender has just opened or used.
bool EventLoop::find_slot(ConnectionSlot& slot) {
  const ConnectionLimits& limits = shared_.limits;
  Held* held =
      connections_.longest_idle_unprotected(slice_.now() - limits.head_timeout + limits.idle_timeout);
  if (held == nullptr && slot.is_light()) {
    if (slot.take_spare()) return true;
    held = connections_.longest_idle();
  }
  if (held != nullptr) displace(*held, &slot);
  return held != nullptr;
}

/// Closes a connection. If its slot is a spare one, so is that of `heir`, which may be null.
void EventLoop::displace(Held& held, ConnectionSlot* heir) {
  const bool was_spare = let_go(held)->slot().is_spare();
  if (was_spare && heir != nullptr) heir->take_spare();
}

/// Closes it, unless somebody takes it.
[[gnu::noinline]] ConnectionPtr EventLoop::let_go(Held& held) {
  if (held.waiting != nullptr) waits_.abandon(held);
  if (held.stream != nullptr) streams_.release(*held.stream);
  return connections_.remove(held);
}

[[gnu::always_inline]] inline void EventLoop::on_events(Held& held, std::uint32_t events) {
  // A connection that returns from a worker reports all that is ready. Sending it back for what it does not
  // wait for would spin.
  if (events == EPOLLOUT && held.awaits == Wait::For::input) return;
  const bool has_ended = (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
  const bool has_input = (events & ~std::uint32_t{EPOLLOUT}) != 0;
  if (held.stream != nullptr) return streams_.on_events(*held.stream, has_input, has_ended);
  if (has_ended) on_hang_up(held, events);
  if (has_input) held.connection->expect_input(has_ended);
  const bool is_only_input = (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) == 0;
  if (is_only_input && held.awaits == Wait::For::output) return;
  connections_.make_due(held);
}

/// Drops a request that has not begun, if its client has gone.
[[gnu::noinline]] void EventLoop::on_hang_up(Held& held, std::uint32_t events) {
  const bool is_reset = (events & (EPOLLHUP | EPOLLERR)) != 0;
  slice_.read_clock();  // a stall may have begun just before epoll was read
  if (is_reset) held.exchange().may_be_cancelled = true;
  if (held.call_id == 0) return;
  if (held.ticket) held.ticket->has_ended = true;
  if (!is_reset && (held.connection->has_ended() || slice_.now() < held.exchange().asked_at + kHalfCloseTime))
    return;
  if (held.waiting == nullptr) shared_.room.note_leaver(held.exchange().sender, slice_.now());
  if (held.awaits == Wait::For::room) {
    held.is_paused = false;
    return connections_.await(held, slice_.now());
  }
  held.exchange().abandon();
}

void EventLoop::serve(Held& held, bool timed_out) {
  if (held.call != nullptr) return streams_.finish(*held.call);
  if (held.stream != nullptr) return streams_.serve(*held.stream, timed_out);
  Connection& connection = *held.connection;
  if (connection.has_slow_work() || connection.is_in_handshake()) return to_worker_(let_go(held), timed_out);
  const Wait wait = connection.serve(responder_, timed_out, batch_ && unsent_.size() < kAnswersPerBatch);
  slice_.spend(connection.take_effort());
  settle(held, wait);
}

[[gnu::flatten]] void EventLoop::settle(Held& held, const Wait& wait) {
  held.awaits = wait.what;
  switch (wait.what) {
    case Wait::For::reply:
      return ask(held);
    case Wait::For::calls:
      return streams_.open(held);
    case Wait::For::thread:
      return to_worker_(let_go(held), false);
    case Wait::For::turn:
      return connections_.await_turn(held);
    case Wait::For::batch:
      unsent_.push_back(held.fd);
      return connections_.await(held, Clock::time_point::max());
    case Wait::For::room:
      return await_room(held);
    case Wait::For::input:
    case Wait::For::output:
      if (wait.idle) return connections_.await_idle(held, slice_.now() + shared_.limits.idle_timeout);
      return connections_.await(held, wait.deadline);
    case Wait::For::nothing:
    case Wait::For::events:  // is for workers alone
      break;
  }
  let_go(held);
}

// ---- room ----

[[gnu::noinline]] void EventLoop::await_room(Held& held) {
  held.is_paused = held.connection->need().is_pause();
  calls_.hold(held, slice_.now() + (held.is_paused ? kUnavailablePause : options_.queue_timeout));
  held.exchange().asked_at = slice_.now();
  if (held.is_paused) return;
  held.ticket = std::make_shared<RoomQueue::Ticket>(RoomQueue::Request{
      held.connection->need(), held.exchange().sender, slice_.now(), number_, held.call_id});
  held.ticket->has_ended = held.connection->has_ended();
  shared_.room.add(held.ticket);
}

void EventLoop::on_turn(RoomQueue::Turn& turn) {
  if (PrefixWaits::owns(turn.id)) return waits_.prefixes().on_turn(turn);
  Held* held = calls_.sender_of(turn.id);
  if (held == nullptr) return;
  if (!turn.share) return connections_.await(*held, slice_.now());
  held->ticket.reset();
  if (held->call != nullptr) return streams_.take_turn(*held->call, std::move(turn.share));
  held->connection->take_turn(turn);
  held->call_id = 0;
  held->awaits = Wait::For::turn;
  connections_.await_turn(*held);
}

// ---- calls ----

void EventLoop::ask(Held& held) {
  Exchange& exchange = held.exchange();
  // Before the key, so that its reply comes first. Another loop's first reply might come later.
  if (!exchange.batch && (shard_names_.claim_refresh(slice_.now()) || !has_asked_for_names_)) ask_for_names();
  if (exchange.waiting() != nullptr) return begin_wait(held);
  calls_.ask(held, slice_.now());
}

[[gnu::noinline]] void EventLoop::ask_for_names() {
  has_asked_for_names_ = true;
  calls_.add(ShardNames::question());
}

/// A request for a prefix or a job waits on the loop of its prefix.
[[gnu::noinline]] void EventLoop::begin_wait(Held& held) {
  Exchange& exchange = held.exchange();
  exchange.running.release();
  const bool is_shared = exchange.batch || exchange.waiting()->take;
  const std::size_t loop =
      is_shared && is_listening() ? waits_.prefixes().loop_of(exchange.awaited().key) : number_;
  if (loop == number_) return waits_.begin(held);
  loops_.mailbox(loop).add(let_go(held), {Wait::For::reply, {}, false});
}

/// After such a wait, the connection's own loop sends the answer.
[[gnu::noinline]] bool EventLoop::returns_home(Held& held) {
  const std::size_t home = held.connection->loop();
  if (home == number_ || !is_listening()) return false;
  watch_descriptor(epoll_.get(), EPOLL_CTL_DEL, held.fd, 0);
  loops_.mailbox(home).add(let_go(held), {Wait::For::turn, {}, false});
  return true;
}

[[gnu::always_inline]] inline void EventLoop::on_reply(CallPtr call) {
  const std::uint64_t id = call->reply.request_id;
  if (id == CallQueue::kNoSender) {
    shard_names_.learn(call->reply);
  } else if (PrefixWaits::owns(id)) {
    QueueTakes::owns(id) ? waits_.takes().on_reply(std::move(call))
                         : waits_.prefixes().on_reply(std::move(call->reply));
    slice_.read_clock();  // a listing may be large
  } else if (Held* held = calls_.sender_of(id)) {
    answer(*held, std::move(call));
  }
}

void EventLoop::answer(Held& held, CallPtr call) {
  held.exchange().take(std::move(call));
  if (held.waiting != nullptr && (waits_.continues(held) || returns_home(held))) return;
  if (calls_.continues(held)) return;
  held.call_id = 0;
  defers_answers_ ? connections_.await_turn(held) : serve(held, false);
}

/// The deadline of a connection with a call id has passed.
void EventLoop::give_up(Held& held) {
  if (held.awaits == Wait::For::room) {
    if (held.call != nullptr) return resume(held);
    held.ticket.reset();
    if (!std::exchange(held.is_paused, false) || !is_listening()) held.connection->give_up_need(responder_);
    return resume(held);
  }
  if (std::exchange(held.is_paused, false))
    return is_listening() && calls_.repeats(held) ? void() : resume(held);
  const Waiting* waiting = held.waiting;
  const bool is_owed_reply = waiting == nullptr || waiting->is_asking;
  if (!is_owed_reply && !waiting->ended) return waits_.time_out(held);
  if (waiting != nullptr && waits_.extends(held)) return;
  if (is_owed_reply && is_listening() && calls_.extends(held)) return;
  held.exchange().forwarding.time_out();
  held.exchange().abandon();
  const Error error = is_owed_reply ? calls_.timeout_error(held) : *waiting->ended;
  answer(held, answered_call({held.call_id, error}));
}

/// Sends the refusal that the connection has, or repeats its scan.
void EventLoop::resume(Held& held) {
  held.call_id = 0;
  serve(held, false);
}

void EventLoop::review_wait(Held& held) {
  if (auto error = waits_.review(held)) answer(held, answered_call({held.call_id, std::move(*error)}));
}

void EventLoop::review_waits() {
  for (Held* held : connections_.busy()) {
    if (held->waiting != nullptr) review_wait(*held);
  }
}

}  // namespace dkv::http
