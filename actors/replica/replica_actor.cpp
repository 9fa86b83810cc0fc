#include "actors/replica/replica_actor.hpp"

#include <algorithm>

#include "actors/log/epoch_history.hpp"
#include "messages/compat.hpp"
#include "messages/limits.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// An unanswered pull is asked again after this, then after twice as long, and so on up to the last: the
// question stays the same, so that an answer that takes long still counts.
constexpr Duration kFirstPullTimeout = 300ms;
constexpr Duration kLastPullTimeout = 2s;
// A pull that brought nothing is not repeated sooner.
constexpr Duration kPullPause = 50ms;
// A history that is not the primary's stays so until somebody does something.
constexpr Duration kDivergedRetry = 1s;
// When idle, so that the primary knows that we live.
constexpr Duration kAckInterval = 100ms;
constexpr Duration kRepeatedAckInterval = 400ms;  // of the same once more
// Room for moved records is reported below this limit, in steps, so that few turns send a report.
constexpr std::uint64_t kAmpleRoomBytes = std::uint64_t{128} << 20;
constexpr std::uint64_t kRoomStepBytes = std::uint64_t{256} << 10;
// The primary's heartbeats come every 100 ms: past this it is not heard.
constexpr Duration kSilenceLimit = 1s;
// Live frames kept while a gap before them is being pulled.
constexpr std::size_t kMaxStashBytes = std::size_t{32} << 20;
// Events taken but not yet applied: a disk slower than the primary's must not fill the memory.
constexpr std::size_t kMaxUnappliedBytes = std::size_t{64} << 20;
// How far behind a replica that had been level may be and still be called caught up: under load it is
// always a little behind.
constexpr std::uint64_t kCaughtUpLag = 100'000;
// A log that takes longer for what it was given stands still, as far as a primary is concerned that waits for
// it.
constexpr Duration kLogPatience = 2s;
}  // namespace

ReplicaActor::ReplicaActor(Address self, std::shared_ptr<Store> store, CopyOptions copy_options,
                           ReplicaOptions options)
    : self_(self),
      options_(options),
      copy_(self, store, copy_options),
      snapshot_(self, options.process, options.snapshot_chunk_bytes, store->importing()),
      store_(std::move(store)) {}

void ReplicaActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  std::visit([&](auto& message) { handle(std::move(message), envelope.from, now, out); }, envelope.message);
}

TimePoint ReplicaActor::wake_at() const {
  if (waiting_.may_resume()) return {};
  TimePoint wake = copy_.wake_at();
  if (!parked_.empty()) wake = std::min(wake, parked_.front().until);
  if (backlog_) wake = std::min(wake, backlog_->due_at());
  if (may_fetch_chunks()) wake = std::min(wake, snapshot_.wake_at());
  if (state_ != State::following && state_ != State::diverged) return wake;
  if (may_pull()) wake = std::min(wake, pull_due_at_);
  return std::min(wake, acknowledges_at());
}

TimePoint ReplicaActor::acknowledges_at() const {
  return acknowledged_at_ + (is_repeated_ ? kRepeatedAckInterval : kAckInterval);
}

// ---- start

void ReplicaActor::handle(TopologyChanged message, const Address&, TimePoint now, Effects& out) {
  topology_ = std::move(message.topology);
  const ShardInfo* shard = topology_->find_shard(self_.shard);
  DKV_ASSERT(shard != nullptr);
  is_known_ = is_known_ || knows_folder(*shard, self_.node, options_.incarnation);
  if (state_ != State::waiting) return follow(shard->primary, shard->epoch, now, out);
  primary_ = {shard->primary, Role::member, self_.shard};
  highest_epoch_ = shard->epoch;
  state_ = State::opening;
  const Address log{self_.node, Role::log, self_.shard};
  if (snapshot_.store_is_partial() && !snapshot_.progress().begun) {
    // The crash may have come between emptying the store and resetting the log.
    out.send(log, ResetLog{copy_.store_applied()});
  } else {
    out.send(log, OpenLog{copy_.store_applied(), copy_.store_reached()});
  }
}

/// R4: what an earlier primary has yet to say is not listened to.
void ReplicaActor::follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out) {
  const bool is_another = primary != primary_.node;
  primary_ = {primary, Role::member, self_.shard};
  if (epoch > highest_epoch_) raise_epoch(epoch, now);
  if (!is_another || state_ == State::opening || state_ == State::failed) return;
  aligned_epoch_ = Epoch{};
  pull_request_ = 0;
  if (primary == self_.node) return;
  out.subscribe(primary);
  want_pull();
}

