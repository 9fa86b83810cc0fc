#include "actors/replica/replica_actor.hpp"

#include <algorithm>

#include "actors/migration/slot_cleaner.hpp"
#include "messages/compat.hpp"
#include "topology/cut.hpp"
#include "topology/fills.hpp"
#include "topology/last_moves.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// A pull that brought nothing is not repeated sooner.
constexpr Duration kPullPause = 50ms;
// A history that is not the primary's stays so until somebody does something.
constexpr Duration kDivergedRetry = 1s;
// The primary's heartbeats come every 100 ms: past this it is not heard.
constexpr Duration kSilenceLimit = 1s;
// How far behind a replica that had been level may be and still be called caught up: under load it is
// always a little behind.
constexpr std::uint64_t kCaughtUpLag = 100'000;
}  // namespace

ReplicaActor::ReplicaActor(Address self, std::shared_ptr<Store> store, CopyOptions copy_options,
                           ReplicaOptions options)
    : state_{self, options, ShardCopy(self, store, std::move(copy_options)),
             SnapshotDestination(self, options.process, options.snapshot_chunk_bytes, store->importing())},
      abandoned_(state_, store) {}

void ReplicaActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  const Address& from = envelope.from;
  const Overloaded dispatch{
      [&](ClientRequest& asked) { reader_.queue().submit(ShardCall(std::move(asked.call)), now, out); },
      [&](PagesLoaded& loaded) {
        state_.copy.prefetcher().disk().on_loaded(loaded);
        reader_.queue().on_pages_loaded(loaded);
      },
      [&](StatusQuery& query) {
        out.send(from, StatusReport{query.token, status(now)});
      },
      [&](peer::ChangesRequest& watch) { out.send(from, changes_reply(watch, peer::PullOutcome::refused)); },
      [&](ImportFailed& failure) { state_.snapshot.handle(failure, now); },
      [&](LogBlocked& blocked) { log_.on_blocked(blocked.error); },
      [&](LogFailed& failure) { stop(failure.error.message, out); },
      [&](auto& other) { handle(std::move(other), now, out); }};
  std::visit(dispatch, envelope.message);
}

TimePoint ReplicaActor::wake_at() const {
  TimePoint wake = std::min({state_.copy.wake_at(), reader_.wake_at(), space_.wake_at()});
  if (may_fetch_chunks()) wake = std::min(wake, std::max(state_.snapshot.wake_at(), pacer_.next_at()));
  if (awaits_set_aside_) wake = std::min(wake, abandoned_.retry_at());
  if (!may_ask_primary()) return wake;
  if (may_pull()) wake = std::min(wake, pull_due_at());
  return std::min(wake, acknowledger_.wake_at());
}

void ReplicaActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (answers_reads()) state_.copy.prefetcher().prefetch(requests);
}

// ---- start

void ReplicaActor::handle(TopologyChanged message, TimePoint now, Effects& out) {
  state_.topology = std::move(message.topology);
  const ShardInfo* shard = state_.topology->find_shard(state_.self.shard);
  DKV_ASSERT(shard != nullptr);
  pacer_.set_rate(fill_rate(*state_.topology, *shard, state_.self.node));
  state_.is_known = state_.is_known || state_.is_folder_registered();
  if (state_.phase != ReplicaPhase::waiting) return follow(shard->primary, shard->epoch, now, out);
  state_.primary = {shard->primary, Role::member, state_.self.shard};
  highest_epoch_ = shard->epoch;
  state_.phase = ReplicaPhase::opening;
  const Address log = state_.log_address();
  if (state_.snapshot.store_is_partial() && !state_.snapshot.progress().begun) {
    // The crash may have come between emptying the store and resetting the log.
    out.send(log, ResetLog{state_.copy.checkpoints().applied()});
  } else {
    out.send(log, OpenLog{state_.copy.checkpoints().applied(), state_.copy.checkpoints().reached()});
  }
}

/// R4: what an earlier primary has yet to say is not listened to.
void ReplicaActor::follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out) {
  const bool is_another = primary != state_.primary.node;
  state_.primary = {primary, Role::member, state_.self.shard};
  if (epoch > highest_epoch_) raise_epoch(epoch, now);
  if (!is_another || state_.phase == ReplicaPhase::opening || state_.phase == ReplicaPhase::failed) return;
  aligned_epoch_ = Epoch{};
  puller_.close();
  if (primary == state_.self.node) return;
  out.subscribe(primary);
  puller_.want();
}

