#include "actors/member/operator_commands.hpp"

namespace dkv {

void OperatorCommands::hand_over(const HandOver& message, const Address& from, TimePoint now, Effects& out) {
  const Requester requester{from, message.token};
  if (core_.is_leading() && core_.in_sync->is_serving(now)) {
    core_.handover.request(requester, message.to, *core_.in_sync, now, out);
  } else {
    requester.reply(Errc::unavailable, "this node is not currently the shard's serving primary", out);
  }
}

void OperatorCommands::promote(const ForcePromotion& message, const Address& from, TimePoint now,
                               Effects& out) {
  const Requester requester{from, message.token};
  const auto refuse = [&](const char* reason) { requester.reply(Errc::unavailable, reason, out); };
  const bool lacks_quorum = core_.view.shard == nullptr || core_.view.isolated;
  // This comes first, because a primary can keep serving while the register is lost.
  if (message.gives_up_silent && lacks_quorum) {
    out.send({core_.view.self.node, Role::registrar, {}}, BeginRegisterAnew{});
    refuse("rebuilding the register without the unreachable nodes; retry in a few seconds");
  } else if (core_.is_unreadable() || core_.repair.is_released()) {
    refuse("this replica is damaged or is being rebuilt, and cannot be promoted");
  } else if (core_.is_leading()) {
    requester.reply(Errc::ok, "this node is already the shard's primary", out);
  } else if (lacks_quorum) {
    refuse("this node cannot reach a majority of the cluster's keepers");
  } else if (!core_.replica || core_.proposer.pending()) {
    refuse("the shard is changing its primary: try again in a moment");
  } else if (!core_.replica->can_lead()) {
    refuse("this replica is incomplete or still starting, and cannot be promoted");
  } else {
    core_.election.force(requester, *core_.replica, now, out);
  }
}

void OperatorCommands::stop(TimePoint now, Effects& out) {
  if (core_.stop.is_active()) return;
  core_.stop.begin(now);
  if (core_.replica) core_.grantor.revoke_last(out);
  if (core_.is_leading()) core_.term.schedule_heartbeat(core_.stop.probe_at());
}

bool OperatorCommands::has_stopped(TimePoint now) const {
  if (!core_.stop.is_active()) return false;
  if (core_.view.shard == nullptr || core_.view.isolated) return true;
  if (!core_.view.is_registered_primary())
    return !core_.view.is_in_sync(core_.view.self.node) || core_.stop.may_replica_exit(now);
  if (now >= core_.stop.handover_deadline()) return true;
  if (core_.proposer.pending()) return false;
  if (!core_.is_leading() || core_.term.is_deposed()) return !core_.election.is_successor();
  // A primary that has only just begun has no grants yet. A dropped replica may have only just returned.
  const TimePoint asked_at =
      core_.view.shard->in_sync.empty() ? core_.stop.probe_at() : core_.term.began_at();
  const bool awaits_grants =
      !core_.view.shard->replicas.empty() && now < asked_at + core_.view.timing.heartbeat;
  return !core_.handover.is_active() && !awaits_grants && !core_.in_sync->expects_successor(now);
}

}  // namespace dkv