Inheritance ReplicaActor::hand_over(Effects& out) {
  DKV_ASSERT(can_lead());
  for (Parked& parked : parked_) {
    const Error refusal{Errc::unavailable, "the shard is changing its primary: try again in a moment"};
    send_reply(self_.node, std::move(parked.asker), {parked.request.request_id, refusal}, out);
  }
  parked_.clear();
  waiting_.refuse_all("the shard is changing its primary; retry", out);
  Inheritance all{std::move(copy_), head_, durable_, commit_, {}, topology_};
  for (Unapplied& one : unapplied_) all.unapplied.push_back(std::move(one.bytes));
  state_ = State::failed;
  return all;
}

void ReplicaActor::handle(LogRecovered message, const Address&, TimePoint now, Effects& out) {
  for (FrameBytes& bytes : message.frames) {
    const auto frame = decode_frame(*bytes);
    DKV_ASSERT(frame.has_value());  // the log has checked it
    commit_ = std::max(commit_, frame->commit);
    unapplied_bytes_ += bytes->size();
    unapplied_.push_back({frame->last(), std::move(bytes)});
    durable_ = frame->last();
  }
  apply_committed();
  const std::string& name = topology_->find_shard(self_.shard)->name;
  recovery_.note(message, name, now, out);
  continue_recovery(out);
}

/// The log may hold more than fits in memory, for example if it was written with a larger budget.
void ReplicaActor::continue_recovery(Effects& out) {
  if (!copy_.awaits_memory()) recovery_.ask_for_more({self_.node, Role::log, self_.shard}, out);
}

void ReplicaActor::handle(LogOpened message, const Address&, TimePoint, Effects& out) {
  blocked_.clear();
  if (state_ == State::resetting) return begin_anew(message.head, out);
  if (state_ == State::cutting) return tail_was_cut(message.head);
  if (state_ != State::opening) return;
  head_ = durable_ = message.head;
  highest_epoch_ = std::max(highest_epoch_, head_.epoch);
  commit_ = std::max(commit_, copy_.store_reached().seq);
  apply_committed();
  state_ = State::following;
  if (primary_.node == self_.node) return;  // until the register says whom to follow
  // Subscribe first, then ask: what is published in between is stashed, not lost.
  out.subscribe(primary_.node);
  want_pull();
}

// ---- following

void ReplicaActor::handle(EventFrame message, const Address&, TimePoint now, Effects& out) {
  if (state_ != State::following) return;
  const auto frame = decode_frame(*message.bytes);
  if (!frame || frame->shard != self_.shard) return;  // garbage: a loss like any other
  if (frame->epoch < highest_epoch_) return;          // R4
  heard_ = now;
  heard_once_ = true;
  primary_head_ = std::max(primary_head_, frame->last().seq);
  if (frame->epoch > highest_epoch_) raise_epoch(frame->epoch, now);
  if (!options_.rules.align_first) aligned_epoch_ = frame->epoch;
  if (aligned_epoch_ != frame->epoch) {  // R3
    want_pull();
    return stash(std::move(message.bytes), *frame);
  }
  commit_ = std::max(commit_, frame->commit);
  take_live(std::move(message.bytes), *frame, out);
  apply_committed();
}

/// A primary began anew: what was kept of its predecessor's frames is of no use, and it is asked at once.
void ReplicaActor::raise_epoch(Epoch epoch, TimePoint now) {
  highest_epoch_ = epoch;
  reached_head_ = false;
  stash_.clear();
  stash_bytes_ = 0;
  pull_due_at_ = now;
  if (snapshot_.waits_for_first() && !snapshot_.store_is_partial()) {
    // That our history is in its log, though too old, only its predecessor has said. This one's may be
    // another, or its log may still reach back to ours.
    snapshot_.give_up();
    want_pull();
  }
}

void ReplicaActor::take_live(FrameBytes bytes, const FrameView& frame, Effects& out) {
  if (frame.events.empty()) {
    // A head that is not ours: something was lost, or is still on its way, or the primary went back.
    if (frame.last() != head_) want_pull();
    return;
  }
  if (frame.last() <= head_) return;  // seen before
  if (log_pause_ || (snapshot_.active() && !events_fit(bytes->size()))) return want_pull();
  if (frame.prev == head_ || !options_.rules.detect_gaps) return append(std::move(bytes), frame, out);
  if (stash_.empty()) ++gaps_repaired_;
  want_pull();
  stash(std::move(bytes), frame);
}