bool ReplicaActor::has_registered_moves() const {
  return has_same_moves(*state_.topology, state_.self.shard, log_.head(), log_.epochs());
}

bool ReplicaActor::prepare_to_lead(TimePoint now, Effects& out) {
  const Topology& topology = *state_.topology;
  const EpochList epochs = log_.epochs();
  // Migrations from before format 9 are on no list, so only a cut tells that the register may lack them.
  const bool is_cut =
      was_cut_since(topology, state_.shard(), log_.head().epoch) && (epochs.empty() || topology.is_rebuilt);
  if (!is_cut && has_registered_moves()) return true;
  const bool has_foreign_tail = log_.has_foreign_tail();
  if (!has_foreign_tail && !may_hold_foreign_records(state_.copy, topology, state_.self.shard)) return true;
  using Part = AbandonedWrites::Part;
  const Part part = has_foreign_tail ? Part::foreign_and_unapplied : Part::foreign;
  if (may_discard({std::nullopt, log_.head(), part}, Proof::missing, now, out)) return true;
  awaits_set_aside_ = !abandoned_.is_active();
  return false;
}

Inheritance ReplicaActor::hand_over(Effects& out) {
  DKV_ASSERT(can_lead());
  reader_.queue().refuse_all("the shard is changing its primary; retry", out);
  state_.phase = ReplicaPhase::failed;
  return log_.hand_over();
}

void ReplicaActor::handle(LogRecovered message, TimePoint now, Effects& out) {
  log_.on_recovered(std::move(message.frames));
  recovery_.note(message, state_.shard().name, now, out);
  continue_recovery(out);
}

/// The log may hold more than fits in memory, for example if it was written with a larger budget.
void ReplicaActor::continue_recovery(Effects& out) {
  if (!state_.copy.throttle().awaits_memory()) recovery_.ask_for_more(state_.log_address(), out);
}

void ReplicaActor::handle(LogOpened message, TimePoint, Effects& out) {
  log_.on_unblocked();
  if (state_.phase == ReplicaPhase::resetting) return begin_anew(message.head, out);
  if (state_.phase != ReplicaPhase::opening && state_.phase != ReplicaPhase::cutting) return;
  log_.end_at(message.head);
  if (std::exchange(state_.phase, ReplicaPhase::following) == ReplicaPhase::cutting) return puller_.want();
  highest_epoch_ = std::max(highest_epoch_, log_.head().epoch);
  log_.raise_commit(state_.copy.checkpoints().reached().seq);
  log_.apply_committed();
  if (state_.primary.node == state_.self.node) return;  // until the register says whom to follow
  // Subscribe first, then ask: what is published in between is stashed, not lost.
  out.subscribe(state_.primary.node);
  puller_.want();
}

// ---- following

void ReplicaActor::handle(EventFrame message, TimePoint now, Effects& out) {
  if (!state_.is_following()) return;
  const auto frame = decode_frame(*message.bytes);
  if (!frame || frame->shard != state_.self.shard) return;  // garbage: a loss like any other
  if (frame->epoch < highest_epoch_) return;          // R4
  heard_ = now;
  primary_head_ = std::max(primary_head_, frame->last().seq);
  if (frame->epoch > highest_epoch_) raise_epoch(frame->epoch, now);
  if (!state_.options.rules.align_first) aligned_epoch_ = frame->epoch;
  if (aligned_epoch_ != frame->epoch) {  // R3
    puller_.want();
    return stash_.add(std::move(message.bytes), *frame, state_.copy.share().waiting);
  }
  log_.raise_commit(frame->commit);
  take_live(std::move(message.bytes), *frame, out);
  log_.apply_committed();
}

/// A primary began anew: what was kept of its predecessor's frames is of no use, and it is asked at once.
void ReplicaActor::raise_epoch(Epoch epoch, TimePoint now) {
  highest_epoch_ = epoch;
  reached_head_ = false;
  stash_.clear();
  puller_.schedule(now);
  if (state_.snapshot.waits_for_first() && !state_.snapshot.store_is_partial()) {
    // That our history is in its log, though too old, only its predecessor has said. This one's may be
    // another, or its log may still reach back to ours.
    state_.snapshot.give_up();
    puller_.want();
  }
}

