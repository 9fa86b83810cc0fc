#include "gateway/client/requests/recovery.hpp"

#include <algorithm>

namespace dkv::client {

namespace {
/// A refusal that is forgotten only makes an error message less helpful.
constexpr std::size_t kMaxKeptRefusals = 1024;
/// A wait may have no deadline, so other traffic must not hide the loss of its reply for longer.
constexpr std::chrono::seconds kLongestLinger{10};
/// How long a flight that was sent again may still be answered.
constexpr std::chrono::seconds kLatestReply{30};
}  // namespace

void Recovery::note_refusal(Peer peer, const rpc::Reply& reply) {
  const std::string* message = nullptr;
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    const auto refused = std::ranges::find(*results, Errc::unavailable, &OperationResult::code);
    if (refused != results->end()) message = &refused->message;
  } else if (const auto* error = std::get_if<Error>(&reply.body)) {
    if (error->code == Errc::unavailable) message = &error->message;
  }
  if (message == nullptr) return;
  refusals_.insert_or_assign(reply.request_id, Refusal{peer, *message});
  if (refusals_.size() > kMaxKeptRefusals) refusals_.erase(refusals_.begin());
}

/// The message for a timeout, if the peer has refused an attempt of the batch.
std::optional<std::string> Recovery::earlier_refusal(const Batch& batch, Peer peer) const {
  for (auto id = batch.flights.rbegin(); id != batch.flights.rend(); ++id) {
    const auto found = refusals_.find(*id);
    if (found != refusals_.end() && found->second.peer == peer)
      return "timed out; " + transport_.endpoint(peer) + " refused an earlier attempt (" +
             found->second.message + ")";
  }
  return std::nullopt;
}

void Recovery::expire_flights(Time now) {
  const auto ends = [&](std::uint64_t id, const Flight& flight, bool may_linger = true) {
    const bool unsent = transport_.withdraw(flight.peer, id);
    cluster_.set_problem(unsent ? transport_.obstacle(flight.peer)
                                : "no answer from " + transport_.endpoint(flight.peer));
    const bool is_probe = flight.type == rpc::Type::topology && !cluster_.is_local(flight.peer);
    if (!flight.has_operations() && !is_probe) return true;
    const bool is_moving = transport_.measure(flight.peer).is_moving(now);
    if (is_probe) {
      if (!is_moving && transport_.newest_answer(flight.peer) < id) transport_.note_silence(flight.peer);
      return true;
    }
    cluster_.topology().want();
    if (!is_moving) transport_.note_silence(flight.peer);
    if (!unsent && may_linger && (!flight.is_repeatable() || is_moving)) return false;
    retry(flight, unsent);
    if (unsent) return true;
    explain_silence(flight);
    unanswered_.emplace(id, flight);
    return true;
  };
  forget_unanswered(now);
  flights_.expire(now, ends);
  flights_.check_parked(now, [&](std::uint64_t id, const Flight& flight) {
    const bool is_lost = transport_.delivery_of(flight.peer, id) != Delivery::connected;
    const Time silent_since = std::max(flight.expires, transport_.measure(flight.peer).transferred_at());
    if (is_lost || silent_since + kLongestLinger <= now) return ends(id, flight, false);
    return flight.expires <= now && ends(id, flight);
  });
}

std::optional<Flight> Recovery::take_unanswered(Peer peer, std::uint64_t id) {
  const auto found = unanswered_.find(id);
  if (found == unanswered_.end() || found->second.peer != peer) return std::nullopt;
  return std::move(unanswered_.extract(found).mapped());
}

void Recovery::forget_unanswered(Time now) {
  const auto is_pending = [this](const Share& share) { return batches_.find(share.ticket) != nullptr; };
  while (!unanswered_.empty()) {
    const Flight& oldest = unanswered_.begin()->second;
    if (std::ranges::any_of(oldest.shares, is_pending) &&
        now < std::max(oldest.expires, transport_.measure(oldest.peer).transferred_at()) + kLatestReply)
      return;
    unanswered_.erase(unanswered_.begin());
  }
}