void ReplicaActor::append(FrameBytes bytes, const FrameView& frame, Effects& out) {
  if (!has_room()) return;  // until there is; then it is pulled
  head_ = frame.last();
  out.send({self_.node, Role::log, self_.shard}, AppendFrame{bytes, head_});
  unapplied_bytes_ += bytes->size();
  unapplied_.push_back({head_, std::move(bytes)});
}

/// The share only holds back frames while some wait for this disk. Otherwise a pull may be the only way to
/// learn that the unapplied ones are committed.
bool ReplicaActor::has_room() const {
  return !copy_.full() && unapplied_bytes_ < kMaxUnappliedBytes &&
         (unapplied_bytes_ < copy_.share().uncommitted.bytes() || durable_ == head_);
}

void ReplicaActor::stash(FrameBytes bytes, const FrameView& frame) {
  if (frame.events.empty() || stash_bytes_ + bytes->size() > copy_.share().waiting.cap(kMaxStashBytes))
    return;
  stash_bytes_ += bytes->size();
  const auto [at, added] = stash_.emplace(frame.prev.seq, bytes);
  if (!added) {
    stash_bytes_ -= at->second->size();
    at->second = std::move(bytes);
  }
}

void ReplicaActor::append_stashed(Effects& out) {
  while (!stash_.empty() && stash_.begin()->first <= head_.seq) {
    const auto node = stash_.extract(stash_.begin());
    stash_bytes_ -= node.mapped()->size();
    const auto frame = decode_frame(*node.mapped());
    if (frame->epoch != aligned_epoch_ || frame->prev != head_) continue;
    commit_ = std::max(commit_, frame->commit);
    if (events_fit(node.mapped()->size())) append(node.mapped(), *frame, out);
  }
}

void ReplicaActor::handle(Durable message, const Address&, TimePoint, Effects&) {
  if (state_ == State::resetting) return;
  durable_ = std::max(durable_, message.last);
  log_moved_ = true;
  blocked_.clear();
  acknowledge_wanted_ = true;
  apply_committed();
}

/// R17. Waiting for our own disk too keeps what readers have seen from going back at a restart.
void ReplicaActor::apply_committed() {
  const Seq upto = options_.rules.committed_only ? std::min(commit_, durable_.seq) : durable_.seq;
  while (!unapplied_.empty() && unapplied_.front().last.seq <= upto) {
    const auto frame = decode_frame(*unapplied_.front().bytes);
    DKV_ASSERT(frame.has_value());  // it was checked when it was taken
    copy_.apply(*frame);
    open_ranges_.observe(*frame);
    unapplied_bytes_ -= unapplied_.front().bytes->size();
    unapplied_.pop_front();
  }
}

// ---- pulling

void ReplicaActor::pull(TimePoint now, Effects& out) {
  if (pull_request_ == 0 || pull_from_ != head_) {
    pull_request_ = next_request_++;
    pull_from_ = head_;
    pull_timeout_ = kFirstPullTimeout;
  } else {
    pull_timeout_ = std::min<Duration>(2 * pull_timeout_, kLastPullTimeout);
  }
  peer::PullRequest request;
  request.shard = self_.shard;
  request.process = options_.process;
  request.request = pull_request_;
  request.from = head_;
  request.max_bytes = kMaxPullBytes;
  pull_wanted_ = false;
  pull_due_at_ = now + pull_timeout_;
  out.send(primary_, request);
}