void ReplicaActor::take_live(FrameBytes bytes, const FrameView& frame, Effects& out) {
  if (frame.events.empty()) {
    // A head that is not ours: something was lost, or is still on its way, or the primary went back.
    if (frame.last() != log_.head()) puller_.want();
    announced_ = frame.last();
    return;
  }
  if (frame.last() <= log_.head()) return;  // seen before
  if (space_.is_log_paused() || (state_.snapshot.active() && !space_.events_fit(bytes->size())))
    return puller_.want();
  if (frame.prev == log_.head() || !state_.options.rules.detect_gaps)
    return log_.append(std::move(bytes), frame, out);
  if (stash_.empty()) ++gaps_repaired_;
  puller_.want();
  stash_.add(std::move(bytes), frame, state_.copy.share().waiting);
}

void ReplicaActor::append_stashed(Effects& out) {
  while (const FrameBytes bytes = stash_.take_next(log_.head().seq)) {
    const auto frame = decode_frame(*bytes);
    if (frame->epoch != aligned_epoch_ || frame->prev != log_.head()) continue;
    log_.raise_commit(frame->commit);
    if (space_.events_fit(bytes->size())) log_.append(bytes, *frame, out);
  }
}

void ReplicaActor::handle(Durable message, TimePoint, Effects&) {
  if (state_.phase == ReplicaPhase::resetting) return;
  log_.on_durable(message.last);
  acknowledger_.want();
}

// ---- pulling

void ReplicaActor::handle(peer::PullReply message, TimePoint now, Effects& out) {
  if (space_.awaits(message)) return read_ahead(message, now, out);
  if ((!puller_.awaits(message) && state_.options.rules.cut_safe) || !may_ask_primary()) return;
  puller_.close();
  puller_.schedule(now + kPullPause);
  if (message.outcome == peer::PullOutcome::refused || message.epoch < highest_epoch_) return puller_.want();
  heard_ = now;
  if (message.epoch > highest_epoch_) raise_epoch(message.epoch, now);
  const bool is_comparable = holds_data() && !message.epochs.empty() && state_.options.rules.need_proof;
  if (message.outcome == peer::PullOutcome::too_old && !is_comparable) {
    if (holds_data() && puller_.from() != log_.head()) return puller_.want();  // the request was outdated
    return replace_copy(named_epochs().empty() ? Proof::unnamed : Proof::missing, now, out);
  }
  if (message.outcome != peer::PullOutcome::ok) {
    // Only the primary's list of epochs tells whether its own began with a cut. Its log may not have that yet.
    const bool lacks_own_epoch = !message.epochs.empty() && message.epochs.back().epoch < message.epoch;
    if (lacks_own_epoch && state_.topology->format_9) return puller_.want();
    is_too_old_ = message.outcome == peer::PullOutcome::too_old;
    return find_common(std::move(message.epochs), out);
  }
  if (state_.snapshot.is_filling() && message.epoch > state_.snapshot.progress().until.epoch) {
    // What began this epoch must be known here, to say whether the chunks are of its history.
    if (state_.shard().epoch != message.epoch) return puller_.want();
    if (!copy_counts()) return take_snapshot("the partial snapshot belongs to a discarded history", now, out);
  }
  // R3: what was found in the primary's log must be the head that we have now.
  if (message.epoch != aligned_epoch_ && puller_.from() != log_.head() && state_.options.rules.cut_safe)
    return puller_.want();
  state_.phase = ReplicaPhase::following;
  state_.is_foreign = false;
  state_.problem.clear();
  if (std::exchange(aligned_epoch_, message.epoch) != message.epoch) log_.limit_commit();
  acknowledger_.want();
  log_.raise_commit(message.commit);
  primary_head_ = std::max(primary_head_, message.head.seq);
  if (space_.pauses_for(message, now)) return puller_.want();
  append_pulled(message, now, out);
  append_stashed(out);
  log_.apply_committed();
  reached_head_ = reached_head_ || log_.head().seq >= message.head.seq;
  state_.is_known = state_.is_known || reached_head_;
  const bool is_outdated = std::exchange(announced_, {}) > log_.head();
  puller_.want(log_.head().seq < message.head.seq || !stash_.empty() || is_outdated);
  if (!message.frames.empty()) puller_.schedule(now);
}

