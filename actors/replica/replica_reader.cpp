#include "actors/replica/replica_reader.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "actors/flow/read_charge.hpp"
#include "actors/store/scan_page.hpp"

namespace dkv {

namespace {
constexpr std::size_t kMaxWaitingReadBytes = std::size_t{8} << 20;
}  // namespace

ReplicaReader::ReplicaReader(ReplicaState& state)
    : state_(state), queue_(state.self.node, *this, kMaxWaitingReadBytes, state.copy.share()) {}

void ReplicaReader::end_turn(TimePoint now, Effects& out) {
  if (!state_.topology) return;
  const Position last = state_.copy.last();
  const View view{last.epoch, state_.topology->version, state_.answers_reads(), knows_slots()};
  const auto is_ready = [this](const ShardCall& call) { return !must_wait(call->request); };
  if (view != view_) {
    queue_.wake(WaitReason::session, 0, UINT64_MAX, is_ready);
  } else if (last.seq > applied_) {
    queue_.wake(WaitReason::session, applied_.value + 1, last.seq.value, is_ready);
  }
  view_ = view;
  applied_ = last.seq;
  queue_.resume(now, out);
  state_.open_ranges.expire(now);
}

bool ReplicaReader::prepare(ShardCall& call, TimePoint /*now*/) {
  return !state_.answers_reads() || state_.copy.prefetcher().prepare(call->request, call.disk);
}

std::optional<WaitFor> ReplicaReader::run(ShardCall& call, TimePoint now, Effects& out) {
  const rpc::Request& request = call->request;
  rpc::Reply reply{request.request_id, {}};
  if (request.maintenance) {
    const auto done = maintain(*request.maintenance, call.disk, now);
    done ? reply.body = rpc::MaintenanceReply{verify::encode(*done)} : reply.body = done.error();
  } else if (must_wait(request)) {
    return WaitFor{WaitReason::session,
                   request.session ? request.session->of(state_.self.shard).seq.value : 0};
  } else {
    reply = answer(request, call.disk, now);
  }
  if (call.disk.is_pending()) return WaitFor{WaitReason::disk};
  if (!request.maintenance)
    state_.copy.measures().reads.add(std::max<std::size_t>(request.operations.size(), 1));
  send_reply(state_.self.node, std::move(call), std::move(reply), out);
  return std::nullopt;
}

rpc::Reply ReplicaReader::refusal(const rpc::Request& request, WaitReason reason, Error error) const {
  if (reason == WaitReason::session) return send_to_primary(request);
  return {request.request_id, std::move(error)};
}

bool ReplicaReader::must_wait(const rpc::Request& request) const {
  if (!state_.answers_reads()) return false;  // it is refused
  const Session* seen = state_.options.rules.sessions_wait ? request.session.get() : nullptr;
  const bool is_ahead = seen != nullptr && (state_.copy.last() < seen->of(state_.self.shard) ||
                                            state_.topology->version < seen->topology_version);
  return is_ahead || !knows_slots();
}

/// M6: what its shard has gained is here, and no records have come or gone by a newer topology than this
/// node's.
bool ReplicaReader::knows_slots() const {
  if (!state_.options.rules.owner_check) return true;
  return state_.copy.reserved().knows_moves() && state_.copy.last().epoch >= state_.shard().gained &&
         state_.copy.reserved().moved_by() <= state_.topology->version;
}

rpc::Reply ReplicaReader::send_to_primary(const rpc::Request& request) const {
  return moved_reply(request, std::make_shared<const Moved>(to_primary(*state_.topology, state_.shard())));
}

std::optional<Error> ReplicaReader::refusal_to_read() const {
  if (state_.phase == ReplicaPhase::resetting || state_.snapshot.store_is_partial()) {
    return Error{Errc::unavailable,
                 "this replica is receiving a snapshot; retry later, or read from the primary"};
  }
  if (state_.answers_reads()) return std::nullopt;
  return Error{Errc::unavailable, state_.problem.empty() ? "this replica is starting: try again in a moment"
                                                         : "this replica is unavailable: " + state_.problem};
}

rpc::Reply ReplicaReader::answer(const rpc::Request& request, DiskWait& disk, TimePoint now) {
  if (auto refusal = refusal_to_read()) return {request.request_id, std::move(*refusal)};
  rpc::Reply reply{request.request_id, {}};
  if (request.session) {
    reply.session = std::make_shared<const Session>(
        Session{state_.topology->version, {{state_.self.shard, state_.copy.last()}}});
  }
  if (request.type == rpc::Type::scan) {
    auto page = scan_page(state_.copy, *request.scan, now, nullptr,
                          records_of(*state_.topology, state_.self.shard), &disk);
    if (!page && page.error().code == Errc::corrupt) return send_to_primary(request);
    page ? reply.body = std::move(*page) : reply.body = page.error();
    return reply;
  }
  if (request.read_charge && request.read_charge->is_exhausted())
    return {request.request_id, request.read_charge->refuse()};
  std::vector<OperationResult> results;
  results.reserve(request.operations.size());
  std::size_t room = kMaxReplyValueBytes;
  for (const Operation& operation : request.operations) {
    const bool is_here =
        !state_.options.rules.owner_check || state_.topology->owns(state_.self.shard, operation.key);
    results.push_back(is_here ? state_.copy.records().read(operation, room, now)
                              : moved_result(*state_.topology, operation.key));
    if (results.back().code == Errc::corrupt) results.back() = moved_result(*state_.topology, operation.key);
  }
  if (request.read_charge) request.read_charge->add(results);
  reply.body = std::move(results);
  return reply;
}

Result<verify::Answer> ReplicaReader::maintain(const rpc::Maintenance& request, DiskWait& disk,
                                               TimePoint now) {
  if (request.service != rpc::Service::verify)
    return Error{Errc::unavailable, "this node is not the shard's primary"};
  auto query = verify::decode_query(request.query);
  if (!query) return query.error();
  if (auto refusal = refusal_to_read()) return std::move(*refusal);
  if (state_.snapshot.active()) return Error{Errc::unavailable, "this replica is waiting for a snapshot"};
  switch (query->step) {
    case verify::Step::open:
      return state_.open_ranges.open(state_.copy, std::move(*query), now, &disk);
    case verify::Step::finish:
      return state_.open_ranges.finish(*query, now);
    case verify::Step::overwrite:
    case verify::Step::rebuild:  // the member answers it
    case verify::Step::read:
      break;
  }
  return Error{Errc::unavailable, "this node is not the shard's primary"};
}

}  // namespace dkv