/// The deadline may pass before the retry is sent. The last failure is then the result.
void Recovery::explain_silence(const Flight& flight) {
  for (const Share& share : flight.shares) {
    Batch* batch = batches_.find(share.ticket);
    const auto refusal = batch != nullptr ? earlier_refusal(*batch, flight.peer) : std::nullopt;
    if (!refusal) continue;
    for (const std::uint32_t place : batch->places_of(share)) {
      if (!batch->finished[place]) batch->results[place].message = *refusal;
    }
  }
}

bool Recovery::expire_batches(Time now) {
  bool has_expired = false;
  while (batches_.most_urgent() != nullptr && batches_.most_urgent()->deadline <= now) {
    Batch& batch = *batches_.most_urgent();
    if (const auto later = extension(batch, cluster_.silence_limit(), now)) {
      batches_.extend_most_urgent(*later);
    } else {
      expire(batch);
      has_expired = true;
    }
  }
  return has_expired;
}

std::optional<Time> Recovery::extension(Batch& batch, Clock::duration silence, Time now) {
  if (silence == Clock::duration{} || batch.flights.empty() || (batch.wait && batch.wait->withdraws))
    return std::nullopt;
  Time until = now;
  std::uint64_t newest_id = 0;
  const auto consider = [&](std::uint64_t id, Peer peer) {
    const Time silent_at = transport_.measure(peer).transferred_at() + silence;
    if (silent_at > now) newest_id = std::max({newest_id, id, transport_.newest_answer(peer)});
    until = std::max(until, silent_at);
  };
  consider(batch.flights.back(), batch.last_peer);  // it may be between two flights
  for (const std::uint64_t sent : batch.flights) {
    flights_.take_if(sent, [&](std::uint64_t id, const Flight& flight) {
      consider(id, flight.peer);
      return false;
    });
  }
  if (until == now || !batch.overtime.grant(batch.unfinished, newest_id, cluster_.last_request_id()))
    return std::nullopt;
  return until;
}

void Recovery::expire(Batch& batch) {
  for (const std::uint64_t sent : batch.flights)
    flights_.take_if(sent,
                     [&](std::uint64_t id, const Flight& flight) { return abandon(id, flight, batch); });
  batch.finish_expired(cluster_.topology().routes() != nullptr
                           ? Error{Errc::unavailable, "timed out before the request was sent"}
                           : cluster_.topology_problem());
  batches_.complete_if_done(batch);
}

void Recovery::cancel(Batch& batch) {
  if (!batch.wait || !is_unsafe_to_repeat(batch.operations.front()) || batch.wait->withdraws)
    return expire(batch);
  batches_.withdraw(batch, batch.unanswered.front() ? 0 : batch.flights.size() + 1);
  if (batch.flights.empty()) return;  // it is about to be sent
  flights_.take_if(batch.flights.back(), [&](std::uint64_t id, const Flight& flight) {
    retry(flight, transport_.withdraw(flight.peer, id));
    return true;
  });
}

/// Finishes the expired batch's operations in the flight. Returns whether the flight ends too.
bool Recovery::abandon(std::uint64_t id, const Flight& flight, Batch& batch) {
  const bool unsent = transport_.withdraw(flight.peer, id);
  const std::string silence = "no answer from " + transport_.endpoint(flight.peer) + " in time";
  const Error why = unsent ? cluster_.obstacle(flight.peer)
                           : Error{Errc::unavailable, earlier_refusal(batch, flight.peer).value_or(silence)};
  // A caller that cancels early never sees a try time end. A wait is unanswered at a healthy node too.
  if (!batch.wait && !cluster_.is_local(flight.peer)) {
    cluster_.topology().probe(flight.peer);
    if (transport_.is_silent(flight.peer)) cluster_.topology().want();  // the shard may have a new primary
  }
  bool is_shared = false;
  for (const Share& share : flight.shares) {
    if (share.ticket == batch.ticket) {
      if (!unsent) transport_.note_abandoned(flight.peer, batch.bytes_of(share));
      batch.finish_unanswered(share, why, unsent);
    } else if (batches_.find(share.ticket) != nullptr) {
      is_shared = true;
    }
  }
  // Other batches still await the reply, unless the request was withdrawn.
  if (is_shared && unsent) retries_.add_all(flight, why.message, RetryQueue::When::at_once);
  return unsent || !is_shared;
}

