// Lease and Lock, and the calls of Client that make them.
#include "gateway/client/lease.hpp"

#include <random>

#include "gateway/client/client.hpp"
#include "gateway/client/leases/renewer.hpp"
#include "gateway/client/requests/dispatcher.hpp"

namespace dkv {

namespace {

constexpr std::chrono::milliseconds kCancelCheckPause{50};
constexpr std::chrono::milliseconds kLongestRequeuePause{100};

/// Whatever the client's ack mode is, a failover must not undo a lease or a lock.
CallOptions committed_call() {
  CallOptions options;
  options.ack = AckMode::committed;
  return options;
}

Result<void> error_in(const OperationResult& result) {
  return result.code == Errc::ok ? Result<void>() : Error{result.code, result.message};
}

Error lock_cancelled() { return {Errc::aborted, "the wait for the lock was cancelled"}; }

/// Runs one operation, and cancels it once `is_cancelled` says so. It may succeed all the same.
OperationResult run_cancellable(client::Dispatcher& dispatcher, const Operation& operation,
                                const CallOptions& options, const std::function<bool()>& is_cancelled) {
  const Ticket ticket = dispatcher.submit({&operation, 1}, options);
  dispatcher.flush();
  while (is_cancelled && dispatcher.is_pending(ticket)) {
    if (is_cancelled()) {
      dispatcher.cancel(ticket);
      break;
    }
    dispatcher.turn(client::Clock::now() + kCancelCheckPause);
  }
  return std::move(dispatcher.wait(ticket)->results.front());
}

Result<LeaseId> ask_for_lease(client::Dispatcher& dispatcher, std::chrono::milliseconds ttl,
                              std::string_view key, const std::function<bool()>& is_cancelled) {
  const Ttl limited{Ttl::Kind::limited, static_cast<std::uint64_t>(ttl.count())};
  const OperationResult result = run_cancellable(
      dispatcher, {OpCode::lease_grant, key, {}, false, {}, 0, limited}, committed_call(), is_cancelled);
  if (result.code != Errc::ok) return Error{result.code, result.message};
  if (const auto id = parse_lease(result.value)) return *id;
  return Error{Errc::internal, "the node sent a malformed lease id"};
}

}  // namespace

Lease::Lease(std::shared_ptr<client::Dispatcher> dispatcher, std::shared_ptr<client::Renewer> renewer,
             LeaseId id, std::chrono::nanoseconds sent_at)
    : dispatcher_(std::move(dispatcher)),
      renewer_(std::move(renewer)),
      state_(std::make_shared<client::LeaseState>(id, sent_at)) {
  renewer_->add(state_);
}

Lease& Lease::operator=(Lease&& other) noexcept {
  Lease replaced(std::move(other));
  std::swap(dispatcher_, replaced.dispatcher_);
  std::swap(renewer_, replaced.renewer_);
  std::swap(state_, replaced.state_);
  return *this;
}

Lease::~Lease() { static_cast<void>(revoke()); }

LeaseId Lease::id() const { return state_->id(); }

bool Lease::alive() const { return state_ && state_->alive(); }

bool Lease::has_ended() const { return state_->has_ended(); }

std::chrono::nanoseconds Lease::renewed_at() const { return state_->renewed_at(); }

Result<void> Lease::revoke() { return end(nullptr); }

/// A lock's key and lease share a slot, so its release and the revocation share a request and a commit.
Result<void> Lease::end(const Operation* release) {
  const auto dispatcher = std::exchange(dispatcher_, nullptr);
  if (!dispatcher || dispatcher->is_inherited()) return {};
  state_->end();
  std::vector<Operation> operations;
  if (release != nullptr) operations.push_back(*release);
  operations.push_back({OpCode::lease_revoke, state_->record_key(), {}});
  CallOptions options = committed_call();
  options.exactly_once = true;
  const OperationResult result = std::move(dispatcher->execute(operations, options, false).front());
  return result.code == Errc::lease_ended ? Result<void>() : error_in(result);
}

Lock::Lock(Lease lease, std::string_view key, Position token) : lease_(std::move(lease)) {
  lease_.state_->become_lock(key, token);
}

Lock& Lock::operator=(Lock&& other) noexcept {
  Lock replaced(std::move(other));
  std::swap(lease_, replaced.lease_);
  return *this;
}

Lock::~Lock() { static_cast<void>(release()); }

Position Lock::token() const { return lease_.state_->token(); }

Position Lock::version() const { return lease_.state_->version(); }

Operation Lock::check() const {
  return {OpCode::check, lease_.state_->lock_key(), {}, false, {Condition::Kind::version, version()}};
}

bool Lock::held() const { return lease_.state_ && lease_.state_->held(); }

std::optional<Error> Lock::loss() const { return lease_.state_->loss(); }

std::stop_token Lock::stop_token() const { return lease_.state_->stop_token(); }

bool Lock::has_changed() const { return lease_.state_->has_changed(); }

Result<void> Lock::update(std::string_view value) {
  client::LeaseState& state = *lease_.state_;
  CallOptions options = committed_call();
  options.exactly_once = true;
  const auto run = [&](const Operation& operation) {
    return std::move(lease_.dispatcher_->execute({&operation, 1}, options, false).front());
  };
  while (held()) {
    Operation put{OpCode::put, state.lock_key(), value, false, {Condition::Kind::version, version()}};
    put.attach(state.id());
    state.begin_update();
    const OperationResult written = run(put);
    state.on_update(written);
    if (written.code != Errc::condition_failed) return error_in(written);
    // An update with an unknown outcome may have come first.
    const Position known = version();
    const OperationResult found = run(state.read());
    state.on_read(found, known);
    if (found.code != Errc::ok && held()) return error_in(found);
  }
  return *loss();
}

Result<void> Lock::release() {
  if (!lease_.dispatcher_ || lease_.dispatcher_->is_inherited()) return {};
  Operation remove = check();
  remove.code = OpCode::remove;
  return lease_.end(&remove);
}

Result<LeaseId> Client::grant_lease(std::chrono::milliseconds ttl, std::string_view key) {
  if (!key.empty()) return ask_for_lease(dispatcher(), ttl, key, {});
  const auto known = topology();
  if (!known) return known.error();
  return ask_for_lease(dispatcher(), ttl, key_in_durable_slot(**known, std::random_device()()), {});
}

Result<void> Client::renew_lease(const LeaseId& id) {
  return error_in(run({OpCode::lease_renew, lease_key(id), {}}, committed_call()));
}

Result<void> Client::revoke_lease(const LeaseId& id) {
  return error_in(run({OpCode::lease_revoke, lease_key(id), {}}, committed_call()));
}

Result<Lease> Client::lease(std::chrono::milliseconds ttl) {
  const auto sent_at = client::boot_time();
  const auto id = grant_lease(ttl);
  if (!id) return id.error();
  return keep(*id, sent_at);
}

Lease Client::keep(const LeaseId& id, std::chrono::nanoseconds sent_at) {
  if (!renewer_)
    renewer_ =
        client::make_process_bound<client::Renewer>(dispatcher().options(), dispatcher().newest_topology());
  return {dispatcher_, renewer_, id, sent_at};
}

Result<Lock> Client::lock(std::string_view key, const LockOptions& options) {
  const client::Time began = client::Clock::now();
  bool was_cancelled = false;
  const std::function<bool()> is_cancelled = [&] {
    return was_cancelled = was_cancelled || (options.is_cancelled && options.is_cancelled());
  };
  const auto waited = [&] {
    return std::chrono::duration_cast<std::chrono::milliseconds>(client::Clock::now() - began);
  };
  const auto timeout = std::max(options.timeout.value_or(client::kLongestTimeout), {});
  for (;;) {
    auto lock = try_lock(key, options, timeout - waited(), is_cancelled);
    if (was_cancelled) return lock_cancelled();
    if (lock) return lock;
    // After an outage, or if its lease has ended as after a pause, a waiter queues again with a new lease.
    const Errc code = lock.error().code;
    const bool is_late = waited() >= timeout;
    if (code == Errc::condition_failed || (code == Errc::lease_ended && is_late))
      return Error{Errc::condition_failed, "timed out waiting for the lock"};
    if (is_late || (code != Errc::lease_ended && code != Errc::unavailable && code != Errc::unknown_outcome))
      return lock;
    if (dispatcher().first_contact().gives_up()) return lock;
    if (!options.on_outage) {
      dispatcher().first_contact().report(lock.error());
    } else if (code != Errc::lease_ended) {
      options.on_outage(lock.error());
    }
    dispatcher().pause(kLongestRequeuePause);
  }
}

/// After any error, the destructors leave neither a lock nor a lease behind (K2).
Result<Lock> Client::try_lock(std::string_view key, const LockOptions& options,
                              std::chrono::milliseconds wait, const std::function<bool()>& is_cancelled) {
  auto sent_at = client::boot_time();
  const auto id = ask_for_lease(dispatcher(), options.ttl, key, is_cancelled);
  if (!id) return id.error();
  Lease lease = keep(*id, sent_at);
  Operation put{OpCode::put, key, options.value, false, {Condition::Kind::missing}};
  put.attach(*id);
  CallOptions waiting = committed_call();
  waiting.wait = wait;
  const OperationResult result = run_cancellable(dispatcher(), put, waiting, is_cancelled);
  if (result.code != Errc::ok) return Error{result.code, result.message};
  // After a failover or a pause the answer may be older than the lease can be trusted.
  for (const client::Time until = client::Clock::now() + deadline_; !lease.alive();) {
    if (lease.has_ended()) return Error{Errc::lease_ended, "the lock's lease has ended"};
    if (is_cancelled() || client::Clock::now() >= until)
      return Error{Errc::unavailable, "the lock's lease could not be renewed in time"};
    dispatcher().pause(kCancelCheckPause);
  }
  return Lock(std::move(lease), key, result.version);
}

}  // namespace dkv
