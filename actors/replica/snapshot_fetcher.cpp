#include "actors/replica/snapshot_fetcher.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

void SnapshotFetcher::begin(const std::string& why, TimePoint now, Effects& out) {
  core_.state.log(LogLevel::info, why + "; fetching a snapshot", out);
  core_.state.phase = ReplicaPhase::following;
  core_.state.problem.clear();
  core_.upstream.aligned_epoch = Epoch{};
  core_.space.resume_log();
  core_.space.resume_snapshot();
  core_.state.snapshot.begin(now);
}

void SnapshotFetcher::on_reply(peer::SnapshotReply message, TimePoint now, Effects& out) {
  if ((!core_.state.is_following() && core_.state.phase != ReplicaPhase::resetting) ||
      core_.state.copy.health().is_damaged())
    return;
  if (message.outcome == peer::SnapshotOutcome::ok) {
    if (message.epoch < core_.upstream.highest_epoch) return;  // R4
    if (message.epoch > core_.upstream.highest_epoch) core_.raise_epoch(message.epoch, now);
    core_.upstream.heard_at = now;
    // Only a pull shows whether a new primary can continue this snapshot.
    const bool is_news =
        core_.state.snapshot.is_filling() && message.epoch > core_.state.snapshot.progress().until.epoch;
    if (is_news && core_.upstream.aligned_epoch != message.epoch) return core_.puller.want();
    if (core_.space.pauses_for(message, now)) return;
  }
  if (message.outcome == peer::SnapshotOutcome::ok) copied_from_ = core_.state.primary.node;
  if (core_.state.snapshot.take(std::move(message), core_.state.copy.checkpoints().will_have(), now, out))
    drop_old_data(out);
}

void SnapshotFetcher::drop_old_data(Effects& out) {
  core_.state.phase = ReplicaPhase::resetting;
  core_.state.copy.drop(out);
  core_.state.open_ranges.clear();
  core_.log.drop_unapplied();
  core_.puller.close();
  core_.upstream.aligned_epoch = Epoch{};
}

void SnapshotFetcher::on_import_begun(const ImportBegun& message, Effects& out) {
  if (core_.state.phase != ReplicaPhase::resetting || !core_.state.snapshot.emptied(message)) return;
  out.send(core_.state.log_address(), ResetLog{message.at});
}

void SnapshotFetcher::on_log_reset(Position at, Effects& out) {
  core_.state.phase = ReplicaPhase::following;
  core_.state.copy.restart(at);
  core_.log.restart(at);
  core_.upstream.head = at.seq;
  core_.upstream.was_reached = false;
  core_.puller.want();
  core_.state.snapshot.log_was_reset(out);
}

void SnapshotFetcher::on_imported(const RecordsImported& message, TimePoint now, Effects& out) {
  core_.state.snapshot.handle(message, core_.pacer, now);
  if (!core_.state.snapshot.active()) finish(out);
}

void SnapshotFetcher::on_checkpoint(Position applied, Effects& out) {
  if (core_.state.snapshot.checkpointed(applied)) finish(out);
}

void SnapshotFetcher::finish(Effects& out) {
  core_.state.copy.reload();
  core_.state.log(LogLevel::info,
                  "the snapshot is complete, up to " + to_string(core_.state.copy.checkpoints().applied()),
                  out);
}

void SnapshotFetcher::end_turn(TimePoint now, Effects& out) {
  if (may_fetch_chunks() && now >= core_.pacer.next_at())
    core_.state.snapshot.end_turn(core_.state.primary, now, out);
}

TimePoint SnapshotFetcher::wake_at() const {
  return may_fetch_chunks() ? std::max(core_.state.snapshot.wake_at(), core_.pacer.next_at()) : kNever;
}

/// A damaged copy is not overwritten. It is set aside, once its primary has been checked.
bool SnapshotFetcher::may_fetch_chunks() const {
  const Epoch epoch = core_.upstream.highest_epoch;
  if (would_overwrite() && overwrite_epoch_.value_or(epoch) != epoch) return false;
  return (core_.state.is_following() || core_.state.phase == ReplicaPhase::resetting) &&
         !core_.space.is_snapshot_paused() && !core_.state.copy.health().is_damaged();
}

bool SnapshotFetcher::is_of_current_history() const {
  if (core_.is_commit_binding()) return true;
  if (core_.state.is_volatile() || copied_from_ == NodeId{}) return false;
  const ShardInfo& shard = core_.state.shard();
  return copied_from_ == shard.primary || folder_of(shard, copied_from_) != nullptr;
}

}  // namespace dkv