void ReplicaActor::handle(peer::PullReply message, const Address&, TimePoint now, Effects& out) {
  if (reads_ahead(message, now, out)) return;
  // R5: only an answer to what this process has asked last.
  const bool is_asked = message.process == options_.process && message.request == pull_request_;
  if ((!is_asked || pull_request_ == 0) && options_.rules.cut_safe) return;
  if (state_ != State::following && state_ != State::diverged) return;
  pull_request_ = 0;
  pull_due_at_ = now + kPullPause;
  if (message.outcome == peer::PullOutcome::refused || message.epoch < highest_epoch_) return want_pull();
  heard_ = now;
  heard_once_ = true;
  if (message.epoch > highest_epoch_) raise_epoch(message.epoch, now);
  if (message.outcome == peer::PullOutcome::too_old) {
    return take_snapshot("the primary's log no longer holds the events after " + to_string(head_), now, out);
  }
  if (message.outcome == peer::PullOutcome::diverged) return find_common(std::move(message.epochs), out);
  if (snapshot_.is_filling() && message.epoch > snapshot_.progress().until.epoch) {
    // What began this epoch must be known here, to say whether the chunks are of its history.
    if (topology_->find_shard(self_.shard)->epoch != message.epoch) return want_pull();
    if (!copy_counts()) return take_snapshot("the partial snapshot belongs to a discarded history", now, out);
  }
  // R3: what was found in the primary's log must be the head that we have now.
  if (message.epoch != aligned_epoch_ && pull_from_ != head_ && options_.rules.cut_safe) return want_pull();
  state_ = State::following;
  foreign_ = false;
  problem_.clear();
  aligned_epoch_ = message.epoch;
  acknowledge_wanted_ = true;
  commit_ = std::max(commit_, message.commit);
  primary_head_ = std::max(primary_head_, message.head.seq);
  if (pauses_for(message, now)) return want_pull();
  append_pulled(message.frames, out);
  append_stashed(out);
  apply_committed();
  reached_head_ = reached_head_ || head_.seq >= message.head.seq;
  is_known_ = is_known_ || reached_head_;
  pull_wanted_ = head_.seq < message.head.seq || !stash_.empty();
  if (!message.frames.empty()) pull_due_at_ = now;
}

/// The last events of this log are not in the new primary's: they never were committed, and go.
void ReplicaActor::find_common(std::vector<EpochRange> theirs, Effects& out) {
  state_ = State::cutting;
  aligned_epoch_ = Epoch{};
  stash_.clear();
  stash_bytes_ = 0;
  primary_epochs_ = std::move(theirs);
  out.send({self_.node, Role::log, self_.shard}, ReadEpochs{next_request_++});
}

/// R5: at the first difference, and nothing that is known to be committed.
void ReplicaActor::handle(LogEpochs message, const Address&, TimePoint now, Effects& out) {
  if (state_ != State::cutting) return;
  const std::vector<EpochRange> theirs = std::exchange(primary_epochs_, {});
  const auto common = last_common(message.epochs, theirs);
  // R23: with no event in common the shorter history cannot have what the longer one knows to be committed.
  const bool lacks_committed = !common && (theirs.empty() || theirs.back().last < commit_);
  if (!common && (!lacks_committed || !options_.rules.keep_committed)) {
    return take_snapshot(
        "the local log, which ends at " + to_string(head_) + ", shares no event with the primary's", now,
        out);
  }
  if (lacks_committed || common->seq < std::min(commit_, message.epochs.back().last)) {
    // What began the primary's epoch may have left this folder out: the topology, which comes later than the
    // primary's frames now and then, says so. Until then nothing of this history is shown.
    if (topology_->find_shard(self_.shard)->epoch < highest_epoch_) return ask_again_later(now);
    if (counts()) return diverge(now, out);
    foreign_ = true;
    out.log(LogLevel::warning, "replica of shard " + topology_->find_shard(self_.shard)->name +
                                   ": discarding its history up to " + to_string(head_) +
                                   ": it was not in sync when another replica became primary, by force or "
                                   "because no in-sync replica was left");
    return take_snapshot("the primary has a different history", now, out);
  }
  out.send({self_.node, Role::log, self_.shard}, CutLog{*common});
}

/// Whether what this copy knows to be committed still is. Not when the change that began its primary's epoch
/// left this folder out: what was lost then, an operator has given up, or it was a volatile shard's.
bool ReplicaActor::counts() const {
  const ShardInfo& shard = *topology_->find_shard(self_.shard);
  if (shard.epoch != highest_epoch_) return true;  // what began it is not known here yet
  return knows_folder(shard, self_.node, options_.incarnation);
}

/// Whether the copy under way is of the history that this epoch goes on with. Its giver had all that counted
/// when it gave; so it is, unless that one's folder was left out since, or is another one now.
bool ReplicaActor::copy_counts() const {
  if (counts()) return true;
  if (is_volatile() || copied_from_ == NodeId{}) return false;
  const ShardInfo& shard = *topology_->find_shard(self_.shard);
  return copied_from_ == shard.primary || folder_of(shard, copied_from_) != nullptr;
}

void ReplicaActor::handle(LogReadFailed, const Address&, TimePoint, Effects&) {
  if (state_ != State::cutting) return;
  state_ = State::following;
  want_pull();
}

