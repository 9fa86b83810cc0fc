// How a replica answers reads, and the queries of `distrikv verify`.
#include <memory>
#include <utility>
#include <vector>

#include "actors/replica/replica_actor.hpp"
#include "actors/store/scan_page.hpp"
#include "messages/limits.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// What a session has seen normally arrives with the next frame or heartbeat.
constexpr Duration kSessionPatience = 200ms;
// Beyond this many waiting reads, sessions are sent to the primary.
constexpr std::size_t kMaxParked = 1024;
}  // namespace

void ReplicaActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (answers_reads()) copy_.prefetch(requests);
}

void ReplicaActor::handle(ClientRequest message, const Address&, TimePoint now, Effects& out) {
  std::string connection = message.origin.connection;
  serve({std::move(message.origin), std::move(message.request), std::move(connection), now}, out);
}

void ReplicaActor::handle(PartRequest message, const Address&, TimePoint now, Effects& out) {
  serve({message.token, std::move(message.request), std::move(message.connection), now}, out);
}

void ReplicaActor::handle(PagesLoaded message, const Address&, TimePoint, Effects&) {
  copy_.handle(message);
  waiting_.on_pages_loaded();
}

void ReplicaActor::serve(WaitingRequests::Request&& call, Effects& out) {
  const bool is_cached = !answers_reads() || copy_.prepare(call.request, call.disk);
  if (is_cached && !waiting_.blocks(call.connection) && answer_or_park(call, call.since, out)) return;
  waiting_.add(std::move(call), out);
}

void ReplicaActor::resume_waiting(TimePoint now, Effects& out) {
  const auto run = [&](WaitingRequests::Request& call) {
    return (!answers_reads() || copy_.prepare(call.request, call.disk)) && answer_or_park(call, now, out);
  };
  waiting_.resume(now, run, out);
}

/// A session sees nothing older than it has seen: it waits briefly, and then it is for the primary.
bool ReplicaActor::answer_or_park(WaitingRequests::Request& call, TimePoint now, Effects& out) {
  auto& [asker, request, connection, since, disk] = call;
  const Seen seen =
      request.session ? Seen{request.session->topology_version, request.session->of(self_.shard)} : Seen{};
  rpc::Reply reply{request.request_id, {}};
  if (request.maintenance) {
    const auto done = maintain(*request.maintenance, disk, now);
    done ? reply.body = rpc::MaintenanceReply{verify::encode(*done)} : reply.body = done.error();
  } else if (!answers_reads() || (!is_ahead(seen) && knows_slots())) {
    reply = answer(request, disk, now);
  } else if (parked_.size() >= kMaxParked) {
    reply = send_to_primary(request);
  } else {
    parked_.push_back({std::move(asker), std::move(request), seen, now + kSessionPatience});
    return true;
  }
  if (disk.is_pending()) return false;
  send_reply(self_.node, std::move(asker), std::move(reply), out);
  return true;
}

/// A session has seen what this copy, or this node's topology, has not come to.
bool ReplicaActor::is_ahead(const Seen& seen) const {
  if (!options_.rules.sessions_wait) return false;
  return copy_.last() < seen.position || topology_->version < seen.topology_version;
}

/// M6: what its shard has gained is here, and no records have come or gone by a newer topology than this
/// node's.
bool ReplicaActor::knows_slots() const {
  if (!options_.rules.owner_check) return true;
  return copy_.knows_moves() && copy_.last().epoch >= topology_->find_shard(self_.shard)->gained &&
         copy_.moved_by() <= topology_->version;
}

void ReplicaActor::answer_parked(TimePoint now, Effects& out) {
  for (Parked& parked : std::exchange(parked_, {})) {
    if (!answers_reads() || (!is_ahead(parked.seen) && knows_slots())) {
      serve({std::move(parked.asker), std::move(parked.request), {}, now}, out);
    } else if (now >= parked.until) {
      send_reply(self_.node, std::move(parked.asker), send_to_primary(parked.request), out);
    } else {
      parked_.push_back(std::move(parked));
    }
  }
}

rpc::Reply ReplicaActor::send_to_primary(const rpc::Request& request) const {
  const ShardInfo& shard = *topology_->find_shard(self_.shard);
  return moved_reply(request, std::make_shared<const Moved>(to_primary(*topology_, shard)));
}

std::optional<Error> ReplicaActor::refusal_to_read() const {
  if (state_ == State::resetting || snapshot_.store_is_partial()) {
    return Error{Errc::unavailable,
                 "this replica is receiving a snapshot; retry later, or read from the primary"};
  }
  if (answers_reads()) return std::nullopt;
  return Error{Errc::unavailable, problem_.empty() ? "this replica is starting: try again in a moment"
                                                   : "this replica is unavailable: " + problem_};
}

rpc::Reply ReplicaActor::answer(const rpc::Request& request, DiskWait& disk, TimePoint now) {
  if (auto refusal = refusal_to_read()) return {request.request_id, std::move(*refusal)};
  rpc::Reply reply{request.request_id, {}};
  if (request.session) {
    reply.session =
        std::make_shared<const Session>(Session{topology_->version, {{self_.shard, copy_.last()}}});
  }
  if (request.type == rpc::Type::scan) {
    auto page = scan_page(copy_, *request.scan, now, nullptr, records_of(*topology_, self_.shard), &disk);
    if (!page && page.error().code == Errc::corrupt) return send_to_primary(request);
    page ? reply.body = std::move(*page) : reply.body = page.error();
    return reply;
  }
  std::vector<OperationResult> results;
  results.reserve(request.operations.size());
  std::size_t room = kMaxReplyValueBytes;
  for (const Operation& operation : request.operations) {
    const bool is_here = !options_.rules.owner_check || topology_->owns(self_.shard, operation.key);
    results.push_back(is_here ? copy_.read(operation, room, now) : moved_result(*topology_, operation.key));
    if (results.back().code == Errc::corrupt) results.back() = moved_result(*topology_, operation.key);
  }
  reply.body = std::move(results);
  return reply;
}

Result<verify::Answer> ReplicaActor::maintain(const rpc::Maintenance& request, DiskWait& disk,
                                              TimePoint now) {
  if (request.service != rpc::Service::verify)
    return Error{Errc::unavailable, "this node is not the shard's primary"};
  auto query = verify::decode_query(request.query);
  if (!query) return query.error();
  if (auto refusal = refusal_to_read()) return std::move(*refusal);
  if (snapshot_.active()) return Error{Errc::unavailable, "this replica is waiting for a snapshot"};
  switch (query->step) {
    case verify::Step::open:
      return open_ranges_.open(copy_, std::move(*query), now, &disk);
    case verify::Step::finish:
      return open_ranges_.finish(*query, now);
    case verify::Step::rebuild:  // the member answers it
    case verify::Step::read:
      break;
  }
  return Error{Errc::unavailable, "this node is not the shard's primary"};
}

}  // namespace dkv