void ReplicaActor::append_pulled(const peer::PullReply& reply, TimePoint now, Effects& out) {
  const Seq before = log_.head().seq;
  log_.append_pulled(reply.frames, aligned_epoch_, out);
  pacer_.on_pull(reply.head.seq);
  if (state_.snapshot.active()) return;
  const std::uint64_t events = log_.head().seq.value - before.value;
  pacer_.on_piece({reply.frames.size(), events, puller_.asked_at(), reply.head.seq}, now);
}

TimePoint ReplicaActor::pull_due_at() const {
  return has_paced_backlog() ? std::max(puller_.due_at(), pacer_.next_at()) : puller_.due_at();
}

void ReplicaActor::read_ahead(const peer::PullReply& reply, TimePoint now, Effects& out) {
  if (!state_.is_following() || reply.outcome != peer::PullOutcome::ok || !is_aligned() ||
      reply.epoch != aligned_epoch_)
    return space_.resume_log();  // an ordinary pull finds out what has changed
  heard_ = now;
  if (space_.read_ahead(reply, now))
    take_snapshot("the disk has no space for the missing events, but the shard has shrunk", now, out);
}

/// The last events of this log are not in the new primary's: they never were committed, and go.
void ReplicaActor::find_common(std::vector<EpochRange> theirs, Effects& out) {
  state_.phase = ReplicaPhase::cutting;
  aligned_epoch_ = Epoch{};
  stash_.clear();
  primary_epochs_ = std::move(theirs);
  out.send(state_.log_address(), ReadEpochs{state_.next_request++});
}

std::vector<EpochRange> ReplicaActor::history(std::vector<EpochRange> log) const {
  return log.empty() ? log : named_epochs().history_with(std::move(log));
}

/// R5: at the first difference, and nothing that is known to be committed.
void ReplicaActor::handle(LogEpochs message, TimePoint now, Effects& out) {
  if (state_.phase != ReplicaPhase::cutting) return;
  const auto [common, lacks_committed, proof] =
      find_parting(history(message.epochs), log_.commit(), std::exchange(primary_epochs_, {}));
  if (common ? is_too_old_ && common == log_.head() : !lacks_committed || !state_.options.rules.keep_committed)
    return replace_copy(proof, now, out);
  if (lacks_committed) {
    // What began the primary's epoch may have left this folder out: the topology, which comes later than the
    // primary's frames now and then, says so. Until then nothing of this history is shown.
    if (state_.shard().epoch < highest_epoch_) return ask_again_later(now);
    if (counts()) return diverge(now, out);
    state_.is_foreign = true;
    const bool is_in_log = common && common->seq >= message.epochs.front().first;
    // N9: a migration of the primary's history may also have deleted records that both had.
    const bool is_tail_enough = is_in_log && (has_registered_moves() || !state_.options.rules.keep_whole);
    if (!may_discard({is_tail_enough ? common : std::nullopt, log_.head()}, Proof::missing, now, out)) return;
    state_.log(LogLevel::warning,
               "discarding its history up to " + to_string(log_.head()) +
                   ": it was not in sync when another replica became primary, by force or "
                   "because no in-sync replica was left",
               out);
    return take_snapshot("the primary has a different history", now, out);
  }
  if (may_discard({common, log_.head()}, proof, now, out)) out.send(state_.log_address(), CutLog{*common});
}

void ReplicaActor::replace_copy(Proof proof, TimePoint now, Effects& out) {
  if (!may_discard({std::nullopt, log_.head()}, proof, now, out)) return;
  const char* why = proof == Proof::missing ? "the primary's log does not continue this copy's history after "
                                            : "the primary's log no longer holds the events after ";
  take_snapshot(why + to_string(log_.head()), now, out);
}

