// The event loop's part in requests with `wait`. The backend repeats a key's request until it is answered or
// cancelled. A prefix is read, and if it is unchanged, read again whenever its watch tells something.
#include <algorithm>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "gateway/http/server/event_loop.hpp"

namespace dkv::http {

namespace {

/// Waits and streams leave one connection in so many to other requests.
constexpr std::size_t kSpareConnectionsShare = 10;
/// A watch opens only once all shards answer. A prefix with a hash tag can change before that.
constexpr std::chrono::seconds kUnwatchedPoll{1};
/// Streams number their watches from 1.
constexpr std::uint64_t kWatchOfWait = std::uint64_t{1} << 63;

/// Nothing is sent while it waits, so only this notices a client whose machine has gone: within 25 s.
void probe_client(int fd) {
  const auto set = [fd](int level, int name, int value) {
    ::setsockopt(fd, level, name, &value, sizeof value);
  };
  set(IPPROTO_TCP, TCP_KEEPIDLE, 10);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
}

}  // namespace

void EventLoop::begin_wait(List::iterator held) {
  held->waiting = held->connection->waiting();
  const std::size_t most = options_.max_connections - options_.max_connections / kSpareConnectionsShare;
  held->waiting->ended =
      ++shared_.waits + shared_.streams > most
          ? Error{Errc::overloaded, "too many requests are waiting on this node; retry later"}
          : why_end_wait(*held);
  if (held->waiting->ended) {
    number(*held);
    return await(held, Clock::now(), false);  // give_up() answers
  }
  if (!std::exchange(held->is_probed, true)) probe_client(held->connection->fd());
  ask_waiting(held);
}

void EventLoop::ask_waiting(List::iterator held) {
  Waiting& waiting = *held->waiting;
  waiting.is_asking = true;
  waiting.is_stale = false;
  const bool is_prefix = held->connection->batch() != nullptr;
  pass_on(held, is_prefix ? Clock::now() : std::max(Clock::now(), waiting.until));
}

/// False: `reply` is the answer.
bool EventLoop::goes_on_waiting(List::iterator held, rpc::Reply& reply) {
  Waiting& waiting = *held->waiting;
  waiting.is_asking = false;
  BatchRequest* prefix = held->connection->batch();
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  const Errc code = results != nullptr ? results->front().code : std::get<Error>(reply.body).code;
  const bool may_go_on = !waiting.ended && Clock::now() < waiting.until;
  if (may_go_on && prefix != nullptr && code == Errc::unavailable) {
    prefix->forget_values();
    ask_waiting(held);
    return true;
  }
  if (may_go_on && is_answer(code) && !writes(held->connection->awaited())) {
    waiting.seen = code == Errc::ok ? results->front().version : Position{};
    if (waiting.is_unchanged(waiting.seen)) {
      prefix != nullptr ? watch_prefix(held) : ask_waiting(held);
      return true;
    }
  }
  if (waiting.ended && code == Errc::unavailable) reply.body = *waiting.ended;  // a put that was withdrawn
  if (waiting.watch != 0) backend_.tell_watcher(CloseWatch{waiting.watch});
  held->waiting = nullptr;
  --shared_.waits;
  return false;
}

// ---- prefixes ----

/// A new watch reports that it has opened. The read that follows sees what happened before.
void EventLoop::watch_prefix(List::iterator held) {
  Waiting& waiting = *held->waiting;
  held->connection->batch()->forget_values();
  if (waiting.is_stale) return ask_waiting(held);
  if (waiting.watch == 0) {
    waiting.watch = kWatchOfWait | held->question;
    backend_.tell_watcher(OpenWatch{waiting.watch, {std::string(held->connection->awaited().key)}, {}});
  }
  await(held, waiting.is_watched ? waiting.until : std::min(waiting.until, Clock::now() + kUnwatchedPoll),
        false);
}

bool EventLoop::tell(const WatchNews& news) {
  if ((news.watch & kWatchOfWait) == 0) return false;
  if (news.bytes != 0) backend_.tell_watcher(WatchTaken{news.watch, news.bytes});
  if (news.kind != WatchNews::Kind::progress) mailbox_.add_news(news.watch);
  return true;
}

void EventLoop::on_news(std::uint64_t watch) {
  const auto held = holder_of(watch);
  if (held == busy_.end() || held->waiting == nullptr || held->waiting->watch != watch) return;
  held->waiting->is_watched = held->waiting->is_stale = true;
  if (!held->waiting->is_asking) ask_waiting(held);
}

// ---- ending early ----

std::optional<Error> EventLoop::why_end_wait(const Held& held) const {
  Connection& connection = *held.connection;
  if (stops_) return Error{Errc::unavailable, "the node is shutting down; retry on another node"};
  if (connection.has_ended()) return Error{Errc::unavailable, "the client has closed its connection"};
  const AuthorizedBackend backend(backend_, shared_.access, held.waiting->caller, connection.address());
  const auto allowed = backend.admit_again(connection.awaited());
  return allowed ? std::nullopt : std::optional(allowed.error());
}

/// A put may have succeeded meanwhile, so it awaits the result of its withdrawal.
void EventLoop::review_wait(List::iterator held) {
  Waiting& waiting = *held->waiting;
  if (waiting.ended) return;
  waiting.ended = why_end_wait(*held);
  if (!waiting.ended) return;
  if (held->connection->batch() == nullptr) cancelled_waits_.push_back(held->question);
  if (!writes(held->connection->awaited())) answer({held->question, *waiting.ended});
}

void EventLoop::review_waits() {
  for (auto next = busy_.begin(); next != busy_.end();) {
    const auto held = next++;
    if (held->waiting != nullptr) review_wait(held);
  }
}

}  // namespace dkv::http
