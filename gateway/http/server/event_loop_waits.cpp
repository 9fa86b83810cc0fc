// The event loop's part in requests with `wait`. The backend repeats a key's request until it is answered or
// cancelled. PrefixWaits answers those for a prefix.
#include <algorithm>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "gateway/http/server/event_loop.hpp"

namespace dkv::http {

namespace {

/// Waits and streams leave one connection in so many to other requests.
constexpr std::size_t kSpareConnectionsShare = 10;
/// The error of a read that times out says more than the loop's own.
constexpr std::chrono::milliseconds kLastReadSlack{500};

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
  if (held->connection->batch() == nullptr) return ask_waiting(held);
  number(*held);
  prefix_waits_.add(held->question, held->connection->awaited().key, *held->waiting);
  await(held, held->waiting->until, false);
}

/// For a key.
void EventLoop::ask_waiting(List::iterator held) {
  held->waiting->is_asking = true;
  pass_on(held, std::max(Clock::now(), held->waiting->until));
}

/// For a prefix. It may still need a read.
void EventLoop::time_out_wait(List::iterator held) {
  held->waiting->is_asking = true;
  prefix_waits_.on_timeout(held->question, held->connection->awaited().key);
  await(held, Clock::now() + options_.call_timeout + kLastReadSlack, false);
}

/// False: `reply` is the answer.
bool EventLoop::goes_on_waiting(List::iterator held, rpc::Reply& reply) {
  Waiting& waiting = *held->waiting;
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  const Errc code = results != nullptr ? results->front().code : std::get<Error>(reply.body).code;
  const bool may_go_on =
      held->connection->batch() == nullptr && !waiting.ended && Clock::now() < waiting.until;
  if (may_go_on && results != nullptr && is_answer(code) && !writes(held->connection->awaited())) {
    waiting.seen = code == Errc::ok ? results->front().version : Position{};
    if (waiting.is_unchanged(waiting.seen)) {
      ask_waiting(held);
      return true;
    }
  }
  if (waiting.ended && code == Errc::unavailable) reply.body = *waiting.ended;  // a put that was withdrawn
  end_wait(*held);
  return false;
}

void EventLoop::end_wait(Held& held) {
  if (held.connection->batch() != nullptr)
    prefix_waits_.remove(held.question, held.connection->awaited().key);
  held.waiting = nullptr;
  --shared_.waits;
}

bool EventLoop::tell(const WatchNews& news) {
  if (!PrefixWaits::owns(news.watch)) return false;
  if (news.bytes != 0) backend_.tell_watcher(WatchTaken{news.watch, news.bytes});
  WatchNews brief;
  brief.watch = news.watch;
  brief.kind = news.kind;
  brief.shard = news.shard;
  mailbox_.add_news(std::move(brief));
  return true;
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