/// N2 and R29. If not, the logs are compared again later.
bool ReplicaActor::may_discard(const AbandonedWrites::Range& range, Proof proof, TimePoint now, Effects& out) {
  const auto verdict = abandoned_.judge(range, proof, highest_epoch_);
  if (verdict == AbandonedWrites::Verdict::discard) return true;
  if (verdict == AbandonedWrites::Verdict::set_aside && abandoned_.begin(range, now, out)) {
    state_.phase = ReplicaPhase::cutting;
    aligned_epoch_ = Epoch{};
  } else {
    ask_again_later(now);
  }
  return false;
}

void ReplicaActor::handle(WritesSetAside message, TimePoint now, Effects& out) {
  abandoned_.handle(message, now, out);
  resume_after_set_aside(now);
}

void ReplicaActor::resume_after_set_aside(TimePoint now) {
  if (abandoned_.is_active() || state_.phase != ReplicaPhase::cutting) return;
  ask_again_later(now);
  puller_.schedule(now);
}

/// Whether what this copy knows to be committed still is. Not when the change that began its primary's epoch
/// left this folder out: what was lost then, an operator has given up, or it was a volatile shard's.
bool ReplicaActor::counts() const {
  if (state_.shard().epoch != highest_epoch_) return true;  // what began it is not known here yet
  return state_.is_folder_registered();
}

/// Whether the copy under way is of the history that this epoch goes on with. Its giver had all that counted
/// when it gave; so it is, unless that one's folder was left out since, or is another one now.
bool ReplicaActor::copy_counts() const {
  if (counts()) return true;
  if (state_.is_volatile() || copied_from_ == NodeId{}) return false;
  const ShardInfo& shard = state_.shard();
  return copied_from_ == shard.primary || folder_of(shard, copied_from_) != nullptr;
}

void ReplicaActor::handle(LogReadFailed, TimePoint, Effects&) {
  if (state_.phase != ReplicaPhase::cutting) return;
  state_.phase = ReplicaPhase::following;
  puller_.want();
}

void ReplicaActor::diverge(TimePoint now, Effects& out) {
  if (state_.problem.empty()) {  // else it is said already
    state_.problem =
        "this replica's history, up to " + to_string(log_.head()) +
        ", is not in the primary's log: a data folder was rolled back or emptied. Keep this one, because it "
        "may hold the only copy of some writes";
    state_.log(LogLevel::error, state_.problem, out);
  }
  ask_again_later(now);
}

void ReplicaActor::ask_again_later(TimePoint now) {
  state_.phase = ReplicaPhase::diverged;
  aligned_epoch_ = Epoch{};
  puller_.schedule(now + kDivergedRetry);
  puller_.want();
}

bool ReplicaActor::may_pull() const {
  return log_.has_room() && !state_.snapshot.waits_for_first() && !space_.is_log_paused() &&
         state_.primary.node != state_.self.node;
}

/// A damaged copy is not overwritten. It is set aside, once its primary has been checked.
bool ReplicaActor::may_fetch_chunks() const {
  if (needs_replacement() && overwrite_epoch_.value_or(highest_epoch_) != highest_epoch_) return false;
  return (state_.is_following() || state_.phase == ReplicaPhase::resetting) && !space_.is_snapshot_paused() &&
         !state_.copy.health().is_damaged();
}

bool ReplicaActor::accepts_primary() const {
  if (is_opening() || is_contradicted()) return false;
  return is_aligned() || has_failed() || state_.snapshot.active() || !log_.has_room();
}

bool ReplicaActor::makes_progress(TimePoint now) const {
  const bool follows =
      state_.is_following() || state_.phase == ReplicaPhase::cutting || state_.phase == ReplicaPhase::opening;
  // It may have to pause. A primary that had begun to admit it would hold up writes for a lease.
  if (has_paced_backlog()) return false;
  if (follows && state_.copy.room().is_low() && !reached_head_ && !state_.is_in_sync()) return false;
  return follows && !state_.snapshot.active() && !space_.is_log_paused() &&
         !state_.copy.throttle().is_full_for_good() && log_.is_moving(now);
}

