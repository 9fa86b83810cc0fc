#include "actors/replica/log_follower.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
// A pull that brought nothing is not repeated sooner.
constexpr Duration kPullPause = 50ms;
// Enough for a subscription that loses two SYNs. Longer polling would hide a closed port behind slow writes.
constexpr Duration kLongestPolling = 5s;
}  // namespace

void LogFollower::follow(NodeId primary, Epoch epoch, TimePoint now, Effects& out) {
  const bool is_another = primary != core_.state.primary.node;
  core_.state.primary = {primary, Role::member, core_.state.self.shard};
  if (epoch > core_.upstream.highest_epoch) core_.raise_epoch(epoch, now);
  if (!is_another || core_.state.phase == ReplicaPhase::opening || core_.state.phase == ReplicaPhase::failed)
    return;
  core_.upstream.aligned_epoch = Epoch{};
  core_.puller.close();
  if (primary == core_.state.self.node) return;
  out.subscribe(primary);
  core_.puller.want();
}

void LogFollower::on_frame(EventFrame message, TimePoint now, Effects& out) {
  if (!core_.state.is_following()) return;
  const auto frame = decode_frame(*message.bytes);
  if (!frame || frame->shard != core_.state.self.shard) return;  // garbage: a loss like any other
  if (frame->epoch < core_.upstream.highest_epoch) return;       // R4
  core_.upstream.heard_at = now;
  live_epoch_ = frame->epoch;
  core_.upstream.head = std::max(core_.upstream.head, frame->last().seq);
  if (frame->epoch > core_.upstream.highest_epoch) core_.raise_epoch(frame->epoch, now);
  if (!core_.state.options.rules.align_first) core_.upstream.aligned_epoch = frame->epoch;
  if (core_.upstream.aligned_epoch != frame->epoch) {  // R3
    core_.puller.want();
    return core_.stash.add(std::move(message.bytes), *frame, core_.state.copy.share().waiting);
  }
  core_.log.raise_commit(frame->commit);
  take_live(std::move(message.bytes), *frame, out);
  core_.log.apply_committed();
}

void LogFollower::take_live(FrameBytes bytes, const FrameView& frame, Effects& out) {
  if (frame.events.empty()) {
    // A head that is not ours: something was lost, or is still on its way, or the primary went back.
    if (frame.last() != core_.log.head()) core_.puller.want();
    announced_ = frame.last();
    return;
  }
  if (frame.last() <= core_.log.head()) return;  // seen before
  if (!core_.space.takes_live_frame(bytes->size())) return core_.puller.want();
  if (frame.prev == core_.log.head() || !core_.state.options.rules.detect_gaps)
    return core_.log.append(std::move(bytes), frame, out);
  if (core_.stash.empty()) ++gaps_repaired_;
  core_.puller.want();
  core_.stash.add(std::move(bytes), frame, core_.state.copy.share().waiting);
}

void LogFollower::append_stashed(Effects& out) {
  while (const FrameBytes bytes = core_.stash.take_next(core_.log.head().seq)) {
    const auto frame = decode_frame(*bytes);
    if (frame->epoch != core_.upstream.aligned_epoch || frame->prev != core_.log.head()) continue;
    core_.log.raise_commit(frame->commit);
    if (core_.space.events_fit(bytes->size())) core_.log.append(bytes, *frame, out);
  }
}

void LogFollower::on_pulled(peer::PullReply message, TimePoint now, Effects& out) {
  if (core_.space.awaits(message)) return read_ahead(message, now, out);
  if ((!core_.puller.awaits(message) && core_.state.options.rules.cut_safe) || !core_.may_ask_primary())
    return;
  core_.puller.close();
  core_.puller.schedule(now + kPullPause);
  if (message.outcome == peer::PullOutcome::refused || message.epoch < core_.upstream.highest_epoch)
    return core_.puller.want();
  core_.upstream.heard_at = now;
  if (message.epoch > core_.upstream.highest_epoch) core_.raise_epoch(message.epoch, now);
  if (message.outcome != peer::PullOutcome::ok) return aligner_.on_mismatch(std::move(message), now, out);
  if (core_.state.snapshot.is_filling() && message.epoch > core_.state.snapshot.progress().until.epoch) {
    // Only the topology of this epoch shows whether the chunks are of its history.
    if (core_.state.shard().epoch != message.epoch) return core_.puller.want();
    if (!snapshots_.is_of_current_history())
      return snapshots_.begin("the partial snapshot belongs to a discarded history", now, out);
  }
  // R3: what was found in the primary's log must be the head that we have now.
  if (message.epoch != core_.upstream.aligned_epoch && core_.puller.from() != core_.log.head() &&
      core_.state.options.rules.cut_safe)
    return core_.puller.want();
  take_pulled(message, now, out);
}

