#include "actors/member/role_switch.hpp"

#include <memory>
#include <utility>

namespace dkv {

namespace {
std::string reason_to_step_down(const MemberCore& core) {
  if (core.view.is_superseded) return "the register has been rebuilt";
  if (!core.view.is_registered_primary()) return "another node is the shard's primary now";
  if (core.view.shard->epoch != core.term.epoch()) return "the shard has entered a new epoch";
  return "the register has lost one of the shard's migrations in a rollback";
}
}  // namespace

void RoleSwitch::open_replica() {
  core_.replica =
      std::make_unique<ReplicaActor>(core_.view.self, core_.store, core_.options.copy, core_.options.replica);
}

/// The whole log is kept, and is committed in the new epoch.
void RoleSwitch::become_primary(const Election::Mandate& mandate, TimePoint now, Effects& out) {
  core_.options.copy.clock->lead();
  core_.term.begin(mandate.epoch, mandate.serves_from, now);
  Inheritance all = core_.replica->hand_over(out);
  if (mandate.restarts_empty) all.remark = "restarted empty: all replicas of this volatile shard were lost";
  core_.replica.reset();
  core_.responder.clear();
  core_.sources.begin_term();
  core_.view.health->set_salvaged(false);
  core_.surveyor.cancel();
  core_.surveyor.mark_complete();
  core_.view.log(LogLevel::info,
                 "became primary in epoch " + std::to_string(mandate.epoch.value) + ", at log position " +
                     to_string(all.head),
                 out);
  core_.primary = std::make_unique<PrimaryActor>(core_.view.self, std::move(all), core_.options.primary,
                                                 mandate.epoch, core_.view.shard->in_sync, out, mandate.name);
  core_.in_sync = std::make_unique<InSyncSet>(core_.view, core_.term, core_.sources, core_.proposer,
                                              *core_.primary, core_.condition, core_.backoff);
}

void RoleSwitch::step_down(TimePoint now, Effects& out) {
  if (core_.in_sync->policy().is_quiet()) core_.backoff.note_move(core_.term.epoch(), now);
  const std::string reason = reason_to_step_down(core_);
  const bool is_planned = core_.handover.has_handed_over(core_.term.epoch());
  core_.view.log(is_planned ? LogLevel::info : LogLevel::warning, "stepping down: " + reason, out);
  const char* cause = core_.in_sync->policy().suspects_own_network()
                          ? ", because this node's links to the replicas were too slow or down"
                          : "";
  core_.primary->step_down(reason + cause + "; retry", out);
  core_.in_sync.reset();
  core_.handover.cancel(reason, out);
}

/// The primary's memory holds uncommitted writes, so the copy is rebuilt from the log.
void RoleSwitch::become_replica(TimePoint now, Effects& out) {
  core_.options.copy.clock->follow();
  ++demotions_;
  core_.primary.reset();
  open_replica();
  core_.replica->on_message({core_.view.self, core_.view.self, TopologyChanged{core_.view.topology}}, now,
                            out);
  core_.election.restart_timer(now);
}

void RoleSwitch::close(const std::string& reason, TimePoint now, Effects& out) {
  if (core_.is_leading()) {
    core_.primary->step_down(reason, out);
    core_.in_sync.reset();
    core_.handover.cancel(reason, out);
    core_.primary->on_turn_end(now, out);
  }
  core_.primary.reset();
  core_.replica.reset();
  core_.store.reset();
}

}  // namespace dkv
