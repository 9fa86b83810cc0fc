#include "actors/member/request_gate.hpp"

#include <algorithm>
#include <utility>

#include "actors/reply.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "messages/admin/verify.hpp"

namespace dkv {

bool RequestGate::intercept(ClientRequest& message, TimePoint now, Effects& out) {
  const rpc::Request& request = message.call->request;
  const auto reply = [&](auto body) {
    send_answer(core_.view.self.node, std::move(message.call), std::move(body), out);
    return true;
  };
  if (auto answer = request.maintenance ? maintain(*request.maintenance, now, out) : std::nullopt)
    return *answer ? reply(rpc::MaintenanceReply{std::move(**answer)}) : reply(answer->error());
  auto refusal = refusal_of(request, now);
  return refusal && reply(std::move(*refusal));
}

/// The router's topology may be older or newer than this member's.
std::optional<Error> RequestGate::refusal_of(const rpc::Request& request, TimePoint now) const {
  if (core_.view.health->faults().is_closed() || (core_.is_unreadable() && core_.view.health->is_in_doubt()))
    return Error{Errc::unavailable, "this node's copy of the shard is recovering from a disk error; retry"};
  if (core_.is_unreadable()) {
    const bool is_last =
        core_.view.shard != nullptr && core_.view.is_registered_primary() && !core_.has_successor(now);
    const bool is_verify = request.maintenance && request.maintenance->service == rpc::Service::verify;
    return Error{is_last || is_verify ? Errc::corrupt : Errc::unavailable,
                 "this node's copy of the shard is damaged: " + core_.view.health->damage()};
  }
  if (core_.role() == nullptr)
    return Error{Errc::unavailable, "this node has not reached a majority of the cluster's keepers yet"};
  const auto is_get = [](const Operation& operation) { return operation.code == OpCode::get; };
  const bool role_can_answer = core_.replica ? request.read == ReadMode::replica && !request.atomic &&
                                                   std::ranges::all_of(request.operations, is_get)
                                             : core_.is_leading() && !core_.term.is_deposed();
  if (!role_can_answer || (core_.handover.is_active() && core_.view.rules.stop_first))
    return Error{Errc::unavailable, "the shard is changing its primary: try again in a moment"};
  if (core_.is_leading() && core_.in_sync->refuses_requests())
    return Error{Errc::unavailable, "the shard is losing its last in-sync replica: try again in a moment"};
  return std::nullopt;
}

std::optional<Result<std::string>> RequestGate::maintain(const rpc::Maintenance& request, TimePoint now,
                                                         Effects& out) {
  if (request.service == rpc::Service::compact && core_.role() != nullptr) {
    const auto asked = compact::decode_query(request.query);
    if (!asked) return asked.error();
    return (asked->only_estimates ? estimates_ : compactions_)
        .answer(*asked, core_.view.topology->compression, core_.copy(), now);
  }
  if (request.service == rpc::Service::epochs && core_.is_leading())
    return core_.copy().reserved().epochs().encode();
  if (request.service != rpc::Service::verify || core_.view.shard == nullptr) return std::nullopt;
  const auto query = verify::decode_query(request.query);
  if (!query || query->step < verify::Step::rebuild) return std::nullopt;
  const bool overwrites = query->step == verify::Step::overwrite;
  if (auto accepted = core_.repair.request(query->at.epoch, overwrites, out); !accepted)
    return accepted.error();
  return verify::encode(verify::Answer{});
}

void RequestGate::on_compaction_ended(const CompactionEnded& message) {
  (message.is_estimate ? estimates_ : compactions_).on_ended(message);
}

void RequestGate::tick(TimePoint now, Effects& out) {
  compactions_.tick(core_.copy(), now, out);
  estimates_.tick(core_.copy(), now, out);
}

}  // namespace dkv
