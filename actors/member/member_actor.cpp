#include "actors/member/member_actor.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "actors/member/member_status.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {
// How late a busy member may notice what no message or timer announces, such as another shard's verdict.
constexpr Duration kSteadyReviewInterval = 10ms;

/// The messages of ordinary reads and writes.
template <class Kind>
constexpr bool kIsTraffic =
    kIsAlternative<Kind, std::variant<ClientRequest, EventFrame, Durable, peer::ReplicaAck, RoundEnded>>;

template <class Kind>
constexpr bool kIsFromPrimary =
    kIsAlternative<Kind, std::variant<EventFrame, peer::SnapshotReply>>;
}  // namespace

MemberActor::MemberActor(Address self, std::shared_ptr<Store> store, MemberOptions options)
    : core_(self, std::move(store), std::move(options)) {}

void MemberActor::on_start(TimePoint now, Effects& out) {
  core_.view.started_at = now;
  core_.election.restart_timer(now);
  out.send({core_.view.self.node, Role::registrar, {}}, Listen{});
}

void MemberActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  const Address& from = envelope.from;
  bool is_for_role = false;
  const auto on_failure = [&](const auto& failure) {
    damage_.on_failure(failure);
    is_for_role = true;
  };
  const Overloaded dispatch{
      [&](ClientRequest& asked) {
        if (asked.call->request.maintenance) steady_until_ = {};
        is_for_role = !gate_.intercept(asked, now, out);
      },
      [&](CompactionEnded& ended) { gate_.on_compaction_ended(ended); },
      [&](TopologyChanged& changed) { listener_.learn(changed.topology, now, out); },
      [&](ChangeSettled& settled) { listener_.on_settled(settled, now, out); },
      [&](RegisterReach& reach) { listener_.on_reach(reach, now); },
      [&](peer::Heartbeat& heartbeat) { peers_.on_heartbeat(heartbeat, from, now, out); },
      [&](peer::LeaseGrant& grant) { peers_.on_grant(grant, from, now); },
      [&](peer::CopyCondition& condition) { peers_.on_condition(condition, from, now); },
      [&](peer::ReplicaAck& ack) {
        is_for_role = !core_.is_leading() || core_.in_sync->on_ack(from.node, ack, now);
      },
      [&](peer::CopyQuery& query) { peers_.on_query(query, from, now, out); },
      [&](peer::CopyState& state) { peers_.on_copy_state(std::move(state), from); },
      [&](LogEpochs& epochs) { is_for_role = !peers_.take_epochs(epochs, out); },
      [&](peer::PullRequest& pull) { is_for_role = !peers_.take_tail_request(pull, from, out); },
      [&](LogRead& read) { is_for_role = !peers_.take_tail_read(read, out); },
      [&](peer::PullReply& reply) { is_for_role = !peers_.take_tail(reply, from, out) && !core_.ignores_primary(); },
      [&](LogReadFailed& failure) { is_for_role = !peers_.take_read_failure(failure); },
      [&](LogFailed& failure) { on_failure(failure); },
      [&](CheckpointFailed& failure) { on_failure(failure); },
      [&](ImportFailed& failure) { on_failure(failure); },
      [&](StoreDamaged& damaged) { core_.view.health->note_damage(damaged.error.message); },
      [&](StoreScrubbed& scrubbed) { core_.sources.on_scrubbed(scrubbed.token, now); },
      [&](peer::DamageReport& report) { damage_.on_report(report, from, now); },
      [&](peer::SourceChecked& checked) { core_.repair.on_checked(from.node, checked); },
      [&](HandOver& command) { commands_.hand_over(command, from, now, out); },
      [&](ForcePromotion& command) { commands_.promote(command, from, now, out); },
      [&](Stopping&) { commands_.stop(now, out); },
      [&](StatusQuery& query) {
        out.send(from, StatusReport{query.token, member_status(core_, commands_, query, now)});
      },
      [&]<class Other>(Other&) { is_for_role = !kIsFromPrimary<Other> || !core_.ignores_primary(); }};
  const auto receive = [&]<class Kind>(Kind& message) {
    if constexpr (!kIsTraffic<Kind>) steady_until_ = {};
    dispatch(message);
  };
  std::visit(receive, envelope.message);
  if (!is_for_role || core_.role() == nullptr) return;
  if (core_.replica && std::holds_alternative<EventFrame>(envelope.message))
    return follow_frame(std::move(envelope), now, out);
  core_.role()->on_message(std::move(envelope), now, out);
}

