#include "actors/backup/backup_source.hpp"

#include <algorithm>
#include <utility>

#include "actors/snapshot/chunk.hpp"
#include "messages/limits.hpp"
#include "messages/release_number.hpp"

namespace dkv {

namespace {
// A backup that is silent for this long no longer retains the log.
constexpr Duration kBackupPatience = 10s;
constexpr std::size_t kRetainedCheckpoints = 4;
constexpr std::size_t kMaxBackupRuns = 64;
// A run has one query at a time. Each may hold an answer as large as the largest value.
constexpr std::size_t kMaxBackupQueries = 8;

/// The tool of 0.1.2 names no state. Nor does a later one that only reads the clock or reports a point.
bool is_from_old_tool(const backup::Query& query) {
  return !query.state && !std::holds_alternative<backup::MarkQuery>(query.step) &&
         !std::holds_alternative<backup::Completed>(query.step);
}
}  // namespace

void BackupSource::on_query(CallPtr asker, Position committed, TimePoint now, Effects& out) {
  Question call{std::move(asker), {}};
  auto decoded = backup::decode_query(call.asker->request.maintenance->query);
  if (!decoded) return refuse(call, decoded.error(), out);
  call.query = std::move(*decoded);
  // It would store a topology that lets an old restore run, which ignores intents.
  if (is_from_old_tool(call.query))
    return refuse(call,
                  {Errc::forbidden,
                   "a backup needs distrikv " + to_string(kOldestSupportedRelease) + " or later; upgrade it"},
                  out);
  if (!admit(call.query.run, now))
    return refuse(call, {Errc::overloaded, "too many backups are running; retry shortly"}, out);
  const auto& step = call.query.step;
  const std::uint64_t known = call.query.state.value_or(0);
  if (known != 0 && !history_->contains(known) && !std::holds_alternative<backup::CheckQuery>(step))  // B8
    return refuse(call, {Errc::condition_failed, "the primary does not know the backup's history"}, out);
  if (const auto* completed = std::get_if<backup::Completed>(&step)) {
    // Only `backup --follow` reports several points in one run.
    const std::uint64_t before = std::exchange(runs_.at(call.query.run).completed_ms, completed->unix_ms);
    if (before != 0 && before != completed->unix_ms)
      state_.copy.measures().followed_ms.set(completed->unix_ms);
    note_backup(completed->unix_ms, out);
    answer(call, {}, out);
  } else if (std::holds_alternative<backup::FramesQuery>(step)) {
    ask_for_frames(std::move(call), committed, out);
  } else if (std::holds_alternative<backup::ChunkQuery>(step)) {
    unread_.push_back(std::move(call));
  } else {
    (std::holds_alternative<backup::MarkQuery>(step) ? marks_ : checks_).push_back(std::move(call));
  }
}

/// The replicas would hear of it within a second anyway, but the primary may crash before that.
void BackupSource::note_backup(std::uint64_t unix_ms, Effects& out) {
  state_.copy.measures().backed_up_ms.set(unix_ms);
  const ShardId shard = state_.self.shard;
  for (const NodeId node : state_.shard->replicas)
    out.send({node, Role::clock, shard}, peer::TimeReply{.shard = shard, .backed_up_ms = unix_ms});
}

bool BackupSource::admit(std::uint64_t run, TimePoint now) {
  const std::size_t pending = marks_.size() + checks_.size() + unread_.size() + outbox_.count(Topic::backup) +
                              awaiting_frames_.size();
  if (pending >= kMaxBackupQueries || (runs_.size() >= kMaxBackupRuns && !runs_.contains(run))) return false;
  runs_.try_emplace(run, Run{state_.head.seq, {}}).first->second.forgotten_at = now + kBackupPatience;
  return true;
}

// ---- the log

void BackupSource::ask_for_frames(Question call, Position committed, Effects& out) {
  const auto wanted = std::get<backup::FramesQuery>(call.query.step);
  if (wanted.from == Position{})
    return answer(call, backup::encode(backup::Frames{LogReach::unknown, {}}), out);
  runs_.at(call.query.run).log_needed_after = wanted.from.seq;
  if (wanted.from == committed && !wanted.waits) return answer(call, backup::encode(backup::Frames{}), out);
  awaiting_frames_.emplace(++last_frames_request_, std::move(call));
  out.send(state_.self,
           peer::ChangesRequest{state_.self.shard, last_frames_request_, 0, wanted.from, kMaxChangesBytes});
}

void BackupSource::on_changes(const peer::ChangesReply& reply, Effects& out) {
  auto waiting = awaiting_frames_.extract(reply.process);
  if (waiting.empty()) return;
  if (reply.outcome == peer::PullOutcome::refused)
    return refuse(waiting.mapped(), {Errc::unavailable, "the primary cannot read its log now"}, out);
  const LogReach reach = reply.outcome == peer::PullOutcome::ok        ? LogReach::found
                         : reply.outcome == peer::PullOutcome::too_old ? LogReach::too_old
                                                                       : LogReach::unknown;
  answer(waiting.mapped(), backup::encode(backup::Frames{reach, reply.frames}), out);
}

void BackupSource::on_checkpoint(Seq applied) {
  checkpoints_.push_back(applied);
  if (checkpoints_.size() > kRetainedCheckpoints + 1) checkpoints_.pop_front();
}

Seq BackupSource::log_needed_after() const {
  Seq lowest{UINT64_MAX};
  for (const auto& [id, run] : runs_) lowest = std::min(lowest, run.log_needed_after);
  return checkpoints_.size() > kRetainedCheckpoints ? std::max(lowest, checkpoints_.front()) : lowest;
}

// ---- cuts

Seq BackupSource::check_cuts(const Revealed& revealed, TimePoint now, Effects& out) {
  for (Question& call : checks_) {
    pauses_.end(call.query.run);
    if (const char* objection = objection_to(call.query, revealed)) {
      refuse(call, {Errc::unavailable, objection}, out);
    } else {
      answer(call, {}, out);
    }
  }
  checks_.clear();
  pauses_.expire(now);
  return pauses_.limit();
}

const char* BackupSource::objection_to(const backup::Query& query, const Revealed& revealed) const {
  const auto& check = std::get<backup::CheckQuery>(query.step);
  const bool is_in_other_state = query.state && *query.state != state_.shard->change;
  if (rules_.leased && !revealed.has_lease) return "the primary has no lease";
  if (rules_.same_topology && (check.topology_version != state_.topology->version || is_in_other_state))
    return "the topology changed during the cut";
  if (check.mark.epoch != state_.epoch) return "the shard entered a new epoch during the cut";
  if ((rules_.nothing_committed && revealed.committed.seq > check.mark.seq) ||
      (rules_.nothing_answered &&
       revealed.answered_locally > std::max(check.mark.seq, revealed.committed.seq)))
    return "the cut took longer than 100 ms";
  return nullptr;
}

void BackupSource::tick(TimePoint now, Effects& out) {
  for (Question& call : marks_) {
    pauses_.begin(call.query.run, state_.head.seq, now);
    answer(call, backup::encode(backup::Marked{state_.head, state_.copy.wall_ms(now)}), out);
  }
  marks_.clear();
  if (has_chunk_to_read()) read_chunk(out);
  std::erase_if(runs_, [&](const auto& entry) { return entry.second.forgotten_at <= now; });
}

// ---- chunks

void BackupSource::read_chunk(Effects& out) {
  Question& next = unread_.front();
  const auto& wanted = std::get<backup::ChunkQuery>(next.query.step);
  const auto chunk =
      read_record_chunk(state_.copy, wanted.from_key, wanted.max_bytes, next.disk, wanted.stubs_upto);
  if (next.disk.is_pending()) return;
  Question call = std::move(next);
  unread_.pop_front();
  if (!chunk) return refuse(call, chunk.error(), out);
  std::string bytes = backup::encode(backup::Chunk{state_.head, chunk->next_key, chunk->records});
  PendingMessage message{.topic = Topic::backup, .depends_on = state_.head.seq, .needs_lease = false};
  const auto shared = std::make_shared<Question>(std::move(call));  // only one of the two runs
  message.fail = [this, shared](const std::string& reason, Effects& later) {
    refuse(*shared, {Errc::unavailable, reason}, later);
  };
  message.send = [this, shared, bytes = std::move(bytes)](TimePoint, Effects& later) mutable {
    answer(*shared, std::move(bytes), later);
  };
  outbox_.post(std::move(message));
}

// ---- replies

void BackupSource::abandon(const std::string& reason, Effects& out) {
  const Error error{Errc::unavailable, reason};
  for (Question& call : std::exchange(marks_, {})) refuse(call, error, out);
  for (Question& call : std::exchange(checks_, {})) refuse(call, error, out);
  for (Question& call : std::exchange(unread_, {})) refuse(call, error, out);
  outbox_.fail(Topic::backup, reason, out);
  for (auto& [id, call] : std::exchange(awaiting_frames_, {})) refuse(call, error, out);
}

void BackupSource::answer(Question& call, std::string bytes, Effects& out) const {
  if (call.query.state) backup::append_state(bytes, state_.shard->change);
  send_answer(state_.self.node, std::move(call.asker), rpc::MaintenanceReply{std::move(bytes)}, out);
}

void BackupSource::refuse(Question& call, Error error, Effects& out) const {
  send_answer(state_.self.node, std::move(call.asker), std::move(error), out);
}

}  // namespace dkv
