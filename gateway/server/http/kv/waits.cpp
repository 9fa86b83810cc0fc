#include "gateway/server/http/kv/waits.hpp"

#include <algorithm>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace dkv::http {

namespace {

/// How often a secure node looks for changed users while requests wait.
constexpr std::chrono::milliseconds kWaitReview{250};
/// Between the attempts of a request for which the backend has no memory. There may be thousands.
constexpr std::chrono::milliseconds kWaitRefusalPause{250};

/// Clients give a take one call timeout after its wait. It ends this much earlier, also if a scan or a claim
/// is in flight. Such a claim is undone.
constexpr std::chrono::milliseconds kTakeAnswerSlack{500};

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

/// Finishes do not wait, and must work at the limit on waits.
bool needs_slot(const Waiting& waiting) { return !waiting.take || !waiting.take->has_receipts; }

/// Its finishes must still run, or their jobs would run again. Nobody may be there to get new ones.
void drop_claims_of_leaver(Take& take) {
  take.only_finishes = take.has_receipts;
  if (take.only_finishes) take.taker.count = 0;
}

}  // namespace

Waits::Waits(ConnectionTable& connections, CallQueue& calls, Shared& shared, Backend& backend,
             Mailbox& mailbox, const PrefixWaits::Options& prefixes, std::chrono::milliseconds retry_time)
    : connections_(connections),
      calls_(calls),
      shared_(shared),
      backend_(backend),
      mailbox_(mailbox),
      call_timeout_(prefixes.read_timeout),
      queue_timeout_(prefixes.queue_timeout),
      prefixes_(prefixes, backend, shared.answers, shared.room),
      takes_({prefixes.loop, prefixes.loops, prefixes.read_timeout, retry_time}, calls, shared, backend,
             mailbox) {}

[[gnu::noinline]] void Waits::begin(Held& held) {
  held.waiting = held.exchange().waiting();
  ++count_;
  if (needs_slot(*held.waiting)) {
    held.waiting->slot =
        shared_.wait_slots.claim_wait(held.exchange().sender, [&mailbox = mailbox_, fd = held.fd] {
          mailbox.post([fd](Mailbox::Mail& mail) { mail.revoked_waits.push_back(fd); });
        });
  }
  if (held.waiting->take && held.connection->has_ended()) drop_claims_of_leaver(*held.waiting->take);
  held.waiting->ended = why_end(held);
  if (held.waiting->ended) return calls_.hold(held, Clock::now());
  if (!std::exchange(held.is_probed, true)) probe_client(held.fd);
  if (held.waiting->take) return begin_take(held);
  if (!held.exchange().batch) return ask(held);
  calls_.hold(held, held.waiting->until);
  prefixes_.add(held.call_id, held.exchange().awaited().key, *held.waiting, held.exchange().sender);
}

void Waits::begin_take(Held& held) {
  Waiting& waiting = *held.waiting;
  waiting.take->taker.sender = held.exchange().sender;
  calls_.hold(held, waiting.until);
  takes_.add(held.call_id, *waiting.take);
  if (waiting.until <= Clock::now()) time_out(held);
}

/// For a key.
void Waits::ask(Held& held) {
  held.waiting->is_asking = true;
  calls_.ask(held, std::max(Clock::now(), held.waiting->until));
}

void Waits::time_out(Held& held) {
  if (held.waiting->take) {
    held.waiting->is_asking = true;
    takes_.time_out(held.call_id);
    return connections_.await(held, Clock::now() + call_timeout_ - kTakeAnswerSlack);
  }
  if (!held.exchange().batch) return ask(held);  // after a pause
  held.waiting->is_asking = true;
  prefixes_.on_timeout(held.call_id, held.exchange().awaited().key);
  connections_.await(held, Clock::now() + call_timeout_ + kForwardSlack);
}

bool Waits::extends(Held& held) {
  if (!held.exchange().batch || held.waiting->ended || !prefixes_.is_delayed(held.exchange().awaited().key))
    return false;
  connections_.await(held, Clock::now() + call_timeout_ + kForwardSlack);
  return true;
}