void LogFollower::take_pulled(const peer::PullReply& message, TimePoint now, Effects& out) {
  core_.state.phase = ReplicaPhase::following;
  core_.state.is_foreign = false;
  core_.state.problem.clear();
  if (std::exchange(core_.upstream.aligned_epoch, message.epoch) != message.epoch) {
    core_.log.limit_commit();
    polls_until_ = now + kLongestPolling;
  }
  core_.acknowledger.want();
  core_.log.raise_commit(message.commit);
  core_.upstream.head = std::max(core_.upstream.head, message.head.seq);
  if (core_.space.pauses_for(message, now)) return core_.puller.want();
  append_pulled(message, now, out);
  append_stashed(out);
  core_.log.apply_committed();
  core_.upstream.was_reached = core_.upstream.was_reached || core_.log.head().seq >= message.head.seq;
  core_.state.is_known = core_.state.is_known || core_.upstream.was_reached;
  const bool is_outdated = std::exchange(announced_, {}) > core_.log.head();
  // Commits may already wait for this replica, and until its subscription delivers, nothing announces them.
  const bool must_poll = live_epoch_ != message.epoch && now < polls_until_;
  core_.puller.want(core_.log.head().seq < message.head.seq || !core_.stash.empty() || is_outdated ||
                    must_poll);
  if (!message.frames.empty()) core_.puller.schedule(now);
}

void LogFollower::append_pulled(const peer::PullReply& reply, TimePoint now, Effects& out) {
  const Seq before = core_.log.head().seq;
  core_.log.append_pulled(reply.frames, core_.upstream.aligned_epoch, out);
  core_.pacer.on_pull(reply.head.seq);
  if (core_.state.snapshot.active()) return;
  const std::uint64_t events = core_.log.head().seq.value - before.value;
  core_.pacer.on_piece({reply.frames.size(), events, core_.puller.asked_at(), reply.head.seq}, now);
}

void LogFollower::read_ahead(const peer::PullReply& reply, TimePoint now, Effects& out) {
  if (!core_.state.is_following() || reply.outcome != peer::PullOutcome::ok || !core_.upstream.is_aligned() ||
      reply.epoch != core_.upstream.aligned_epoch)
    return core_.space.resume_log();  // an ordinary pull finds out what has changed
  core_.upstream.heard_at = now;
  if (core_.space.read_ahead(reply, now))
    snapshots_.begin("the disk has no space for the missing events, but the shard has shrunk", now, out);
}

bool LogFollower::may_pull() const {
  return core_.log.has_room() && !core_.state.snapshot.waits_for_first() && !core_.space.is_log_paused() &&
         core_.state.primary.node != core_.state.self.node;
}

TimePoint LogFollower::pull_due_at() const {
  return has_paced_backlog() ? std::max(core_.puller.due_at(), core_.pacer.next_at()) : core_.puller.due_at();
}

void LogFollower::end_turn(TimePoint now, Effects& out) {
  if (!core_.may_ask_primary()) return;
  if (now >= pull_due_at() && may_pull())
    core_.puller.send(core_.log.head(), core_.named_epochs().name_of(core_.log.head().epoch), now, out);
  core_.acknowledger.tick(core_.upstream.is_aligned() ? core_.upstream.aligned_epoch : Epoch{}, now, out);
}

TimePoint LogFollower::wake_at() const {
  if (!core_.may_ask_primary()) return kNever;
  return std::min(may_pull() ? pull_due_at() : kNever, core_.acknowledger.wake_at());
}

}  // namespace dkv