void ReplicaActor::tail_was_cut(Position head) {
  state_ = State::following;
  head_ = durable_ = head;
  while (!unapplied_.empty() && unapplied_.back().last > head) {
    unapplied_bytes_ -= unapplied_.back().bytes->size();
    unapplied_.pop_back();
  }
  want_pull();
}

void ReplicaActor::diverge(TimePoint now, Effects& out) {
  if (problem_.empty()) {  // else it is said already
    problem_ = "this replica's history, up to " + to_string(head_) +
               ", is not in the primary's log: one of the two data folders is outdated or was emptied. Check "
               "which one is correct; if it is the primary's, stop this node and empty this shard's folder";
    out.log(LogLevel::error,
            "replica of shard " + topology_->find_shard(self_.shard)->name + ": " + problem_);
  }
  ask_again_later(now);
}

void ReplicaActor::ask_again_later(TimePoint now) {
  state_ = State::diverged;
  aligned_epoch_ = Epoch{};
  pull_due_at_ = now + kDivergedRetry;
  want_pull();
}

void ReplicaActor::append_pulled(std::string_view frames, Effects& out) {
  while (!frames.empty()) {
    const std::size_t size = peek_frame_size(frames, self_.shard);
    if (size == 0 || size > frames.size()) return;  // what is missing is pulled again
    const auto frame = decode_frame(frames.substr(0, size));
    if (!frame || frame->events.empty() || frame->epoch > aligned_epoch_) return;
    if (frame->prev == head_) {
      append(std::make_shared<const std::string>(frames.substr(0, size)), *frame, out);
    } else if (frame->last() > head_) {
      return;
    }
    frames.remove_prefix(size);
  }
}

bool ReplicaActor::may_pull() const {
  return (pull_wanted_ || pull_request_ != 0) && has_room() && !snapshot_.waits_for_first() && !log_pause_ &&
         primary_.node != self_.node;
}

/// A damaged copy is not overwritten. It is set aside, once its primary has been checked.
bool ReplicaActor::may_fetch_chunks() const {
  return (state_ == State::following || state_ == State::resetting) && !chunk_pause_ &&
         !copy_.health().is_damaged();
}

bool ReplicaActor::accepts_primary() const {
  if (is_opening() || is_contradicted()) return false;
  return aligned_epoch_ == highest_epoch_ || has_failed() || snapshot_.active() || !has_room();
}

bool ReplicaActor::makes_progress(TimePoint now) const {
  const bool follows = state_ == State::following || state_ == State::cutting || state_ == State::opening;
  // It may have to pause. A primary that had begun to admit it would hold up writes for a lease.
  if (follows && copy_.disk_is_tight() && !reached_head_ && !is_in_sync()) return false;
  return follows && !snapshot_.active() && blocked_.empty() && !log_pause_ && !copy_.is_full_for_good() &&
         now - log_moved_at_ < kLogPatience;
}

void ReplicaActor::on_turn_end(TimePoint now, Effects& out) {
  tend_pauses(now, out);
  if (durable_ == head_ || std::exchange(log_moved_, false)) log_moved_at_ = now;
  if (state_ == State::following || state_ == State::diverged) {
    if (now >= pull_due_at_ && may_pull()) pull(now, out);
    report_room(now, out);
    if (acknowledge_wanted_ || now >= acknowledges_at()) acknowledge(now, out);
  }
  if (may_fetch_chunks()) snapshot_.end_turn(primary_, now, out);
  if (waiting_.may_resume()) resume_waiting(now, out);
  if (!parked_.empty()) answer_parked(now, out);
  open_ranges_.expire(now);
  // All chunks are in, and all events up to the latest: with them in the store it is whole.
  const bool completes_copy = snapshot_.has_all_chunks() && copy_.last() >= snapshot_.until();
  // A checkpoint frees the log and the space of deleted records, which may end a pause.
  copy_.end_turn(commit_, now, out, completes_copy || log_pause_ || chunk_pause_);
  if (state_ == State::opening) continue_recovery(out);
  if (state_ == State::following && !snapshot_.active() && copy_.settle_if_idle(now, out)) {
    out.send(
        {self_.node, Role::log, self_.shard},
        TrimLog{.upto = copy_.store_applied().seq, .disk_is_full = copy_.disk_is_tight(), .is_idle = true});
  }
}

