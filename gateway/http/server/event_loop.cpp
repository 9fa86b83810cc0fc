#include "gateway/http/server/event_loop.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <system_error>
#include <unistd.h>

#include "messages/no_reply.hpp"

namespace dkv::http {

namespace {

using namespace std::chrono_literals;

/// Connections accepted before the others are looked at again.
constexpr int kAcceptsPerTurn = 64;
/// How long to let be when the system has no descriptors left: the listener would report itself forever.
constexpr std::chrono::milliseconds kAcceptPause{50};
/// At the connection limit, strangers may keep one connection in so many.
constexpr std::size_t kStrangersShare = 10;
/// Deadlines may be missed by this: to look for them takes time.
constexpr std::chrono::milliseconds kDeadlineSlack{5};
/// A question's request id ends with its connection's descriptor. The names of shards are asked for as 0.
constexpr int kDescriptorBits = 24;
constexpr std::uint64_t kNamesQuestion = 0;
/// Whoever passes a request on ends it after the same time, and may say more of it.
constexpr std::chrono::milliseconds kForwardSlack{500};
/// Reads that the backend is asked at a time: each reply may hold a value of the largest size.
constexpr std::size_t kMostReads = 64;
/// Reads that take longer are waiting in their shard, within its memory, and must not delay the others.
constexpr std::chrono::milliseconds kReadWindow{5};
/// How often a secure node looks for changed users while requests wait.
constexpr std::chrono::milliseconds kWaitReview{250};
/// A stopping node closes a connection whose client has neither sent nor taken anything for this long.
constexpr std::chrono::milliseconds kStopSilence{500};
/// After so long the loop leaves its thread to the actors, so that a flood of requests cannot delay leases.
constexpr std::chrono::milliseconds kSlice{1};

/// Writes wait so long for others that are likely to come: those of clients whose last ones were answered
/// together. One sync of the disk is then for all of them.
constexpr std::chrono::microseconds kGatherTime{100};

unsigned usable_processors() {
  cpu_set_t usable;
  return ::sched_getaffinity(0, sizeof usable, &usable) == 0 ? static_cast<unsigned>(CPU_COUNT(&usable)) : 1;
}

/// False when the system has no memory for it.
bool watch(int epoll, int operation, int fd, std::uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.fd = fd;
  return ::epoll_ctl(epoll, operation, fd, &event) == 0;
}

Error internal_error() {
  return {Errc::internal, "internal server error; the outcome of the request is unknown"};
}

/// Each change is told once, so that nothing has to be set anew between requests.
constexpr std::uint32_t kAllChanges = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;

}  // namespace

EventLoop::EventLoop(int listener, Shared& shared, Options options, Api& api, Backend& backend,
                     ToWorker to_worker)
    : listener_(listener),
      shared_(shared),
      options_(std::move(options)),
      api_(api),
      backend_(backend),
      to_worker_(std::move(to_worker)),
      busy_poll_(usable_processors()),
      responder_(api, shared) {
  const bool watches = watch(epoll_.get(), EPOLL_CTL_ADD, listener_.get(), EPOLLIN) &&
                       watch(epoll_.get(), EPOLL_CTL_ADD, mailbox_.bell(), EPOLLIN | EPOLLET);
  if (!watches) throw std::system_error(errno, std::system_category(), "epoll");
}

EventLoop::~EventLoop() { end(); }

void EventLoop::start() {
  options_.run_loop(this);
  runs_ = true;
}

void EventLoop::stop() { mailbox_.stop(); }

void EventLoop::end() {
  if (!runs_) return;
  stop();
  runs_ = false;
  options_.run_loop(nullptr);
  mailbox_.end();
  run();
}

// ---- the loop ----

/// The last turns, after the host has given up the loop.
void EventLoop::run() {
  while (!ends_) {
    const std::chrono::nanoseconds time = patience();
    const timespec limit{time / 1s, (time % 1s).count()};
    pollfd input{descriptor(), POLLIN, 0};
    before_turn(::ppoll(&input, 1, time < 0ns ? nullptr : &limit, nullptr) > 0);
    after_turn();
  }
}

void EventLoop::before_turn(bool is_readable) {
  const auto now = Clock::now();
  read_mail();
  if (is_readable) read_events(now);
  serve_due(now + kSlice);
  resume_accepting(now);
  submit();
}

void EventLoop::after_turn() {
  read_mail();
  const auto now = Clock::now();
  answer_replies(now + kSlice);
  expire(now);
  submit();
}

void EventLoop::read_events(Clock::time_point now) {
  std::array<epoll_event, 256> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  bool has_connections = false;
  for (int i = 0; i < count; ++i) {
    const auto& event = events[static_cast<std::size_t>(i)];
    event.data.fd == listener_.get() ? void(has_connections = true) : on_events(event.data.fd, event.events);
  }
  if (!due_.empty()) busy_poll_.received(now);
  if (has_connections) accept_all();
}

/// Until the next deadline.
std::chrono::nanoseconds EventLoop::patience() {
  auto until = std::min(look_at_busy_, prefix_waits_.wake_at());
  if (!idle_.empty()) until = std::min(until, idle_.front().deadline);
  if (accepts_again_) until = std::min(until, *accepts_again_);
  if (!writes_.empty()) until = std::min(until, gathers_until_);
  if (!waiting_reads_.empty()) until = std::min(until, read_window_ends_);
  if (!waiting_batches_.empty()) until = std::min(until, refuses_batches_at_);
  if (shared_.access != nullptr && shared_.waits != 0) until = std::min(until, Clock::now() + kWaitReview);
  if (!due_.empty() || !mail_.replies.empty() || may_submit()) return 0ns;
  if (busy_poll_.polls(Clock::now())) {
    ::sched_yield();  // the client may be waiting for this processor
    return 0ns;
  }
  if (!mailbox_.may_sleep()) return 0ns;
  if (until == Clock::time_point::max()) return -1ns;
  return std::clamp<std::chrono::nanoseconds>(until - Clock::now(), 0ns, 1min);
}

void EventLoop::read_mail() {
  mailbox_.read(mail_);
  const std::uint64_t generation = shared_.access != nullptr ? shared_.access->generation() : 0;
  if (std::exchange(reviewed_generation_, generation) != generation) review_waits();
  for (const WatchNews& news : mail_.news) prefix_waits_.on_news(news);
  mail_.news.clear();
  if (mail_.stops && !std::exchange(stops_, true)) begin_stop();
  for (auto& [connection, wait] : mail_.connections) {
    // What happened while it was away was told to nobody: it is told anew.
    if (watch(epoll_.get(), EPOLL_CTL_MOD, connection->fd(), kAllChanges))
      settle(hold(std::move(connection)), wait);
  }
  mail_.connections.clear();
  if (!std::exchange(ends_, mail_.ends) && ends_) {
    answer_replies(Clock::time_point::max());
    while (!busy_.empty()) busy_.front().question != 0 ? give_up(busy_.begin()) : void(let_go(busy_.begin()));
  }
}

void EventLoop::answer_replies(Clock::time_point until) {
  auto& replies = mail_.replies;
  while (answered_replies_ < replies.size()) {
    answer(std::move(replies[answered_replies_++]));
    const auto now = Clock::now();
    busy_poll_.answered(now);
    if (now >= until) break;
  }
  // Erasing after each slice would move a long queue many times.
  if (answered_replies_ * 2 < replies.size()) return;
  replies.erase(replies.begin(), replies.begin() + static_cast<std::ptrdiff_t>(answered_replies_));
  answered_replies_ = 0;
}

// ---- accepting ----

void EventLoop::accept_all() {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    if (!accept_one()) return;
  }
}

