#include "actors/member/leader_duties.hpp"

#include <utility>

namespace dkv {

void LeaderDuties::tick(TimePoint now, Effects& out) {
  core_.in_sync->policy().tick(now, out);
  if (core_.view.verdicts->is_own_network_bad(now)) core_.backoff.restart_calm(now);
  if (core_.primary->has_failed()) return;  // R18: without heartbeats, a replica takes over
  if (core_.in_sync->is_serving(now) || core_.in_sync->awaits_slow_copy(now)) core_.term.note_progress(now);
  core_.term.set_quiet(core_.in_sync->policy().is_quiet(), now);
  core_.term.tick(now, out);
  // A stopping primary must not become the only copy that can lead. If it is, it still admits one.
  if (!core_.stop.is_active() || core_.view.shard->in_sync.empty() ||
      core_.stop.live_successor(*core_.in_sync, now))
    core_.in_sync->review(now, out);
  core_.handover.tick(*core_.in_sync, now, out);
  core_.primary->set_lease(core_.in_sync->lease_ends_at(now));
  core_.primary->set_handing_over(core_.handover.is_active());
  core_.primary->set_leaving(core_.handover.is_active() || core_.stop.is_active());
  core_.primary->set_refusing(gate_.refusal_of({}, now).has_value());
  core_.primary->set_has_successor(core_.in_sync->has_sound_replica(now));
}

void LeaderDuties::propose_migration_step(TimePoint now, Effects& out) {
  if (core_.proposer.pending() || core_.handover.is_active() || core_.stop.is_active() ||
      core_.in_sync->policy().is_quiet())
    return;
  // M3: any change of the source's state invalidates the destination's proposal.
  if (core_.primary->is_hold_overdue(now))
    return core_.proposer.propose(Proposal::Kind::resume_slots, core_.view.self.node, *core_.view.shard, out);
  const auto arrived = core_.primary->arrived();
  if (!arrived) return;
  // M1: the change names the states of both shards, so this node must have learned the source's.
  const ShardInfo* source = core_.view.topology->find_shard(arrived->from);
  const bool is_exact = core_.options.primary.moves.exact_change;
  if (source == nullptr || (source->change != arrived->change && is_exact)) return;
  TopologyChange change;
  change.owners = OwnerEdit{core_.view.topology->placement,
                            source->id,
                            core_.view.self.shard,
                            arrived->last,
                            Position{core_.term.epoch(), core_.primary->committed()},
                            arrived->epochs};
  if (is_exact) change.shards.push_back({source->change, *source, false});
  core_.proposer.propose(Proposal::Kind::acquire_slots, core_.view.self.node, *core_.view.shard, out,
                         std::move(change));
}

}  // namespace dkv