void MemberActor::follow_frame(Envelope&& frame, TimePoint now, Effects& out) {
  const Position head = core_.replica->head();
  core_.replica->on_message(std::move(frame), now, out);
  if (core_.replica->head() != head && core_.options.primary.round)
    core_.options.primary.round->on_replica_append(now, out);
}

void MemberActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (core_.role() != nullptr) core_.role()->prefetch(requests);
}

void MemberActor::on_wake(TimePoint now, Effects& out) {
  steady_until_ = {};
  if (core_.role() != nullptr && core_.role()->wake_at() <= now) core_.role()->on_wake(now, out);
}

TimePoint MemberActor::wake_at() const {
  if (core_.view.health->faults().is_closed()) return kNever;
  TimePoint wake = core_.role() == nullptr ? kNever : core_.role()->wake_at();
  if (core_.is_leading()) wake = std::min({wake, core_.term.wake_at(), core_.in_sync->policy().wake_at()});
  if (core_.replica && !core_.repair.is_released())
    wake = std::min(wake, core_.election.wake_at(*core_.replica));
  return std::min(wake, core_.repair.wake_at());
}

void MemberActor::on_turn_end(TimePoint now, Effects& out) {
  if (is_review_due(now)) {
    review(now, out);
    if (core_.role() == nullptr) return;
  } else {
    time_sync(now);
    if (core_.is_leading()) core_.in_sync->policy().tick(now, out);  // it times each copy's syncs
  }
  gate_.tick(now, out);
  core_.role()->on_turn_end(now, out);
  if (core_.is_leading()) duties_.propose_migration_step(now, out);
  if (core_.replica && core_.replica->is_level()) core_.surveyor.mark_complete();
  if (core_.is_stepping_down() && !core_.primary->copy().checkpoints().is_writing())
    roles_.become_replica(now, out);
}

void MemberActor::review(TimePoint now, Effects& out) {
  steady_until_ = {};
  if (damage_.tick_disk_faults(now, out)) return;
  if (core_.view.shard != nullptr) damage_.tick_repair(now, out);
  if (core_.role() == nullptr) return;
  if (core_.is_leading() && core_.term.is_deposed()) roles_.step_down(now, out);
  time_sync(now);
  core_.condition.tick(core_.copy(), core_.replica.get(), now);
  core_.view.fitness = core_.view.fitness_of(core_.view.self.node, core_.condition.get(), now);
  if (core_.replica && !core_.repair.is_released()) {
    const auto mandate = core_.election.tick(*core_.replica, now, out);
    if (mandate && (!core_.view.rules.keep_moved || core_.replica->prepare_to_lead(now)))
      roles_.become_primary(*mandate, now, out);
  }
  if (core_.is_leading()) duties_.tick(now, out);
  if (is_steady(now)) steady_until_ = now + kSteadyReviewInterval;
}

bool MemberActor::is_steady(TimePoint now) const {
  if (core_.proposer.pending() || core_.stop.is_active() || core_.handover.is_active() ||
      core_.surveyor.is_active() || core_.repair.is_wanted() || core_.view.fitness != Fitness::sound)
    return false;
  if (core_.replica) return core_.replica->is_level() && core_.view.is_in_sync(core_.view.self.node);
  return core_.is_leading() && core_.in_sync->is_serving(now) &&
         core_.view.shard->in_sync.size() == core_.view.shard->replicas.size();
}

/// Even ordinary traffic can reveal damage, or a copy that has lost writes (R24).
bool MemberActor::is_review_due(TimePoint now) const {
  if (now >= steady_until_ || core_.view.health->is_damaged()) return true;
  if (core_.replica) return core_.replica->is_contradicted();
  return std::ranges::any_of(core_.view.shard->in_sync,
                             [&](NodeId node) { return core_.primary->went_back(node); });
}

void MemberActor::time_sync(TimePoint now) {
  if (core_.replica)
    core_.condition.time_sync(core_.replica->log().durable().seq, core_.replica->head().seq, now);
  if (core_.primary) core_.condition.time_sync(core_.primary->durable(), core_.primary->published().seq, now);
}

}  // namespace dkv
