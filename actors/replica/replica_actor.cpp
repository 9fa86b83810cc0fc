#include "actors/replica/replica_actor.hpp"

#include <algorithm>

#include "actors/replica/replica_status.hpp"
#include "topology/fills.hpp"

namespace dkv {

ReplicaActor::ReplicaActor(Address self, std::shared_ptr<Store> store, CopyOptions copy_options,
                           ReplicaOptions options)
    : core_(self, store, std::move(copy_options), options), aligner_(core_, snapshots_, std::move(store)) {}

void ReplicaActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  const Address& from = envelope.from;
  const Overloaded dispatch{
      [&](ClientRequest& asked) { reader_.queue().submit(ShardCall(std::move(asked.call)), now, out); },
      [&](PagesLoaded& loaded) {
        core_.state.copy.prefetcher().disk().on_loaded(loaded);
        reader_.queue().on_pages_loaded(loaded);
      },
      [&](StatusQuery& query) {
        out.send(from, StatusReport{query.token, status(now)});
      },
      [&](peer::ChangesRequest& watch) { out.send(from, changes_reply(watch, peer::PullOutcome::refused)); },
      [&](EventFrame& frame) { follower_.on_frame(std::move(frame), now, out); },
      [&](peer::PullReply& reply) { follower_.on_pulled(std::move(reply), now, out); },
      [&](LogEpochs& epochs) { aligner_.on_local_epochs(epochs, now, out); },
      [&](LogReadFailed&) { aligner_.on_read_failed(); },
      [&](WritesSetAside& result) { aligner_.on_set_aside(result, now); },
      [&](peer::SnapshotReply& reply) { snapshots_.on_reply(std::move(reply), now, out); },
      [&](ImportBegun& begun) { snapshots_.on_import_begun(begun, out); },
      [&](RecordsImported& imported) { snapshots_.on_imported(imported, now, out); },
      [&](ImportFailed& failure) { core_.state.snapshot.handle(failure, now); },
      [&](LogBlocked& blocked) { core_.log.on_blocked(blocked.error); },
      [&](LogFailed& failure) { stop(failure.error.message, out); },
      [&](auto& other) { handle(std::move(other), now, out); }};
  std::visit(dispatch, envelope.message);
}

TimePoint ReplicaActor::wake_at() const {
  return std::min({core_.state.copy.wake_at(), reader_.wake_at(), core_.space.wake_at(), snapshots_.wake_at(),
                   aligner_.wake_at(), follower_.wake_at()});
}

void ReplicaActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (answers_reads()) core_.state.copy.prefetcher().prefetch(requests);
}

void ReplicaActor::on_turn_end(TimePoint now, Effects& out) {
  core_.space.tick(core_.state.is_following() && core_.upstream.is_aligned(), now, out);
  core_.log.end_turn(now);
  core_.state.copy.room().disk().set_unapplied(core_.log.unapplied_bytes());
  aligner_.end_turn(now, out);
  follower_.end_turn(now, out);
  snapshots_.end_turn(now, out);
  reader_.end_turn(now, out);
  // All chunks are in, and all events up to the latest: with them in the store it is whole.
  const bool completes_copy =
      core_.state.snapshot.has_all_chunks() && core_.state.copy.last() >= core_.state.snapshot.until();
  // A checkpoint frees the log and the space of deleted records, which may end a pause.
  core_.state.copy.end_turn(
      core_.log.commit(), now, out,
      completes_copy || core_.space.is_log_paused() || core_.space.is_snapshot_paused());
  if (core_.state.phase == ReplicaPhase::opening) continue_recovery(out);
  if (core_.state.is_following() && !core_.state.snapshot.active() &&
      core_.state.copy.settle_if_idle(now, out))
    out.send(core_.state.log_address(), core_.state.copy.room().log_trim(true));
  if (core_.state.is_following() && core_.state.copy.room().take_trim_due(now))
    out.send(core_.state.log_address(), core_.state.copy.room().log_trim());
}

// ---- start

void ReplicaActor::handle(TopologyChanged message, TimePoint now, Effects& out) {
  core_.state.topology = std::move(message.topology);
  const ShardInfo* shard = core_.state.topology->find_shard(core_.state.self.shard);
  DKV_ASSERT(shard != nullptr);
  core_.pacer.set_rate(fill_rate(*core_.state.topology, *shard, core_.state.self.node));
  core_.state.is_known = core_.state.is_known || core_.state.is_folder_registered();
  if (core_.state.phase != ReplicaPhase::waiting)
    return follower_.follow(shard->primary, shard->epoch, now, out);
  core_.state.primary = {shard->primary, Role::member, core_.state.self.shard};
  core_.upstream.highest_epoch = shard->epoch;
  core_.state.phase = ReplicaPhase::opening;
  const Address log = core_.state.log_address();
  if (core_.state.snapshot.store_is_partial() && !core_.state.snapshot.progress().begun) {
    // The crash may have come between emptying the store and resetting the log.
    out.send(log, ResetLog{core_.state.copy.checkpoints().applied()});
  } else {
    out.send(log,
             OpenLog{core_.state.copy.checkpoints().applied(), core_.state.copy.checkpoints().reached()});
  }
}

