#include "gateway/client/requests/sender.hpp"

#include <algorithm>

#include "messages/forwarding.hpp"
#include "messages/limits.hpp"
#include "messages/release.hpp"

namespace dkv::client {

namespace {

using namespace std::chrono_literals;

// A gathered frame does not wait for more than this: further operations cost the same in the next one.
constexpr std::size_t kGatheredOperations = 256;
constexpr std::size_t kGatheredBytes = std::size_t{64} << 10;
// Nor does a batch of so many, which is a frame worth sending by itself.
constexpr std::size_t kLongBatch = 64;
constexpr auto kLongestGathering = 1ms;
// An outcome is kept for ten minutes from when a shard came to it: so long a write may be sent again.
constexpr auto kOnceWindow = 9min;

/// A write with a lease may delay the reply by waiting for another shard, which must not affect the batches of
/// others. Renewals still travel together.
bool needs_own_flight(const Batch& batch) {
  if (batch.atomic || batch.wait) return true;
  const Operation& first = batch.operations.front();
  return batch.operations.size() == 1 && needs_transactions(first) && !is_on_lease(first.code);
}

}  // namespace

void Sender::redispatch(const Share& share) {
  Batch* const batch = batches_.find(share.ticket);
  if (batch == nullptr) return;
  if (batch->is_abandoned())
    return batches_.fail(share, {Errc::unavailable, "the client had stopped waiting"}, true);
  const Time pending_at = batch->wait ? batch->wait->pending_at : batch->began;
  const bool is_too_late = batch->once && Clock::now() > pending_at + kOnceWindow;
  if (!is_too_late) return dispatch(*batch, share);
  batches_.fail(share, {Errc::unavailable, "the retry limit of nine minutes was reached"}, true);
}

void Sender::dispatch(Batch& batch, const Share& share) {
  if (share.target) return gather(batch, share);
  if (!cluster_.topology().routes()) {
    if (!cluster_.topology().is_wanted()) cluster_.topology().want();
    unrouted_.push_back(share);
    return;
  }
  ++rotation_;
  const auto places = batch.places_of(share);
  const Target first = target_of(batch, places.front());
  const bool together =
      batch.atomic || std::all_of(places.begin() + 1, places.end(),
                                  [&](std::uint32_t place) { return target_of(batch, place) == first; });
  if (!together) return part(batch, share);
  gather(batch, {share.ticket, share.first, share.count, first});
}

/// A request for several shards is answered when the slowest is done. So it carries only one batch, and a
/// retry goes by shard. Sessions and releases are kept by shard, and a lease makes a write wait for another.
bool Sender::goes_by_node(const Batch& batch) const {
  return batches_.size() == 1 && batch.flights.empty() && !batch.once && !batch.session &&
         batch.read == ReadMode::linearizable && !options_.is_among_nodes &&
         std::ranges::none_of(batch.operations, needs_transactions);
}

/// Takes apart what goes to several places; those of one keep their order.
void Sender::part(Batch& batch, const Share& share) {
  const bool by_node = goes_by_node(batch);
  targets_.clear();
  for (const std::uint32_t place : batch.places_of(share)) {
    const Target target = target_of(batch, place);
    targets_.emplace_back(Target{target.peer, by_node ? ShardId{} : target.shard}, place);
  }
  const auto by_target = [](const auto& a, const auto& b) { return a.first < b.first; };
  if (!std::ranges::is_sorted(targets_, by_target)) std::ranges::stable_sort(targets_, by_target);
  for (std::uint32_t i = 0; i < share.count; ++i) batch.order[share.first + i] = targets_[i].second;
  for (std::uint32_t from = 0; from < share.count;) {
    std::uint32_t to = from + 1;
    while (to < share.count && targets_[to].first == targets_[from].first) ++to;
    gather(batch, {share.ticket, share.first + from, to - from, targets_[from].first});
    from = to;
  }
}

Target Sender::target_of(const Batch& batch, std::uint32_t place) {
  const RouteTable& routes = *cluster_.topology().routes();
  const Route& route = routes.route_of(batch.routing_key(place, *routes.topology()));
  if (batch.reads_replica(place)) {
    for (std::size_t i = 0; i < route.members.size(); ++i) {
      const Peer member = route.members[(rotation_ + i) % route.members.size()];
      if (!cluster_.avoids(member)) return {member, route.shard};
    }
  }
  return {route.primary, route.shard};
}

/// The open frame for this shard; one of another kind is closed, so that nothing overtakes what it holds.
Sender::Gathering& Sender::gathering_for(const Target& target, bool writes, const Batch& batch) {
  for (Gathering& open : gathering_) {
    if (open.target != target) continue;
    const bool is_alike = open.writes == writes && open.read == batch.read && open.ack == batch.ack &&
                          open.once.client_id == batch.once.client_id;
    if (is_alike) return open;
    send(open);
    open.writes = writes;
    open.read = batch.read;
    open.ack = batch.ack;
    open.once = batch.once;
    return open;
  }
  return gathering_.emplace_back(
      Gathering{target, writes, batch.read, batch.ack, {}, 0, 0, {}, false, batch.once});
}

/// In a frame of its own, behind what was gathered for the same shard before.
void Sender::send_alone(const Batch& batch, const Share& share, bool has_writes) {
  for (Gathering& open : gathering_) {
    if (open.target == *share.target) send(open);
  }
  Gathering alone{*share.target, has_writes, batch.read, batch.ack,    {share},
                  share.count,   0,          {},         batch.atomic, batch.once};
  alone.answers_early = batch.answers_early;
  if (batch.wait) alone.wait = batch.wait->to_send(Clock::now());
  send(alone);
}

/// Adds operations to the frame for their shard, which is cut by the limits of a request.
void Sender::gather(Batch& batch, const Share& share) {
  if (batch.is_paced && flights_.has_repeatable(batch, share.target->peer))
    return retries_.add(batch, {share.ticket, share.first, share.count, {}}, RetryQueue::When::at_once);
  const auto places = batch.places_of(share);
  const bool has_writes = std::any_of(places.begin(), places.end(), [&](std::uint32_t place) {
    return is_unsafe_to_repeat(batch.operations[place]);
  });
  if (needs_own_flight(batch)) return send_alone(batch, share, has_writes);
  Gathering& open = gathering_for(*share.target, has_writes, batch);
  Share part{share.ticket, share.first, 0, share.target};
  for (std::uint32_t i = 0; i < share.count; ++i) {
    // By its number: a send() that fails adds to the order.
    const Operation& operation = batch.operations[batch.order[share.first + i]];
    const std::size_t size = payload_bytes(operation) + kOperationOverhead + bytes_of_type(operation);
    const std::size_t count = is_typed(operation) ? 2 : 1;
    const bool too_long = open.bytes + size + kRequestOverhead > kMaxRequestBytes;
    if (open.operations > 0 && (open.operations + count > kMaxOperations || too_long)) {
      if (part.count > 0) open.shares.push_back(part);
      batch.was_cut = true;
      part.first += std::exchange(part.count, 0);
      send(open);
    }
    ++part.count;
    if (open.operations == 0) open.since = Clock::now();
    open.operations += count;
    open.bytes += size;
  }
  open.shares.push_back(part);
  const bool goes_now = part.count >= kLongBatch || batch.is_paced || share.target->shard == ShardId{};
  if (goes_now || open.operations >= kGatheredOperations || open.bytes >= kGatheredBytes) send(open);
}

void Sender::send_due(Time now) {
  for (Gathering& open : gathering_) {
    if (open.operations == 0) continue;
    if (now >= open.since + kLongestGathering || !flights_.has_recent(open.target.peer, open.writes))
      send(open);
  }
}

Time Sender::next_due() const {
  Time due = Time::max();
  for (const Gathering& open : gathering_) {
    if (open.operations > 0) due = std::min(due, open.since + kLongestGathering);
  }
  return due;
}

void Sender::flush() {
  for (Gathering& open : gathering_) send(open);
}

/// Of a node's own client: see rpc::needs_no_order().
std::uint64_t Sender::request_id_for(const Gathering& open) {
  const bool is_whole = std::ranges::none_of(open.shares, [this](const Share& share) {
    const Batch* batch = batches_.find(share.ticket);
    return batch != nullptr && batch->was_cut;
  });
  const std::uint64_t id = cluster_.next_request_id();
  return rpc::needs_no_order(id) == is_whole ? id : cluster_.next_request_id();
}

/// Sends an open frame and leaves it empty.
void Sender::send(Gathering& open) {
  rpc::Request request;
  request.request_id = options_.is_among_nodes ? request_id_for(open) : cluster_.next_request_id();
  request.read = open.read;
  request.ack = open.ack;
  request.atomic = open.atomic;
  request.answers_early = open.answers_early;
  if (open.wait) request.wait = std::make_shared<const rpc::Wait>(*open.wait);
  request.client_id = open.once.client_id;
  if (open.atomic) request.number = open.once.number;
  request.session = session_of(open);
  Flight flight{request.type, open.target.peer, open.writes, static_cast<bool>(open.once)};
  request.operations.reserve(open.operations);
  flight.codes.reserve(open.operations);
  flight.shares.reserve(open.shares.size());
  for (const Share& share : open.shares) {
    Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;  // its time was up
    batch->flights.push_back(request.request_id);
    batch->last_peer = flight.peer;
    for (const std::uint32_t place : batch->places_of(share))
      request.operations.push_back(batch->operations[place]);
    flight.shares.push_back(share);
  }
  open.shares.clear();
  open.operations = open.bytes = 0;
  if (flight.shares.empty()) return;
  if (!cluster_.is_local(flight.peer)) flight.typed = part_types(request.operations);
  for (const Operation& operation : request.operations) flight.codes.push_back(operation.code);
  if (!cluster_.send(flight.peer, request))
    return retries_.add_all(flight, cluster_.problem(), RetryQueue::When::after_pause);
  if (open.wait && !open.wait->withdraws) {
    flights_.add_parked(request.request_id, std::move(flight));
  } else {
    flights_.add(request.request_id, std::move(flight));
  }
  if (!open.writes) return;
  if (const auto release = batches_.release_after(open.once, open.target.shard, request.operations.size()))
    send_release(open.target, *release);
}

/// A release that is lost is covered by the next one.
void Sender::send_release(const Target& target, const Release& release) {
  rpc::Request request = release_request(target.shard, release);
  request.request_id = cluster_.next_request_id();
  if (cluster_.send(target.peer, request)) flights_.add(request.request_id, {request.type, target.peer});
}

/// What the sessions of its batches have seen, together; nothing where none has one.
std::shared_ptr<const Session> Sender::session_of(const Gathering& gathering) {
  std::shared_ptr<Session> all;
  for (const Share& share : gathering.shares) {
    const Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr || !batch->session) continue;
    if (!all) all = std::make_shared<Session>();
    // The node may hold a replica of another shard, to which the key has moved.
    if (gathering.read == ReadMode::replica) all->take(*batch->session);
    const ShardId shard = gathering.target.shard;
    all->take({batch->session->topology_version, {{shard, batch->session->of(shard)}}});
  }
  return all;
}

void Sender::dispatch_unrouted() {
  for (const Share& share : std::exchange(unrouted_, {})) redispatch(share);
}

void Sender::fail_unrouted(Time now) {
  std::erase_if(unrouted_, [&](const Share& share) {
    Batch* const batch = batches_.find(share.ticket);
    if (batch == nullptr || !batch->login_grace.is_over(now)) return false;
    batches_.fail(share, cluster_.topology_problem(), true);
    return true;
  });
}

void Sender::prune_unrouted() {
  std::erase_if(unrouted_, [this](const Share& share) { return batches_.find(share.ticket) == nullptr; });
}

}  // namespace dkv::client
