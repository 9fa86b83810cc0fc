#include "actors/primary/log_readers.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

void LogReaders::on_pull(const Address& from, const peer::PullRequest& request, Effects& out) {
  if (!core_.authority.may_replicate()) return pulls_.refuse(from, request, out);
  pulls_.on_request(from, request, next_token_, out);
}

void LogReaders::on_snapshot(const Address& from, peer::SnapshotRequest& request, TimePoint now,
                             Effects& out) {
  if (!core_.authority.may_serve()) return SnapshotSource::refuse(from, request, out);
  core_.replicas.on_snapshot_request(from.node, now);
  snapshots_.on_request(from, std::move(request), out);
}

void LogReaders::on_changes(const Address& from, peer::ChangesRequest& request, TimePoint now, Effects& out) {
  // A serving primary has every committed event of its own and earlier epochs, but none of a later one.
  if (!core_.authority.may_serve() || request.from.epoch > core_.state.epoch)
    return out.send(from, changes_reply(request, peer::PullOutcome::refused));
  core_.changes.ask(from, std::move(request), now, out);
}

bool LogReaders::on_slots(const Address& from, peer::SlotsRequest& request, TimePoint now, Effects& out) {
  if (!core_.authority.may_serve()) {
    MigrationSource::refuse(from.node, request, out);
    return false;
  }
  const bool was_holding = core_.migration.is_holding();
  core_.migration.on_request(from.node, std::move(request), core_.authority.may_write(), now, out);
  return core_.migration.is_holding() && !was_holding;
}

void LogReaders::on_log_read(LogRead& message, TimePoint now, Effects& out) {
  if (core_.migration.on_log_read(message, core_.commits.visible(), now, out)) return;
  if (core_.changes.take(message, core_.commits.visible(), core_.state.copy.wall_ms(now), out)) return;
  pulls_.on_log_read(message, out);
}

void LogReaders::on_log_read_failed(const LogReadFailed& message, Effects& out) {
  // Once the store has those events, the log gives them up, and its readers start from a snapshot.
  if (message.error.code == Errc::corrupt) core_.state.copy.checkpoints().request(core_.state.head.seq);
  if (core_.migration.on_log_read_failed(message, out)) return;
  if (!core_.changes.take(message, core_.commits.visible(), out) && !pulls_.on_log_read_failed(message, out))
    return;
  if (problem_ != message.error.message)
    core_.state.log(LogLevel::error, "cannot read the log for a replica or a watch: " + message.error.message,
                    out);
  problem_ = message.error.message;
}

Seq LogReaders::prepare_commit(TimePoint now, Effects& out) {
  const Seq limit = backups_.check_cuts(
      {core_.commits.visible(), core_.commits.answered_locally(), core_.authority.may_reply(now)}, now, out);
  // feed() will name the head, which must then end a frame.
  if (snapshots_.has_chunk_to_read() || backups_.reads_head() || core_.migration.has_chunk_to_read())
    core_.commits.end_hold();
  return limit;
}

void LogReaders::feed(bool is_overloaded, TimePoint now, Effects& out) {
  const bool has_lease = core_.authority.may_reply(now);
  if (snapshots_.has_chunk_to_read() && !is_overloaded)
    snapshots_.read_chunk(core_.state.copy, core_.state.head, core_.state.epoch, out);
  core_.commits.send_committed(Topic::snapshot, has_lease, now, out);
  backups_.tick(now, out);
  core_.commits.send_committed(Topic::backup, has_lease, now, out);
  // R32: without a lease, another primary may have committed more.
  if (!has_lease && core_.options.leased_start) core_.changes.refuse_starts(out);
  const Position visible = core_.commits.visible();
  core_.changes.answer(visible, core_.state.copy.wall_ms(now), now, next_token_, out);
  core_.migration.tick(visible, now, next_token_, out);
  core_.commits.send_committed(Topic::migration, has_lease, now, out);
}

TimePoint LogReaders::wake_at(bool is_overloaded) const {
  // Chunks are read one per turn, so the next turn is due at once.
  if ((snapshots_.has_chunk_to_read() && !is_overloaded) || core_.migration.has_chunk_to_read()) return {};
  return std::min(core_.changes.wake_at(), backups_.wake_at());
}

/// Neither recovery nor a counted replica needs events that are checkpointed and synced everywhere.
void LogReaders::trim_log(bool disk_is_full, Effects& out, bool is_idle) {
  const Seq upto = std::min(
      {core_.state.copy.checkpoints().applied().seq, core_.synced_everywhere(), log_hold_.needed_after()});
  // D4: a damaged primary sends no snapshot, so a replica can catch up only from the log.
  const bool keeps_all = core_.state.copy.health().is_damaged() && !core_.state.shard->replicas.empty();
  const Seq followed =
      keeps_all ? Seq{} : std::min(core_.migration.log_needed_after(), backups_.log_needed_after());
  out.send(core_.state.log_address(),
           TrimLog{upto, disk_is_full, followed, is_idle, core_.state.copy.room().disk().log_tail_bytes()});
}

void LogReaders::abandon(const std::string& reason, Effects& out) {
  snapshots_.refuse_all(out);
  backups_.abandon(reason, out);
  core_.changes.refuse_all(out);
  core_.migration.abandon(out);
}

}  // namespace dkv
