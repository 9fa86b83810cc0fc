// What the dispatcher does when nodes refuse the client's login. A refused request was not executed, so it is
// retried for a grace period and then fails as unauthenticated.
#include <algorithm>

#include "gateway/client/dispatcher.hpp"

namespace dkv::client {

/// A node that forwards must not tell its caller that the caller's credentials are wrong.
Errc Dispatcher::refusal_code() const {
  return options_.is_among_nodes ? Errc::unavailable : Errc::unauthenticated;
}

/// Why messages to the peer have not left.
Error Dispatcher::obstacle(Peer peer) const {
  return {transport_.is_refusing(peer) ? refusal_code() : Errc::unavailable, transport_.obstacle(peer)};
}

/// Takes back all that waits for a connection to the peer.
void Dispatcher::on_refused_handshake(Peer peer) {
  for (Flights* flights : {&flights_, &overdue_}) {
    for (auto at = flights->begin(); at != flights->end();) {
      const auto flight = at++;
      if (flight->second.peer == peer && transport_.withdraw(peer, flight->first))
        on_refused_login(flights->extract(flight).mapped());
    }
  }
}

void Dispatcher::on_refused_login(const Flight& flight) {
  const Error error = obstacle(flight.peer);
  last_problem_ = error.message;
  if (flight.is_question()) answers_[flight.answer] = error;
  if (flight.kind != Kind::operations) return;
  topology_.want();
  for (const Share& share : flight.shares) {
    Batch* const batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    if (error.code == Errc::unauthenticated && batch->login_grace.is_over(Clock::now())) {
      finish_unanswered(*batch, share, error, true);
      complete_if_done(*batch);
      continue;
    }
    for (const std::uint32_t place : places_of(*batch, share)) {
      if (!batch->finished[place]) batch->results[place] = OperationResult::failed(error.code, error.message);
    }
    retry_later(*batch, {share.ticket, share.first, share.count, {}}, false);
  }
}

/// Whether a seed refuses the login, and no other is likely to answer.
bool Dispatcher::is_locked_out() const {
  const std::vector<Peer>& seeds = topology_.seeds();
  return topology_problem().code == Errc::unauthenticated &&
         std::all_of(seeds.begin(), seeds.end(), [this](Peer seed) { return transport_.has_failed(seed); });
}

/// Why there is no topology yet.
Error Dispatcher::topology_problem() const {
  for (const Peer seed : topology_.seeds()) {
    if (transport_.is_refusing(seed)) return obstacle(seed);
  }
  return {Errc::unavailable,
          "cannot fetch the topology: " + last_problem_ +
              ". Check that the nodes are running, and that these are their rpc ports (7001 by default)"};
}

void Dispatcher::fail_unrouted(Time now) {
  std::erase_if(unrouted_, [&](const Share& share) {
    Batch* const batch = batches_.find(share.ticket);
    if (batch == nullptr || !batch->login_grace.is_over(now)) return false;
    finish_unanswered(*batch, share, topology_problem(), true);
    complete_if_done(*batch);
    return true;
  });
}

Result<TopologyPtr> Dispatcher::await_topology(Time deadline) {
  LoginGrace grace;
  while (!topology()) {
    const Time now = Clock::now();
    if (now >= deadline || (is_locked_out() && grace.is_over(now))) return topology_problem();
    if (!topology_.is_wanted()) topology_.want();
    turn(deadline);
  }
  return topology();
}

}  // namespace dkv::client
