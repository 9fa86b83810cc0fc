#include "actors/log/log_actor.hpp"

#include <algorithm>

namespace dkv {

namespace {
// What one LogRecovered message carries, and how many are on their way: one is read while the other is taken.
constexpr std::size_t kRecoveryChunkBytes = std::size_t{1} << 20;
constexpr int kRecoveryWindow = 2;
// How soon room on a full disk is noticed.
constexpr Duration kRetryInterval = 500ms;
// Restarting replicas and watches are usually back before this.
constexpr Duration kLongIdle = 1h;

Error being_changed() { return {Errc::unavailable, "the log is being reset or truncated; retry"}; }
}  // namespace

LogActor::LogActor(Address self, std::unique_ptr<Disk> disk, LogOptions options,
                   std::shared_ptr<ShardMeasures> measures)
    : member_{self.node, Role::member, self.shard},
      log_(std::move(disk), options),
      measures_(std::move(measures)) {}

void LogActor::on_message(Envelope&& envelope, TimePoint, Effects& out) {
  std::visit([&](auto& message) { handle(std::move(message), out); }, envelope.message);
}

void LogActor::handle(OpenLog message, Effects& out) {
  // Its member has another part in the shard now, and waits for an answer.
  if (failed_) return out.send(member_, LogFailed{*failed_});
  // Again, by a member that was primary: what has not got to disk is of no use any more.
  drop_batches();
  reset_at_.reset();
  retry_at_ = kNever;
  opened_ = false;
  idle_upto_.reset();
  store_reach_ = std::max(message.applied.seq, message.reached.seq);
  if (auto opened = log_.open(Log::StoreReach{message.applied, message.reached}); !opened)
    return fail(opened.error(), out);
  for (int i = 0; i < kRecoveryWindow && !opened_ && !failed_; ++i) recover(out);
}

void LogActor::handle(ContinueRecovery, Effects& out) {
  if (!opened_ && !failed_) recover(out);
}

void LogActor::recover(Effects& out) {
  LogRecovered chunk;
  chunk.bytes_total = log_.progress().bytes_total;
  const auto more = log_.replay(kRecoveryChunkBytes, [&](std::string_view bytes, const FrameView&) {
    chunk.frames.push_back(std::make_shared<const std::string>(bytes));
  });
  if (const auto& on_replay = log_.options().on_replay) on_replay(more && *more);
  if (!more) return fail(more.error(), out);
  chunk.bytes_done = *more ? log_.progress().bytes_done : chunk.bytes_total;
  if (*more || !chunk.frames.empty()) out.send(member_, std::move(chunk));
  if (*more) return;
  report_damage(out);
  opened_ = true;
  out.send(member_, LogOpened{log_.head()});
}

void LogActor::handle(ResetLog message, Effects&) {
  if (failed_) return;
  drop_batches();
  reset_at_ = message.at;
  opened_ = true;
}

void LogActor::handle(CutLog message, Effects&) {
  if (failed_) return;
  DKV_ASSERT(opened_);
  // Nobody was told of these.
  Batch& before = batches_.back();
  while (!before.ends.empty() && before.ends.back().seq > message.at.seq) {
    before.frames.pop_back();
    before.ends.pop_back();
  }
  batches_.emplace_back().cut_at = message.at;
}

void LogActor::handle(SetAsideWrites message, Effects& out) {
  if (failed_) return;
  if (is_changing()) return out.send(member_, WritesSetAside{being_changed()});
  if (message.is_first) set_aside_.discard();
  const auto done = message.records ? set_aside_.add(*message.records)
                                    : set_aside_.finish(message.after, message.is_precaution);
  if (done) return out.send(member_, WritesSetAside{});
  set_aside_.discard();
  if (done.error().code == Errc::corrupt) return fail(done.error(), out);
  out.send(member_, WritesSetAside{done.error()});
}

void LogActor::handle(AppendFrame message, Effects&) {
  if (failed_) return;
  DKV_ASSERT(opened_);
  batches_.back().frames.push_back(std::move(message.bytes));
  batches_.back().ends.push_back(message.last);
}

void LogActor::handle(TrimLog message, Effects& out) {
  if (failed_ || !opened_ || reset_at_) return;
  const bool make_room = message.disk_is_full || retry_at_ != kNever;
  const Seq upto = make_room ? message.upto : std::min(message.upto, message.followed);
  const bool is_idle = message.is_idle && !make_room;
  const std::uint64_t tail = retry_at_ == kNever ? message.tail_bytes : 0;
  if (auto trimmed = is_idle ? log_.trim_idle(upto, UINT64_MAX) : log_.trim(upto, make_room, tail);
      !trimmed) {
    out.log(LogLevel::warning, trimmed.error().message);
  }
  if (is_idle) idle_upto_ = upto;
  trimmed_upto_ = message.upto;
  log_.note_checkpoint(message.upto);
  store_reach_ = std::max(store_reach_, message.upto);
}

void LogActor::handle(ReadLog message, Effects& out) {
  if (failed_ || !opened_) return;
  if (is_changing()) return out.send(member_, LogReadFailed{message.token, being_changed()});
  if (message.within_frames && message.from.epoch != Epoch{} && message.from.seq == Seq{}) {
    // The start of an epoch follows the last event of an earlier one. If the log has none, it is too old.
    const Epoch epoch = message.from.epoch;
    for (const EpochRange& range : log_.epochs()) {
      if (range.epoch < epoch) message.from = {range.epoch, range.last};
    }
  }
  auto read = log_.read_after(message.from, message.max_bytes,
                              message.within_frames ? Log::From::event : Log::From::frame_end);
  report_damage(out);
  if (!read) return out.send(member_, LogReadFailed{message.token, read.error()});
  if (!read->frames.empty()) idle_trim_at_ = kNever;  // somebody is catching up: the wait starts again
  LogRead answer{message.token, read->reach, log_.head(), std::move(read->frames), {}};
  if (read->reach != LogReach::found) answer.epochs = log_.epochs();
  out.send(member_, std::move(answer));
}

void LogActor::handle(ReadEpochs message, Effects& out) {
  if (failed_ || !opened_) return;
  if (is_changing()) return out.send(member_, LogReadFailed{message.token, being_changed()});
  out.send(member_, LogEpochs{message.token, log_.epochs()});
}

void LogActor::on_turn_end(TimePoint now, Effects& out) {
  trim_when_long_idle(now, out);
  write_batches(now, out);
  if (std::exchange(is_stopping_, false)) seal(out);
  measures_->log_bytes.set(log_.file_bytes());
}

void LogActor::seal(Effects& out) {
  if (failed_ || !opened_ || reset_at_) return;
  if (auto sealed = log_.seal(); !sealed)
    out.log(LogLevel::warning, "log: cannot seal the log: " + sealed.error().message);
}

void LogActor::report_damage(Effects& out) {
  for (std::string& warning : log_.take_warnings()) out.log(LogLevel::warning, std::move(warning));
}

/// A replica or a backup gains nothing from a log that is larger than the store.
void LogActor::trim_when_long_idle(TimePoint now, Effects& out) {
  if (failed_ || !opened_ || is_changing() || !batches_.front().frames.empty()) idle_upto_.reset();
  if (!idle_upto_) {
    idle_trim_at_ = kNever;
    return;
  }
  if (idle_trim_at_ == kNever) idle_trim_at_ = now + kLongIdle;
  if (now < idle_trim_at_) return;
  const std::uint64_t retained =
      std::max(log_.options().least_idle_retain_bytes, measures_->live_bytes.value());
  if (auto trimmed = log_.trim_idle(*idle_upto_, retained); !trimmed)
    out.log(LogLevel::warning, trimmed.error().message);
  idle_upto_.reset();
  idle_trim_at_ = kNever;
}

void LogActor::write_batches(TimePoint now, Effects& out) {
  if (failed_ || (retry_at_ != kNever && now < retry_at_)) return;
  if (reset_at_ && !reset_log(now, out)) return;
  for (;;) {
    Batch& batch = batches_.front();
    if (batch.cut_at && !cut_log(batch, now, out)) return;
    if (!batch.frames.empty() && !write_batch(batch, now, out)) return;
    if (batches_.size() == 1) return;
    batches_.pop_front();
  }
}

bool LogActor::reset_log(TimePoint now, Effects& out) {
  if (!has_succeeded(log_.reset(*reset_at_), now, out)) return false;
  store_reach_ = reset_at_->seq;
  reset_at_.reset();
  trimmed_upto_ = {};
  out.send(member_, LogOpened{log_.head()});
  return true;
}

bool LogActor::cut_log(Batch& batch, TimePoint now, Effects& out) {
  const Position at = *batch.cut_at;
  // R5: what is in the store is committed, and could not be taken out of it.
  const Error below_store{Errc::bad_request, "log: cannot truncate at " + to_string(at) +
                                                 ": the store may have events up to " +
                                                 std::to_string(store_reach_.value)};
  if (!has_succeeded(at.seq < store_reach_ ? below_store : log_.cut(at), now, out)) return false;
  batch.cut_at.reset();
  out.send(member_, LogOpened{log_.head()});
  return true;
}

bool LogActor::write_batch(Batch& batch, TimePoint now, Effects& out) {
  const Position last = batch.ends.back();
  if (!has_succeeded(log_.append(batch.frames, last), now, out)) return false;
  batch.frames.clear();
  batch.ends.clear();
  out.send(member_, Durable{last});
  return true;
}

void LogActor::stop_or_retry(const Error& error, TimePoint now, Effects& out) {
  if (error.code != Errc::disk_full) return fail(error, out);
  if (retry_at_ == kNever) {
    if (auto trimmed = log_.trim(trimmed_upto_, true); !trimmed) {
      out.log(LogLevel::warning, trimmed.error().message);
    }
    out.log(LogLevel::error,
            "log: the disk is full; writes are paused until space is freed: " + error.message);
    out.send(member_, LogBlocked{error});
  }
  retry_at_ = now + kRetryInterval;
}

/// Resumes after a full disk, or else stops or retries.
bool LogActor::has_succeeded(const Result<void>& written, TimePoint now, Effects& out) {
  if (!written) {
    stop_or_retry(written.error(), now, out);
  } else if (std::exchange(retry_at_, kNever) != kNever) {
    out.log(LogLevel::info, "log: disk space is available again; writes resume");
  }
  return written.has_value();
}

void LogActor::fail(const Error& error, Effects& out) {
  // R2: no retry. After a failed fdatasync the kernel may have dropped the dirty pages and report success.
  failed_ = error;
  retry_at_ = kNever;
  reset_at_.reset();
  drop_batches();
  out.log(LogLevel::error, error.message);
  out.send(member_, LogFailed{error});
}

}  // namespace dkv