void ReplicaActor::on_turn_end(TimePoint now, Effects& out) {
  space_.tick(state_.is_following() && is_aligned(), now, out);
  log_.end_turn(now);
  state_.copy.room().disk().set_unapplied(log_.unapplied_bytes());
  awaits_set_aside_ = awaits_set_aside_ && now < abandoned_.retry_at();
  if (abandoned_.is_active()) {
    abandoned_.end_turn(now, out);
    resume_after_set_aside(now);
  }
  if (may_ask_primary()) {
    if (now >= pull_due_at() && may_pull())
      puller_.send(log_.head(), named_epochs().name_of(log_.head().epoch), now, out);
    acknowledger_.tick(is_aligned() ? aligned_epoch_ : Epoch{}, now, out);
  }
  if (may_fetch_chunks() && now >= pacer_.next_at()) state_.snapshot.end_turn(state_.primary, now, out);
  reader_.end_turn(now, out);
  // All chunks are in, and all events up to the latest: with them in the store it is whole.
  const bool completes_copy =
      state_.snapshot.has_all_chunks() && state_.copy.last() >= state_.snapshot.until();
  // A checkpoint frees the log and the space of deleted records, which may end a pause.
  state_.copy.end_turn(log_.commit(), now, out,
                       completes_copy || space_.is_log_paused() || space_.is_snapshot_paused());
  if (state_.phase == ReplicaPhase::opening) continue_recovery(out);
  if (state_.is_following() && !state_.snapshot.active() && state_.copy.settle_if_idle(now, out))
    out.send(state_.log_address(), state_.copy.room().log_trim(true));
  if (state_.is_following() && state_.copy.room().take_trim_due(now))
    out.send(state_.log_address(), state_.copy.room().log_trim());
}

// ---- a copy from the primary

/// What we have stays until the first chunk comes.
void ReplicaActor::take_snapshot(const std::string& why, TimePoint now, Effects& out) {
  state_.log(LogLevel::info, why + "; fetching a snapshot", out);
  state_.phase = ReplicaPhase::following;
  state_.problem.clear();
  aligned_epoch_ = Epoch{};
  space_.resume_log();
  space_.resume_snapshot();
  state_.snapshot.begin(now);
}

void ReplicaActor::handle(peer::SnapshotReply message, TimePoint now, Effects& out) {
  if ((!state_.is_following() && state_.phase != ReplicaPhase::resetting) ||
      state_.copy.health().is_damaged())
    return;
  if (message.outcome == peer::SnapshotOutcome::ok) {
    if (message.epoch < highest_epoch_) return;  // R4
    if (message.epoch > highest_epoch_) raise_epoch(message.epoch, now);
    heard_ = now;
    // A new primary's: whether it goes on with the copy that has begun, a pull shows.
    const bool is_news =
        state_.snapshot.is_filling() && message.epoch > state_.snapshot.progress().until.epoch;
    if (is_news && aligned_epoch_ != message.epoch) return puller_.want();
    if (space_.pauses_for(message, now)) return;
  }
  if (message.outcome == peer::SnapshotOutcome::ok) copied_from_ = state_.primary.node;
  if (state_.snapshot.take(std::move(message), state_.copy.checkpoints().will_have(), now, out)) forget(out);
}

/// The store is being emptied: what is in memory and in the log has no place any more.
void ReplicaActor::forget(Effects& out) {
  state_.phase = ReplicaPhase::resetting;
  state_.copy.drop(out);
  state_.open_ranges.clear();
  log_.drop_unapplied();
  puller_.close();
  aligned_epoch_ = Epoch{};
}

void ReplicaActor::handle(ImportBegun message, TimePoint, Effects& out) {
  if (state_.phase != ReplicaPhase::resetting || !state_.snapshot.emptied(message)) return;
  out.send(state_.log_address(), ResetLog{message.at});
}

/// The log is empty too: from here on this is a replica whose last event is `at`.
void ReplicaActor::begin_anew(Position at, Effects& out) {
  state_.phase = ReplicaPhase::following;
  state_.copy.restart(at);
  log_.restart(at);
  primary_head_ = at.seq;
  reached_head_ = false;
  puller_.want();
  state_.snapshot.log_was_reset(out);
}

void ReplicaActor::handle(RecordsImported message, TimePoint now, Effects& out) {
  state_.snapshot.handle(message, pacer_, now);
  if (!state_.snapshot.active()) say_copied(out);
}

void ReplicaActor::say_copied(Effects& out) {
  state_.copy.reload();
  state_.log(LogLevel::info,
             "the snapshot is complete, up to " + to_string(state_.copy.checkpoints().applied()), out);
}

// ---- what can fail

