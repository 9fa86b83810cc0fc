#include "actors/backup/cutter_actor.hpp"

#include <algorithm>

#include "actors/reply.hpp"
#include "actors/runtime/request_thread.hpp"
#include "topology/check.hpp"

namespace dkv {

namespace {
// For the marks, and again for the checks. The command waits 3 s for both.
constexpr Duration kCutStepTimeout = 1s;
// A primary takes no more queries at once.
constexpr std::size_t kMaxConcurrentCuts = 8;
// A call is lost if its shard leaves the node, so the oldest ones are forgotten.
constexpr std::size_t kMaxForwardedCutSteps = kMaxConcurrentCuts * kMaxShards;

bool is_mark_or_check(std::string_view bytes) {
  const auto query = backup::decode_query(bytes);
  return query && (std::holds_alternative<backup::MarkQuery>(query->step) ||
                   std::holds_alternative<backup::CheckQuery>(query->step));
}
}  // namespace

void CutterActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  Message& message = envelope.message;
  if (auto* changed = std::get_if<TopologyChanged>(&message)) {
    if (!topology_ || changed->topology->version >= topology_->version) topology_ = changed->topology;
  }
  if (auto* request = std::get_if<ClientRequest>(&message)) begin(std::move(request->call), now, out);
  if (auto* reply = std::get_if<peer::CutReply>(&message)) take(*reply, out);
  if (auto* request = std::get_if<peer::CutRequest>(&message))
    forward_to_primary(envelope.from, std::move(*request), out);
  if (auto* reply = std::get_if<ClientReply>(&message)) return_answer(*reply->call, out);
}

void CutterActor::on_turn_end(TimePoint now, Effects& out) {
  for (auto cut = cuts_.begin(); cut != cuts_.end();)
    cut = advance(cut->second, now, out) ? cuts_.erase(cut) : std::next(cut);
}

TimePoint CutterActor::wake_at() const {
  TimePoint wake = kNever;
  for (const auto& [id, cut] : cuts_) wake = std::min(wake, cut.deadline);
  return wake;
}

// ---- on the node that runs a cut

Result<backup::CutPlan> CutterActor::admit(const rpc::Request& request) const {
  auto plan = backup::decode_cut_plan(request.maintenance->query);
  if (!plan) return plan;
  if (!topology_ || topology_->version != plan->topology_version ||
      !std::ranges::equal(plan->shards, topology_->shards, {}, &backup::PlannedShard::shard, &ShardInfo::id))
    return Error{Errc::unavailable, "the topology changed before the cut"};
  if (cuts_.size() >= kMaxConcurrentCuts)
    return Error{Errc::overloaded, "too many backups are running; retry shortly"};
  return plan;
}

void CutterActor::begin(CallPtr call, TimePoint now, Effects& out) {
  auto plan = admit(call->request);
  if (!plan) return send_answer(self_.node, std::move(call), plan.error(), out);
  Cut cut{std::move(call), std::move(*plan), topology_};
  cut.deadline = now + kCutStepTimeout;
  const backup::CutAnswer silence{Errc::unavailable, "its primary did not answer the node that ran the cut"};
  cut.report.marks.assign(cut.plan.shards.size(), silence);
  cut.report.checks = cut.report.marks;
  for (std::size_t i = 0; i < cut.plan.shards.size(); ++i) {
    const backup::Query mark{cut.plan.run, backup::MarkQuery{}, cut.plan.shards[i].mark_state};
    cut.awaited_marks.emplace(ask(topology_->shards[i], mark, out), i);
  }
  cuts_.emplace(++last_id_, std::move(cut));
}

/// Does nothing if the shard has no mark.
void CutterActor::send_check(Cut& cut, std::size_t index, Effects& out) {
  backup::CutAnswer answer = cut.report.marks[index];
  if (answer.code != Errc::ok || !backup::take_state(answer.bytes)) return;
  const auto marked = backup::decode_marked(answer.bytes);
  if (!marked) return;
  if (!rules_.silence_fails) cut.report.checks[index] = cut.report.marks[index];
  const backup::Query check{cut.plan.run, backup::CheckQuery{marked->mark, cut.plan.topology_version},
                            cut.plan.shards[index].check_state};
  cut.awaited_checks.emplace(ask(cut.topology->shards[index], check, out), index);
}

/// Returns the request's id.
std::uint64_t CutterActor::ask(const ShardInfo& shard, const backup::Query& query, Effects& out) {
  out.send({shard.primary, Role::cutter, {}},
           peer::CutRequest{shard.id, process_, ++last_id_, backup::encode(query)});
  return last_id_;
}

void CutterActor::take(const peer::CutReply& reply, Effects& out) {
  if (reply.process != process_) return;
  for (auto& [id, cut] : cuts_) {
    if (const auto mark = cut.awaited_marks.extract(reply.request)) {
      cut.report.marks[mark.mapped()] = {reply.code, reply.answer};
      if (!rules_.marks_first) send_check(cut, mark.mapped(), out);
    } else if (const auto check = cut.awaited_checks.extract(reply.request)) {
      cut.report.checks[check.mapped()] = {reply.code, reply.answer};
    }
  }
}

/// True once the command has its answer. A cut that lacks a mark is still checked, to end the other pauses.
bool CutterActor::advance(Cut& cut, TimePoint now, Effects& out) {
  if (!cut.is_checking) {
    if (!cut.awaited_marks.empty() && now < cut.deadline) return false;
    cut.awaited_marks.clear();  // B2: no later mark counts
    cut.is_checking = true;
    cut.deadline = now + kCutStepTimeout;
    for (std::size_t i = 0; rules_.marks_first && i < cut.plan.shards.size(); ++i) send_check(cut, i, out);
  }
  if (!cut.awaited_checks.empty() && now < cut.deadline) return false;
  send_answer(self_.node, std::move(cut.call), rpc::MaintenanceReply{backup::encode(cut.report)}, out);
  return true;
}

// ---- on the node of a primary

void CutterActor::forward_to_primary(const Address& from, peer::CutRequest request, Effects& out) {
  peer::CutReply reply{request.shard, request.process, request.request};
  if (!is_mark_or_check(request.query)) {
    reply.code = Errc::bad_request;
    reply.answer = "a step of a cut must be a mark or a check";
    return out.send(from, std::move(reply));
  }
  if (forwarded_.size() >= kMaxForwardedCutSteps) forwarded_.erase(forwarded_.begin());
  forwarded_.try_emplace(++last_id_, from, std::move(reply));
  auto call = std::make_unique<Call>();
  call->origin.door = kCutterDoor;
  call->request.type = rpc::Type::maintenance;
  call->request.request_id = last_id_;
  call->request.maintenance = std::make_shared<const rpc::Maintenance>(
      rpc::Maintenance{request.shard, rpc::Service::backup, std::move(request.query)});
  out.send(router_address(self_.node, 0), ClientRequest{std::move(call)});
}

void CutterActor::return_answer(const Call& call, Effects& out) {
  const auto forwarded = forwarded_.extract(call.request.request_id);
  if (!forwarded) return;
  auto& [asker, reply] = forwarded.mapped();
  if (const auto* done = std::get_if<rpc::MaintenanceReply>(&call.reply.body)) {
    reply.answer = done->answer;
  } else if (const auto* error = std::get_if<Error>(&call.reply.body)) {
    reply.code = error->code;
    reply.answer = error->message.substr(0, backup::kMaxCutStepBytes);
  } else {
    reply.code = Errc::unavailable;
    reply.answer = "the node does not serve the shard now";
  }
  out.send(asker, std::move(reply));
}

}  // namespace dkv