bool EventLoop::accept_one() {
  const int fd = ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC);
  if (fd >= 0) {
    admit(fd);
    return true;
  }
  switch (errno) {
    case EAGAIN:
      return false;
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
    case ENOMEM:
      if (make_room()) return true;
      pause_accepting();
      return false;
    default:
      return true;  // of that one connection, which is gone (accept(2), "Error handling")
  }
}

void EventLoop::admit(int fd) {
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  auto connection = std::make_unique<Connection>(fd, shared_);
  if (shared_.open > options_.max_connections && !make_room()) return;
  if (!watch(epoll_.get(), EPOLL_CTL_ADD, fd, kAllChanges)) return;
  const Wait wait = connection->first_wait();
  await(hold(std::move(connection)), wait.deadline, wait.idle);
}

void EventLoop::pause_accepting() {
  watch(epoll_.get(), EPOLL_CTL_MOD, listener_.get(), 0);
  accepts_again_ = Clock::now() + kAcceptPause;
}

void EventLoop::resume_accepting(Clock::time_point now) {
  if (!accepts_again_ || now < *accepts_again_) return;
  accepts_again_.reset();
  if (!stops_) watch(epoll_.get(), EPOLL_CTL_MOD, listener_.get(), EPOLLIN);
}

/// Closes one connection, if one can be spared.
bool EventLoop::make_room() {
  // A few strangers are normal: every client starts as one. Many must not displace the users.
  if (shared_.strangers > std::max<std::size_t>(options_.max_connections / kStrangersShare, 1)) {
    while (!strangers_.empty()) {
      const auto held = strangers_.extract(strangers_.begin()).mapped();
      if (!held->connection->is_stranger()) continue;
      let_go(held);
      return true;
    }
    return false;
  }
  if (idle_.empty()) return false;
  let_go(idle_.begin());
  return true;
}