void ReplicaActor::stop(const std::string& problem, Effects& out) {
  if (state_.phase == ReplicaPhase::failed) return;
  state_.phase = ReplicaPhase::failed;
  state_.problem = problem;
  if (state_.copy.health().is_damaged()) return;  // the member reports it, and no restart is needed
  const std::string shard = state_.topology ? state_.shard().name : std::to_string(state_.self.shard.value);
  out.log(LogLevel::error, "replica of shard " + shard + " has stopped: " + state_.problem);
}

void ReplicaActor::handle(CheckpointWritten message, TimePoint, Effects& out) {
  state_.copy.handle(message, out);
  if (state_.phase == ReplicaPhase::resetting) return;
  if (state_.snapshot.checkpointed(message.applied)) say_copied(out);
  out.send(state_.log_address(), state_.copy.room().log_trim());
}

void ReplicaActor::handle(CheckpointFailed message, TimePoint now, Effects& out) {
  state_.copy.handle(message, now);
  if (state_.copy.checkpoints().failures().is_fatal())
    return stop(state_.copy.checkpoints().failures().last.message, out);
  if (!state_.copy.room().is_full()) return;
  out.send(state_.log_address(), state_.copy.room().log_trim());
}

// ---- status

bool ReplicaActor::is_primary_silent(TimePoint now) const { return heard_ && now - *heard_ >= kSilenceLimit; }

bool ReplicaActor::caught_up(TimePoint now) const {
  return state_.is_following() && !state_.snapshot.active() && log_.problem().empty() &&
         !space_.is_log_paused() && is_aligned() && reached_head_ && !is_primary_silent(now) &&
         lag() < kCaughtUpLag;
}

MemberStatus ReplicaActor::status(TimePoint now) const {
  MemberStatus status;
  status.shard = state_.self.shard;
  if (state_.topology) status.shard_name = state_.shard().name;
  status.ready = caught_up(now);
  status.problem = !state_.problem.empty()   ? state_.problem
                   : !log_.problem().empty() ? log_.problem()
                                             : state_.copy.checkpoints().failures().last.message;
  switch (state_.phase) {
    case ReplicaPhase::waiting:
      compat::set_state(status, compat::State::starting);
      break;
    case ReplicaPhase::opening:
      compat::set_state(status, compat::State::recovering);
      if (status.problem.empty()) status.problem = recovery_.text();
      break;
    case ReplicaPhase::following:
      status.state = status.ready ? "following" : compat::kCatchingUp;
      break;
    case ReplicaPhase::resetting:
      break;
    case ReplicaPhase::cutting:
      status.state = "aligning";
      break;
    case ReplicaPhase::diverged:
      status.state = "diverged";
      if (!abandoned_.problem().empty()) status.problem = abandoned_.problem();
      break;
    case ReplicaPhase::failed:
      compat::set_state(status, compat::State::failed);
      break;
  }
  if ((state_.is_following() && state_.snapshot.active()) || state_.phase == ReplicaPhase::resetting) {
    compat::set_state(status, compat::State::copying);
    status.copied_records = state_.snapshot.progress().records;
    status.copied_bytes = state_.snapshot.progress().bytes;
    if (!state_.snapshot.problem().empty()) status.problem = state_.snapshot.problem();
  }
  if (auto paused = space_.problem(now); state_.is_following() && !paused.empty())
    status.problem = std::move(paused);
  if (state_.is_following() && is_primary_silent(now)) {
    status.state = "primary_silent";
    status.problem = "no heartbeat from the primary for more than a second; check that its node is running";
  }
  status.is_volatile = state_.is_volatile();
  // While no history is chosen, the copy's own epoch shows an operator which one it has.
  const bool is_undecided = state_.topology && state_.shard().folders.empty() && !is_aligned();
  status.epoch = is_undecided && log_.head() != Position{} ? log_.head().epoch : highest_epoch_;
  status.head = log_.head().seq;
  status.durable = log_.durable().seq;
  status.commit = log_.commit();
  status.applied = state_.copy.checkpoints().applied().seq;
  status.lag_events = lag();
  status.gaps_repaired = gaps_repaired_;
  if (!status.ready) status.fill_per_minute = pacer_.items_per_minute();
  return status;
}

}  // namespace dkv