void Recovery::give_up_lost(Time now) {
  flights_.remove_if(FlightTable::Scope::all, [&](std::uint64_t id, const Flight& flight) {
    if (!flight.has_operations() || flights_.doubt_at(flight) > now) return false;
    const Peer peer = flight.peer;
    const bool is_silent =
        !transport_.measure(peer).is_moving(now) && flight.is_repeatable() && flight.expires <= now;
    if (transport_.delivery_of(peer, id) == Delivery::connected && !is_silent) return false;
    const bool unsent = transport_.withdraw(peer, id);
    cluster_.set_problem(unsent ? transport_.obstacle(peer)
                                : "lost the connection to " + transport_.endpoint(peer));
    if (unsent || flight.is_repeatable()) {
      retry(flight, unsent);
      if (is_silent) transport_.note_silence(peer);
      if (!unsent) unanswered_.emplace(id, flight);
    } else {
      for (const Share& share : flight.shares)
        batches_.fail(share, {Errc::unavailable, cluster_.problem()}, false);
    }
    return true;
  });
}

void Recovery::reroute() {
  flights_.remove_if(FlightTable::Scope::without_overdue, [&](std::uint64_t id, const Flight& flight) {
    if (!flight.has_operations()) return false;
    const bool unsent = transport_.withdraw(flight.peer, id);
    if (!unsent && (!flight.is_repeatable() || is_well_placed(flight))) return false;
    retry(flight, unsent);
    return true;
  });
}

/// Whether the flight could be sent to the same node now.
bool Recovery::is_well_placed(const Flight& flight) {
  for (const Share& share : flight.shares) {
    const Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    const RouteTable& routes = *cluster_.topology().routes();
    const Route& route =
        routes.route_of(batch->routing_key(batch->places_of(share).front(), *routes.topology()));
    if (batch->read != ReadMode::replica) return route.primary == flight.peer;
    return std::find(route.members.begin(), route.members.end(), flight.peer) != route.members.end();
  }
  return true;
}

void Recovery::avoid(Peer unreachable) {
  flights_.remove_if(FlightTable::Scope::without_overdue, [&](std::uint64_t id, const Flight& flight) {
    if (flight.peer != unreachable || flight.shares.empty() || flight.writes) return false;
    const Batch* batch = batches_.find(flight.shares.front().ticket);
    if (batch == nullptr || batch->read != ReadMode::replica) return false;
    transport_.withdraw(unreachable, id);
    retries_.add_all(flight, cluster_.problem(), RetryQueue::When::at_once);
    return true;
  });
}

void Recovery::withdraw_abandoned(Peer peer) {
  const auto is_abandoned = [this](const Share& share) {
    const Batch* batch = batches_.find(share.ticket);
    return batch != nullptr && batch->is_abandoned();
  };
  flights_.remove_if(FlightTable::Scope::all, [&](std::uint64_t id, const Flight& flight) {
    if (flight.peer != peer || std::ranges::none_of(flight.shares, is_abandoned) ||
        !transport_.withdraw(peer, id))
      return false;
    retry(flight, true);
    return true;
  });
}

/// Remembers which idempotent writes may have been executed.
void Recovery::retry(const Flight& flight, bool unsent) {
  for (const Share& share : flight.shares) {
    Batch* batch = batches_.find(share.ticket);
    if (unsent || batch == nullptr) continue;
    transport_.note_abandoned(flight.peer, batch->bytes_of(share));
    for (const std::uint32_t place : batch->places_of(share)) batch->mark_unanswered(place);
  }
  retries_.add_all(flight, cluster_.problem(), RetryQueue::When::at_once);
}

}  // namespace dkv::client