// ---- a copy from the primary

/// What we have stays until the first chunk comes.
void ReplicaActor::take_snapshot(const std::string& why, TimePoint now, Effects& out) {
  out.log(LogLevel::info, "replica of shard " + topology_->find_shard(self_.shard)->name + ": " + why +
                              "; fetching a snapshot");
  state_ = State::following;
  problem_.clear();
  aligned_epoch_ = Epoch{};
  resume_log();
  chunk_pause_.reset();
  snapshot_.begin(now);
}

/// Watchers ask primaries: this one knows of another.
void ReplicaActor::handle(peer::ChangesRequest message, const Address& from, TimePoint, Effects& out) {
  out.send(from, changes_reply(message, peer::PullOutcome::refused));
}

void ReplicaActor::handle(peer::SnapshotReply message, const Address&, TimePoint now, Effects& out) {
  if ((state_ != State::following && state_ != State::resetting) || copy_.health().is_damaged()) return;
  if (message.outcome == peer::SnapshotOutcome::ok) {
    if (message.epoch < highest_epoch_) return;  // R4
    if (message.epoch > highest_epoch_) raise_epoch(message.epoch, now);
    heard_ = now;
    heard_once_ = true;
    // A new primary's: whether it goes on with the copy that has begun, a pull shows.
    const bool is_news = snapshot_.is_filling() && message.epoch > snapshot_.progress().until.epoch;
    if (is_news && aligned_epoch_ != message.epoch) return want_pull();
    if (pauses_for(message, now)) return;
  }
  if (message.outcome == peer::SnapshotOutcome::ok) copied_from_ = primary_.node;
  if (snapshot_.take(std::move(message), copy_.store_will_have(), now, out)) forget(out);
}

/// The store is being emptied: what is in memory and in the log has no place any more.
void ReplicaActor::forget(Effects& out) {
  state_ = State::resetting;
  copy_.drop(out);
  open_ranges_.clear();
  unapplied_.clear();
  unapplied_bytes_ = 0;
  pull_request_ = 0;
  aligned_epoch_ = Epoch{};
}

bool ReplicaActor::is_volatile() const {
  return topology_ && topology_->find_shard(self_.shard)->store == StoreKind::memory;
}

void ReplicaActor::handle(ImportBegun message, const Address&, TimePoint, Effects& out) {
  if (state_ != State::resetting || !snapshot_.emptied(message)) return;
  out.send({self_.node, Role::log, self_.shard}, ResetLog{message.at});
}

/// The log is empty too: from here on this is a replica whose last event is `at`.
void ReplicaActor::begin_anew(Position at, Effects& out) {
  state_ = State::following;
  copy_.restart(at);
  head_ = durable_ = at;
  commit_ = primary_head_ = at.seq;
  reached_head_ = false;
  want_pull();
  snapshot_.log_was_reset(out);
}

void ReplicaActor::handle(RecordsImported message, const Address&, TimePoint now, Effects& out) {
  snapshot_.handle(message, now);
  if (!snapshot_.active()) say_copied(out);
}

void ReplicaActor::say_copied(Effects& out) {
  copy_.read_note();
  out.log(LogLevel::info, "replica of shard " + topology_->find_shard(self_.shard)->name +
                              ": the snapshot is complete, up to " + to_string(copy_.store_applied()));
}

void ReplicaActor::handle(ImportFailed message, const Address&, TimePoint now, Effects&) {
  snapshot_.handle(message, now);
}

void ReplicaActor::acknowledge(TimePoint now, Effects& out) {
  acknowledged_at_ = now;
  acknowledge_wanted_ = false;
  if (aligned_epoch_ == Epoch{} || aligned_epoch_ != highest_epoch_) return;  // R3, R4
  if (snapshot_.store_is_partial()) return;  // what is on this disk is no copy of the shard
  const peer::ReplicaAck ack{self_.shard, aligned_epoch_, options_.rules.sync_first ? durable_ : head_,
                             options_.process | peer::kProcessBit, options_.incarnation};
  is_repeated_ = ack == std::exchange(acknowledged_, ack);
  out.send(primary_, ack);
}

/// Lets the primary pause a move before it fills this disk.
void ReplicaActor::report_room(TimePoint now, Effects& out) {
  std::uint64_t room = copy_.room_for_moves();
  if (room >= kAmpleRoomBytes) return;
  room -= std::min<std::uint64_t>(room, unapplied_bytes_);
  room -= room % kRoomStepBytes;
  if (room == reported_room_ && now < reports_room_at_) return;
  reported_room_ = room;
  reports_room_at_ = now + kRepeatedAckInterval;
  out.send(primary_, peer::ReplicaRoom{self_.shard, room});
}