void ReplicaActor::handle(LogRecovered message, TimePoint now, Effects& out) {
  core_.log.on_recovered(std::move(message.frames));
  recovery_.note(message, core_.state.shard().name, now, out);
  continue_recovery(out);
}

/// The log may hold more than fits in memory, for example if it was written with a larger budget.
void ReplicaActor::continue_recovery(Effects& out) {
  if (!core_.state.copy.throttle().awaits_memory()) recovery_.ask_for_more(core_.state.log_address(), out);
}

void ReplicaActor::handle(LogOpened message, TimePoint, Effects& out) {
  core_.log.on_unblocked();
  if (core_.state.phase == ReplicaPhase::resetting) return snapshots_.on_log_reset(message.head, out);
  if (core_.state.phase != ReplicaPhase::opening && core_.state.phase != ReplicaPhase::cutting) return;
  core_.log.end_at(message.head);
  if (std::exchange(core_.state.phase, ReplicaPhase::following) == ReplicaPhase::cutting)
    return core_.puller.want();
  core_.upstream.highest_epoch = std::max(core_.upstream.highest_epoch, core_.log.head().epoch);
  core_.log.raise_commit(core_.state.copy.checkpoints().reached().seq);
  core_.log.apply_committed();
  if (core_.state.primary.node == core_.state.self.node) return;  // until the register says whom to follow
  // Subscribe first, then ask: what is published in between is stashed, not lost.
  out.subscribe(core_.state.primary.node);
  core_.puller.want();
}

// ---- the disk

void ReplicaActor::handle(Durable message, TimePoint, Effects&) {
  if (core_.state.phase == ReplicaPhase::resetting) return;
  core_.log.on_durable(message.last);
  core_.acknowledger.want();
}

void ReplicaActor::handle(CheckpointWritten message, TimePoint, Effects& out) {
  core_.state.copy.handle(message, out);
  if (core_.state.phase == ReplicaPhase::resetting) return;
  snapshots_.on_checkpoint(message.applied, out);
  out.send(core_.state.log_address(), core_.state.copy.room().log_trim());
}

void ReplicaActor::handle(CheckpointFailed message, TimePoint now, Effects& out) {
  core_.state.copy.handle(message, now);
  if (core_.state.copy.checkpoints().failures().is_fatal())
    return stop(core_.state.copy.checkpoints().failures().last.message, out);
  if (!core_.state.copy.room().is_full()) return;
  out.send(core_.state.log_address(), core_.state.copy.room().log_trim());
}

void ReplicaActor::stop(const std::string& problem, Effects& out) {
  if (core_.state.phase == ReplicaPhase::failed) return;
  core_.state.phase = ReplicaPhase::failed;
  core_.state.problem = problem;
  if (core_.state.copy.health().is_damaged()) return;  // the member reports it, and no restart is needed
  const std::string shard =
      core_.state.topology ? core_.state.shard().name : std::to_string(core_.state.self.shard.value);
  out.log(LogLevel::error, "replica of shard " + shard + " has stopped: " + core_.state.problem);
}

// ---- for the member

bool ReplicaActor::append_tail(std::string_view frames, Effects& out) {
  const Position before = head();
  const Epoch epoch = core_.state.shard().epoch;
  if (core_.state.is_following() && !core_.state.snapshot.active() && epoch == highest_epoch())  // R4
    core_.log.append_pulled(frames, epoch, out);
  return head() != before;
}

Inheritance ReplicaActor::hand_over(Effects& out) {
  DKV_ASSERT(can_lead());
  reader_.queue().refuse_all("the shard is changing its primary; retry", out);
  core_.state.phase = ReplicaPhase::failed;
  return core_.log.hand_over();
}

bool ReplicaActor::accepts_primary() const {
  if (is_opening() || is_contradicted()) return false;
  return core_.upstream.is_aligned() || has_failed() || core_.state.snapshot.active() ||
         !core_.log.has_room();
}

bool ReplicaActor::makes_progress(TimePoint now) const {
  const bool follows = core_.state.is_following() || core_.state.phase == ReplicaPhase::cutting ||
                       core_.state.phase == ReplicaPhase::opening;
  // It may have to pause. A primary that had begun to admit it would hold up writes for a lease.
  if (follower_.has_paced_backlog()) return false;
  if (follows && core_.state.copy.room().is_low() && !core_.upstream.was_reached && !core_.state.is_in_sync())
    return false;
  return follows && !core_.state.snapshot.active() && !core_.space.is_log_paused() &&
         !core_.state.copy.throttle().is_full_for_good() && core_.log.is_moving(now);
}

MemberStatus ReplicaActor::status(TimePoint now) const {
  return replica_status(core_, follower_, aligner_, recovery_, now);
}

}  // namespace dkv