bool Waits::continues(Held& held) {
  Waiting& waiting = *held.waiting;
  rpc::Reply& reply = held.exchange().reply();
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  const Errc code = first_code_of(reply);
  if (held.exchange().next() == Forwarding::Next::wait_again && pauses(held)) return true;
  waiting.refused_since.reset();
  const bool may_go_on = !held.exchange().batch && !waiting.ended && Clock::now() < waiting.until;
  if (may_go_on && results != nullptr && is_answer(code) && !held.exchange().has_writes()) {
    waiting.seen = code == Errc::ok ? results->front().version : Position{};
    if (waiting.is_unchanged(waiting.seen)) {
      ask(held);
      return true;
    }
  }
  if (waiting.ended && code == Errc::unavailable) reply.body = *waiting.ended;  // a put that was withdrawn
  end(held);
  return false;
}

/// After a refusal, when nothing has run. Returns false if the request must end with it.
bool Waits::pauses(Held& held) {
  Waiting& waiting = *held.waiting;
  if (waiting.ended) return false;
  const auto now = Clock::now();
  if (!waiting.refused_since) waiting.refused_since = now;
  if (now >= std::min(*waiting.refused_since + queue_timeout_, waiting.until + call_timeout_)) return false;
  waiting.is_asking = false;
  calls_.hold(held, now + kWaitRefusalPause);
  return true;
}

void Waits::abandon(Held& held) {
  if (!held.exchange().batch && !held.waiting->take) calls_.cancel(held.call_id);
  end(held);
}

void Waits::end(Held& held) {
  if (held.exchange().batch) prefixes_.remove(held.call_id, held.exchange().awaited().key);
  if (held.waiting->take) takes_.remove(held.call_id);
  std::exchange(held.waiting, nullptr)->slot.reset();
  --count_;
}

std::optional<Error> Waits::why_end(const Held& held) const {
  const Connection& connection = *held.connection;
  if (stops_) return Error{Errc::unavailable, "the node is shutting down; retry on another node"};
  if (connection.has_ended() && !(held.waiting->take && held.waiting->take->only_finishes))
    return Error{Errc::unavailable, "the client has closed its connection"};
  if (connection.must_give_way())
    return Error{Errc::overloaded, "too many large puts are waiting; retry later"};
  if (needs_slot(*held.waiting) && (!held.waiting->slot || held.waiting->slot->is_revoked()))
    return Error{Errc::overloaded, "too many requests are waiting on this node; retry later"};
  const AuthorizedBackend backend(backend_, shared_.access, held.waiting->caller, connection.address());
  const auto allowed = backend.admit_again(held.exchange().awaited());
  return allowed ? std::nullopt : std::optional(allowed.error());
}

std::optional<Error> Waits::review(Held& held) {
  Waiting& waiting = *held.waiting;
  if (waiting.ended || (waiting.take && waiting.take->outcome)) return std::nullopt;
  waiting.ended = why_end(held);
  if (!waiting.ended) return std::nullopt;
  // A node that stops could not release the job of a claim in flight, so it still delivers that job.
  if (waiting.take) return stops_ && takes_.finish_step(held.call_id) ? std::nullopt : waiting.ended;
  if (!held.exchange().batch) calls_.cancel(held.call_id);
  return held.exchange().has_writes() ? std::nullopt : waiting.ended;
}

bool Waits::have_users_changed() {
  const std::uint64_t generation = shared_.access != nullptr ? shared_.access->generation() : 0;
  return std::exchange(reviewed_generation_, generation) != generation;
}

void Waits::tend() {
  if (takes_.wake_at() != Clock::time_point::max()) takes_.tend();
  if (prefixes_.wake_at() != Clock::time_point::max()) tend_prefixes();
}

[[gnu::noinline]] void Waits::tend_prefixes() {
  PrefixWaits::Work work;
  prefixes_.tend(Clock::now(), work);
  for (ClusterRequest& read : work.reads) calls_.add(std::move(read));
  for (const std::uint64_t id : work.cancelled_reads) calls_.cancel(id);
  for (rpc::Reply& reply : work.replies) mailbox_.add(answered_call(std::move(reply)));
}

Clock::time_point Waits::wake_at() const {
  const bool needs_reviews = shared_.access != nullptr && count_ != 0;
  const auto at = std::min(prefixes_.wake_at(), takes_.wake_at());
  return needs_reviews ? std::min(at, Clock::now() + kWaitReview) : at;
}

}  // namespace dkv::http