// ---- what can fail

void ReplicaActor::handle(LogBlocked message, const Address&, TimePoint, Effects&) {
  blocked_ = "the disk is full; replication is paused until space is freed: " + message.error.message;
}

void ReplicaActor::handle(LogFailed message, const Address&, TimePoint, Effects& out) {
  stop(message.error.message, out);
}

void ReplicaActor::stop(const std::string& problem, Effects& out) {
  if (state_ == State::failed) return;
  state_ = State::failed;
  problem_ = problem;
  if (copy_.health().is_damaged()) return;  // the member reports it, and no restart is needed
  const std::string shard =
      topology_ ? topology_->find_shard(self_.shard)->name : std::to_string(self_.shard.value);
  out.log(LogLevel::error,
          "replica of shard " + shard + " has stopped; fix the cause and restart the node: " + problem_);
}

void ReplicaActor::handle(CheckpointWritten message, const Address&, TimePoint, Effects& out) {
  copy_.handle(message, out);
  if (state_ == State::resetting) return;
  if (snapshot_.checkpointed(message.applied)) say_copied(out);
  out.send({self_.node, Role::log, self_.shard}, TrimLog{message.applied.seq, copy_.disk_is_tight()});
}

void ReplicaActor::handle(CheckpointFailed message, const Address&, TimePoint now, Effects& out) {
  copy_.handle(message, now);
  if (copy_.store_has_failed()) return stop(copy_.problem(), out);
  if (!copy_.disk_is_full()) return;
  out.send({self_.node, Role::log, self_.shard}, TrimLog{copy_.store_applied().seq, true});
}

// ---- status

bool ReplicaActor::caught_up(TimePoint now) const {
  return state_ == State::following && !snapshot_.active() && blocked_.empty() && !log_pause_ &&
         aligned_epoch_ == highest_epoch_ && reached_head_ && now - heard_ < kSilenceLimit &&
         primary_head_.value - std::min(primary_head_, head_.seq).value < kCaughtUpLag;
}

void ReplicaActor::handle(StatusQuery message, const Address& from, TimePoint now, Effects& out) {
  out.send(from, StatusReport{message.token, status(now)});
}

MemberStatus ReplicaActor::status(TimePoint now) const {
  MemberStatus status;
  status.shard = self_.shard;
  if (topology_) status.shard_name = topology_->find_shard(self_.shard)->name;
  status.ready = caught_up(now);
  status.problem = !problem_.empty() ? problem_ : !blocked_.empty() ? blocked_ : copy_.problem();
  switch (state_) {
    case State::waiting:
      compat::set_state(status, compat::State::starting);
      break;
    case State::opening:
      compat::set_state(status, compat::State::recovering);
      if (status.problem.empty()) status.problem = recovery_.text();
      break;
    case State::following:
      status.state = status.ready ? "following" : "catching_up";
      break;
    case State::resetting:
      break;
    case State::cutting:
      status.state = "aligning";
      break;
    case State::diverged:
      status.state = "diverged";
      break;
    case State::failed:
      compat::set_state(status, compat::State::failed);
      break;
  }
  if ((state_ == State::following && snapshot_.active()) || state_ == State::resetting) {
    compat::set_state(status, compat::State::copying);
    status.copied_records = snapshot_.progress().records;
    status.copied_bytes = snapshot_.progress().bytes;
    if (!snapshot_.problem().empty()) status.problem = snapshot_.problem();
  }
  if (auto paused = pause_problem(now); state_ == State::following && !paused.empty())
    status.problem = std::move(paused);
  if (state_ == State::following && heard_once_ && now - heard_ >= kSilenceLimit) {
    status.state = "primary_silent";
    status.problem = "no heartbeat from the primary for more than a second; check that its node is running";
  }
  status.is_volatile = is_volatile();
  status.epoch = highest_epoch_;
  status.head = head_.seq;
  status.durable = durable_.seq;
  status.commit = commit_;
  status.applied = copy_.store_applied().seq;
  status.lag_events = primary_head_.value - std::min(primary_head_, head_.seq).value;
  status.gaps_repaired = gaps_repaired_;
  return status;
}

}  // namespace dkv
