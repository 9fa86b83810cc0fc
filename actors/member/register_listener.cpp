#include "actors/member/register_listener.hpp"

#include <utility>

#include "topology/last_moves.hpp"

namespace dkv {

void RegisterListener::learn(const TopologyPtr& newer, TimePoint now, Effects& out) {
  if (core_.view.topology && newer->version < core_.view.topology->version) return;
  const Address& self = core_.view.self;
  const ShardInfo* shard = newer->find_shard(self.shard);
  // After a rollback, even a removed shard can return.
  const bool was_member = std::exchange(is_member_, shard != nullptr && is_member(*shard, self.node));
  if (shard == nullptr) return;  // it was removed, and the node will stop this actor
  const TopologyPtr older = std::exchange(core_.view.topology, newer);  // keeps `before` alive
  const ShardInfo* before = std::exchange(core_.view.shard, shard);
  core_.options.primary.history->add({shard->epoch, shard->change});
  if (!was_member && is_member_) core_.view.tell_routers(MemberStarted{newer->version}, out);
  core_.election.on_topology(before, now);
  core_.handover.on_topology(before);
  core_.backoff.on_topology(before, now);
  core_.repair.on_topology();
  if (core_.store == nullptr) return;
  core_.store->enable_head_checksums();
  core_.store->set_compression(newer->compression);
  if (core_.role() == nullptr) roles_.open_replica();
  // M5: only the leading process can acquire slots, so the epoch that began with them is its own.
  // N8: unless its folder was rolled back since, and it was an earlier process.
  if (core_.is_leading() && core_.view.is_registered_primary() && shard->epoch == shard->gained &&
      shard->epoch > core_.term.epoch() &&
      (!core_.view.rules.own_move ||
       has_same_moves(*newer, self.shard, core_.primary->published(), core_.copy().reserved().epochs()))) {
    core_.term.advance(shard->epoch, now);
    core_.primary->enter(*shard, out);
  }
  // N8: after a rollback, the register may have this epoch without one of its migrations. The next epoch
  // records that, so that the replicas save what the migration has deleted here (N9). No pull may be served
  // until then.
  if (core_.is_leading() && core_.view.rules.own_move &&
      last_move_of(*newer, self.shard).gained < last_move_of(*older, self.shard).gained)
    roles_.step_down(now, out);
  if (!core_.proposer.is_taking_over())
    core_.role()->on_message({self, self, TopologyChanged{newer}}, now, out);
  if (core_.is_leading()) core_.in_sync->update_counted();
}

void RegisterListener::on_settled(const ChangeSettled& message, TimePoint now, Effects& out) {
  using Kind = Proposal::Kind;
  const auto proposal = core_.proposer.settle(message.change);
  if (!proposal) return;
  const Kind kind = proposal->kind;
  if (kind == Kind::begin || kind == Kind::take_over || kind == Kind::force)
    core_.election.on_settled(message, now);
  if (core_.is_leading() && (kind == Kind::drop || kind == Kind::admit))
    core_.in_sync->on_settled(proposal->node);
  if (kind == Kind::admit && message.outcome == ChangeOutcome::chosen)
    core_.view.log(LogLevel::info, "replica " + core_.view.node_name(proposal->node) + " is in sync", out);
  if (message.outcome == ChangeOutcome::refused)
    core_.view.log(LogLevel::error, "topology change rejected: " + message.error.message, out);
  if (message.topology) learn(message.topology, now, out);
  if (kind == Kind::hand_over || (kind == Kind::drop && message.outcome == ChangeOutcome::chosen))
    core_.term.resume(now);
  if (kind == Kind::hand_over) {
    core_.term.note_progress(now);  // the pause was deliberate
    core_.handover.on_settled(now, out);
  }
  if (kind == Kind::force) core_.election.report_forced(message.outcome, *core_.replica, out);
}

void RegisterListener::on_reach(const RegisterReach& message, TimePoint now) {
  if (std::exchange(core_.view.isolated, message.isolated) && !message.isolated)
    core_.view.connected_since = now;
  core_.view.is_superseded = message.is_superseded;
}

}  // namespace dkv