// ---- connections ----

EventLoop::List::iterator EventLoop::hold(ConnectionPtr connection) {
  const int fd = connection->fd();
  busy_.push_back({std::move(connection)});
  const auto held = std::prev(busy_.end());
  if (held->connection->is_stranger()) strangers_.emplace(held->stranger = ++last_stranger_, held);
  return held_[fd] = held;
}

/// Closes it, unless somebody takes it.
ConnectionPtr EventLoop::let_go(List::iterator held) {
  if (held->waiting != nullptr) {  // it is closed to make room
    if (held->connection->batch() == nullptr) cancelled_waits_.push_back(held->question);
    end_wait(*held);
  }
  auto connection = std::move(held->connection);
  held_.erase(connection->fd());
  strangers_.erase(held->stranger);
  (held->is_idle ? idle_ : busy_).erase(held);
  return connection;
}

void EventLoop::await(List::iterator held, Clock::time_point deadline, bool is_idle) {
  List& from = held->is_idle ? idle_ : busy_;
  List& to = is_idle ? idle_ : busy_;
  to.splice(to.end(), from, held);
  held->is_idle = is_idle;
  if (stops_ && held->question == 0) deadline = std::min(deadline, Clock::now() + kStopSilence);
  held->deadline = deadline;
  if (!is_idle) look_at_busy_ = std::min(look_at_busy_, deadline);
}

