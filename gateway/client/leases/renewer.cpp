#include "gateway/client/leases/renewer.hpp"

#include <csignal>
#include <list>
#include <map>

#include "gateway/client/requests/dispatcher.hpp"

namespace dkv::client {

namespace {

/// Renewals that are due within one tick share a request. A lock that is held for less is never observed.
constexpr std::chrono::milliseconds kRenewerTick{50};
constexpr std::chrono::milliseconds kPauseAfterError{200};
constexpr int kRenewalsPerTtl = 5;

/// The leases that the thread has taken, and their requests.
class KeptLeases {
 public:
  KeptLeases(const ClientOptions& options, std::shared_ptr<NewestTopology> topology)
      : dispatcher_(options, std::move(topology)) {}

  bool empty() const { return leases_.empty(); }
  void add(std::shared_ptr<LeaseState> state) { leases_.push_back({std::move(state)}); }

  /// Sends what is due, and takes the answers of one tick.
  void tick() {
    const auto now = boot_time();
    for (auto lease = leases_.begin(); lease != leases_.end();) {
      const bool has_ended = lease->state->has_ended();
      lease->state->report_loss();
      if (has_ended) {
        forget(*lease);
        lease = leases_.erase(lease);
      } else {
        send_due(*lease++, now);
      }
    }
    dispatcher_.flush();
    for (const Time until = Clock::now() + kRenewerTick; Clock::now() < until;) {
      dispatcher_.turn(until);
      for (Completion completion; dispatcher_.take_any(completion);) on_completion(completion);
    }
  }

 private:
  struct Request {
    Ticket ticket{};  // zero: none is open
    std::chrono::nanoseconds sent_at{};

    bool may_follow(std::chrono::nanoseconds now) const {
      return ticket == Ticket{} && now >= sent_at + kPauseAfterError;
    }
  };
  struct Kept {
    std::shared_ptr<LeaseState> state;
    Request renewal{};
    Request observation{};
    Position observed{};  // the version that the observation waits on
  };

  /// A lost lock is renewed too, so that no successor starts before the holder has stopped.
  void send_due(Kept& lease, std::chrono::nanoseconds now) {
    const LeaseState& state = *lease.state;
    const auto send = [&](Request& request, const Operation& operation, const CallOptions& options) {
      request = {dispatcher_.submit({&operation, 1}, options), now};
      open_.emplace(request.ticket, &lease);
    };
    const auto interval = std::chrono::milliseconds(state.id().ttl_ms) / kRenewalsPerTtl;
    if (now >= state.renewed_at() + interval && lease.renewal.may_follow(now))
      send(lease.renewal, {OpCode::lease_renew, state.record_key(), {}}, {});
    if (state.is_lock() && !state.has_changed() && lease.observation.may_follow(now)) {
      CallOptions waiting;
      waiting.wait = std::chrono::milliseconds::max();
      waiting.known = lease.observed = state.version();
      send(lease.observation, state.read(), waiting);
    }
  }

  void on_completion(const Completion& completion) {
    const auto found = open_.extract(completion.ticket);
    if (found.empty()) return;
    Kept& lease = *found.mapped();
    const OperationResult& result = completion.results.front();
    if (completion.ticket == lease.renewal.ticket) {
      lease.renewal.ticket = {};
      return lease.state->on_renewal(result, lease.renewal.sent_at);
    }
    lease.observation.ticket = {};
    lease.state->on_read(result, lease.observed);
  }

  void forget(const Kept& lease) {
    for (const Ticket ticket : {lease.renewal.ticket, lease.observation.ticket}) {
      if (open_.erase(ticket) != 0) dispatcher_.cancel(ticket);
    }
  }

  Dispatcher dispatcher_;
  std::list<Kept> leases_;
  std::map<Ticket, Kept*> open_;
};

}  // namespace

Renewer::Renewer(const ClientOptions& options, std::shared_ptr<NewestTopology> topology)
    : topology_(std::move(topology)) {
  // The caller's deadline and ack mode must not weaken renewals.
  const ClientOptions own{.seeds = options.seeds,
                          .is_among_nodes = options.is_among_nodes,
                          .credentials = options.credentials,
                          .allow_open = options.allow_open};
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::jthread([this, own](const std::stop_token& stop) { run(stop, own); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Renewer::add(std::shared_ptr<LeaseState> lease) {
  const std::lock_guard lock(mutex_);
  added_.push_back(std::move(lease));
  has_work_.notify_one();
}

void Renewer::run(const std::stop_token& stop, const ClientOptions& options) {
  KeptLeases leases(options, topology_);
  for (; !stop.stop_requested(); leases.tick()) {
    std::unique_lock lock(mutex_);
    if (leases.empty() && !has_work_.wait(lock, stop, [this] { return !added_.empty(); })) return;
    for (auto& lease : std::exchange(added_, {})) leases.add(std::move(lease));
  }
}

}  // namespace dkv::client