void EventLoop::on_events(int fd, std::uint32_t events) {
  const auto found = held_.find(fd);
  if (found == held_.end()) return;  // the bell, or one that is elsewhere or closed
  const auto held = found->second;
  // A connection that returns from a worker reports all that is ready. Sending it back for what it does not
  // wait for would spin.
  if (events == EPOLLOUT && held->awaits == Wait::For::input) return;
  if ((events & ~std::uint32_t{EPOLLOUT}) != 0)
    held->connection->expect_input((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
  const bool is_only_input = (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) == 0;
  if (is_only_input && held->awaits == Wait::For::output) return;
  make_due(*held);
}

void EventLoop::make_due(Held& held) {
  if (!std::exchange(held.is_due, true)) due_.push_back(held.connection->fd());
}

/// Those that become due again meanwhile wait for the next slice.
void EventLoop::serve_due(Clock::time_point until) {
  for (std::size_t count = due_.size(); count > 0; --count) {
    const auto found = held_.find(due_.front());
    due_.pop_front();
    if (found == held_.end() || !std::exchange(found->second->is_due, false)) continue;  // it has left
    const auto held = found->second;
    if (held->question == 0) {
      serve(held, false);
    } else if (held->waiting != nullptr && held->connection->has_ended()) {
      review_wait(held);
    }
    if (count > 1 && Clock::now() >= until) return;
  }
}

void EventLoop::serve(List::iterator held, bool timed_out) {
  if (held->connection->has_slow_work() || held->connection->is_in_handshake())
    return to_worker_(let_go(held), timed_out);
  settle(held, held->connection->serve(responder_, timed_out));
}

void EventLoop::settle(List::iterator held, const Wait& wait) {
  held->awaits = wait.what;
  switch (wait.what) {
    case Wait::For::reply:
      return ask(held);
    case Wait::For::thread:
      return to_worker_(let_go(held), false);
    case Wait::For::turn:
      make_due(*held);
      return await(held, Clock::time_point::max(), false);
    case Wait::For::input:
    case Wait::For::output:
      return await(held, wait.deadline, wait.idle);
    case Wait::For::nothing:
    case Wait::For::events:  // is for workers alone
      break;
  }
  let_go(held);
}

void EventLoop::expire(Clock::time_point now) {
  while (!idle_.empty() && idle_.front().deadline <= now) let_go(idle_.begin());
  if (now < look_at_busy_) return;
  std::vector<List::iterator> late;
  look_at_busy_ = Clock::time_point::max();
  for (auto held = busy_.begin(); held != busy_.end(); ++held) {
    held->deadline <= now ? late.push_back(held)
                          : void(look_at_busy_ = std::min(look_at_busy_, held->deadline));
  }
  look_at_busy_ = std::max(look_at_busy_, now + kDeadlineSlack);
  for (const auto held : late) {
    if (held->question != 0) {
      give_up(held);
    } else {
      stops_ ? void(let_go(held)) : serve(held, true);
    }
  }
}

/// Closing the listener resets the connections in its backlog, whose clients may have sent a request already.
void EventLoop::begin_stop() {
  for (std::size_t left = options_.max_connections; left > 0 && accept_one();) --left;
  listener_.close();
  is_listening_ = false;
  review_waits();
  for (const auto& entry : held_) await(entry.second, entry.second->deadline, entry.second->is_idle);
}

// ---- questions to the backend ----

void EventLoop::ask(List::iterator held) {
  const bool waits = held->connection->waiting() != nullptr;
  if (held->connection->batch() != nullptr) return waits ? begin_wait(held) : ask_batch(held);
  const auto now = Clock::now();
  if (auto names = api_.shard_names().question(now)) {
    names->request_id = kNamesQuestion;
    questions_.push_back(std::move(*names));  // before the other: its reply comes first
  }
  if (waits) return begin_wait(held);
  number(*held);
  held->is_passed_on = false;
  if (!kind_of(held->connection->question().code).writes) {
    waiting_reads_.push_back(held->question);
  } else {
    if (writes_.empty()) gathers_until_ = now + kGatherTime;
    writes_.push_back(question_of(*held));
  }
  held->connection->pending().asked_at = now;
  await(held, now + options_.call_timeout, false);
}

void EventLoop::ask_batch(List::iterator held) {
  BatchRequest& batch = *held->connection->batch();
  if ((!batch.needs_room() || waiting_batches_.empty()) && batch.reserve()) return pass_on(held);
  number(*held);
  const auto now = Clock::now();
  auto operations = shared_.bodies.take(batch.memory_bytes());
  if (!operations) return await(held, now, false);  // give_up() refuses it
  if (waiting_batches_.empty()) refuses_batches_at_ = now + kRoomTimeout;
  waiting_batches_.push_back({held->question, std::move(*operations)});
  await(held, now + options_.call_timeout, false);
}

/// Starts the batches whose answers now fit, in order. Refuses them when the queue has stalled.
void EventLoop::resume_batches() {
  for (; !waiting_batches_.empty(); waiting_batches_.pop_front()) {
    const auto held = asker(waiting_batches_.front().question);
    if (held == busy_.end()) continue;  // it has given up
    const auto now = Clock::now();
    if (held->connection->batch()->reserve()) {
      pass_on(held);
      refuses_batches_at_ = now + kRoomTimeout;
    } else if (now >= refuses_batches_at_) {
      await(held, now, false);
    } else {
      return;
    }
  }
}

/// A single key comes here after the node has said that it has executed nothing, so it runs at most once.
void EventLoop::pass_on(List::iterator held, Clock::time_point timeout_from) {
  number(*held);
  held->is_passed_on = true;
  held->connection->pending().asked_at = timeout_from;
  held->connection->pending().is_forwarded = true;
  await(held, timeout_from + options_.call_timeout + kForwardSlack, false);
  add_forward(*held);
}

/// Keeps the deadline, which bounds the number of attempts.
void EventLoop::ask_again(Held& held) {
  number(held);
  held.is_passed_on ? add_forward(held) : questions_.push_back(question_of(held));
}

void EventLoop::add_forward(const Held& held) {
  const BatchRequest* batch = held.connection->batch();
  ClusterRequest call =
      batch != nullptr ? batch->cluster_request() : ClusterRequest{make_call(question_of(held))};
  call.call->request.request_id = held.question;
  call.deadline = held.deadline - kForwardSlack;
  forwards_.push_back(std::move(call));
}

void EventLoop::number(Held& held) {
  held.question = ++last_question_ << kDescriptorBits | static_cast<std::uint64_t>(held.connection->fd());
}

rpc::Request EventLoop::question_of(const Held& held) const {
  auto request = held.connection->question().request();
  request.request_id = held.question;
  return request;
}

void EventLoop::submit_reads() {
  if (reads_ == kMostReads && !waiting_reads_.empty() && Clock::now() >= read_window_ends_) {
    ++read_window_;
    reads_ = 0;
  }
  if (reads_ == 0 && !waiting_reads_.empty()) read_window_ends_ = Clock::now() + kReadWindow;
  questions_.reserve(questions_.size() + std::min(kMostReads - reads_, waiting_reads_.size()));
  for (; reads_ < kMostReads && !waiting_reads_.empty(); waiting_reads_.pop_front()) {
    const auto held = asker(waiting_reads_.front());
    if (held == busy_.end()) continue;  // it has given up
    held->read_window = read_window_;
    ++reads_;
    questions_.push_back(question_of(*held));
  }
}

void EventLoop::end_read(Held& held) {
  if (std::exchange(held.read_window, 0) == read_window_) --reads_;
}

void EventLoop::submit() {
  submit_reads();
  submit_to_node(questions_);
  if (writes_.size() >= answered_writes_ || Clock::now() >= gathers_until_) {
    if (!writes_.empty()) answered_writes_ = 0;
    submit_to_node(writes_);
  }
  resume_batches();
  if (prefix_waits_.wake_at() != Clock::time_point::max())
    prefix_waits_.tend(Clock::now(), {forwards_, cancelled_waits_, mail_.replies});
  submit_forwards();
  if (!cancelled_waits_.empty()) backend_.cancel_waits(std::exchange(cancelled_waits_, {}));
}

void EventLoop::submit_to_node(std::vector<rpc::Request>& requests) {
  for (rpc::Request& request : std::exchange(requests, {})) {
    const std::uint64_t id = request.request_id;
    try {
      backend_.submit_to_node(make_call(std::move(request), to_mailbox()));
    } catch (const std::exception&) {
      answer({id, internal_error()});
    }
  }
}

void EventLoop::submit_forwards() {
  if (forwards_.empty()) return;
  std::vector<std::uint64_t> ids;
  for (const ClusterRequest& forward : forwards_) {
    forward.call->on_reply = to_mailbox();
    ids.push_back(forward.call->request.request_id);
  }
  try {
    backend_.submit_to_cluster(std::exchange(forwards_, {}));
  } catch (const std::exception&) {
    for (const auto id : ids) answer({id, internal_error()});
  }
}

std::function<void(CallPtr)> EventLoop::to_mailbox() {
  return [this](CallPtr call) { mailbox_.add(std::move(call->reply)); };
}

bool EventLoop::may_submit() const {
  return !questions_.empty() || !forwards_.empty() || !cancelled_waits_.empty() ||
         (reads_ < kMostReads && !waiting_reads_.empty());
}

/// Who waits for the reply to a question; the end of busy_ when nobody does any more.
EventLoop::List::iterator EventLoop::asker(std::uint64_t question) {
  const auto found = held_.find(static_cast<int>(question & ((1U << kDescriptorBits) - 1)));
  return found != held_.end() && found->second->question == question ? found->second : busy_.end();
}

void EventLoop::answer(rpc::Reply&& reply) {
  if (reply.request_id == kNamesQuestion) {
    static_cast<void>(api_.shard_names().learn(reply));
    return;
  }
  if (PrefixWaits::owns(reply.request_id)) return prefix_waits_.on_reply(std::move(reply));
  const auto held = asker(reply.request_id);
  if (held == busy_.end()) return;  // it comes too late
  if (held->waiting != nullptr && goes_on_waiting(held, reply)) return;
  if (held->connection->batch() == nullptr) {
    end_read(*held);
    KeyRequest& asked = held->connection->question();
    if (asked.session && reply.session) asked.session->take(*reply.session);
    if (!held->is_passed_on && KeyApi::must_forward(asked, reply)) return pass_on(held);
    asked.has_client_left = held->connection->has_ended();
    if (asked.prepare_next_attempt(reply)) return ask_again(*held);
    if (kind_of(asked.code).writes && !asked.waiting) ++answered_writes_;
  }
  held->question = 0;
  held->connection->take(std::move(reply));
  serve(held, false);
}

/// Without a reply in time.
void EventLoop::give_up(List::iterator held) {
  if (const Waiting* waiting = held->waiting; waiting != nullptr && !waiting->is_asking)
    return waiting->ended ? answer({held->question, *waiting->ended}) : time_out_wait(held);
  const BatchRequest* batch = held->connection->batch();
  const bool has_writes =
      batch != nullptr ? batch->has_writes() : kind_of(held->connection->question().code).writes;
  held->is_passed_on = true;  // there is no time left to forward it
  answer({held->question, rpc::no_reply(has_writes)});
}

}  // namespace dkv::http
