#include "actors/replica/space_guard.hpp"

#include "topology/fills.hpp"

namespace dkv {

namespace {
// Left above the reserve, for the clients of the node's other shards.
constexpr std::uint64_t kSpareRoomBytes = std::uint64_t{4} << 20;
// Of the store's free pages, left for those that a commit rewrites.
constexpr std::uint64_t kSparePagesBytes = std::uint64_t{1} << 20;
// A shorter pause usually just waits for a checkpoint.
constexpr Duration kLastingPause = 1s;

struct Pulled {
  Seq last;
  bool has_puts = false;
};

Pulled summary_of(const peer::PullReply& reply) {
  Pulled pulled;
  // Whatever follows a damaged frame is pulled again.
  static_cast<void>(for_each_frame(reply.frames, reply.shard, decode_frame, [&](const FrameView& frame) {
    pulled.last = frame.last().seq;
    for (const Event& event : frame.events) pulled.has_puts |= event.type == EventType::put;
    return true;
  }));
  return pulled;
}
}  // namespace

bool SpaceGuard::fits_free_pages(std::size_t bytes) const {
  return state_.copy.store().reusable_bytes() >= kSparePagesBytes + 2 * bytes;
}

/// Without room, the log holds one batch at a time.
bool SpaceGuard::events_fit(std::size_t bytes) const {
  if (state_.copy.room().for_moves() > log_.unapplied_bytes() + bytes || state_.is_in_sync()) return true;
  if (!is_checkpointed()) return false;
  return bytes == 0 || fits_free_pages(bytes) ||
         (log_.head().seq < uses_reserve_upto_ && state_.copy.room().disk().fits_reserve(2 * bytes));
}

/// F8: the primary checks only the disks of in-sync replicas.
bool SpaceGuard::takes_live_frame(std::size_t bytes) const {
  if (is_log_paused()) return false;
  return events_fit(bytes) || (!state_.copy.room().disk().rules().left_out && !state_.snapshot.active());
}

/// The last step lets a replica rejoin a full shard. But for a replica that the primary leaves out, every
/// write is a last step. So it must fit too, unless the shard needs this copy (F8).
bool SpaceGuard::pull_fits(const Pause& pull) const {
  if (events_fit(pull.bytes)) return true;
  if (!pull.is_last_step || !log_.problem().empty()) return false;
  return pull.bytes == 0 || needs_copy_urgently(*state_.topology, state_.shard()) ||
         state_.copy.room().disk().fits_reserve(2 * pull.bytes);
}

/// Asks the store each time: chunks arrive faster than the copy checks its room.
bool SpaceGuard::chunk_fits(std::size_t bytes) const {
  return state_.copy.store().room() >= kSpareRoomBytes + 2 * bytes || fits_free_pages(bytes) ||
         (snapshot_uses_reserve_ && state_.copy.room().disk().fits_reserve(2 * bytes));
}

bool SpaceGuard::pauses_for(const peer::PullReply& reply, TimePoint now) {
  if (reply.frames.empty() || events_fit(reply.frames.size())) return false;
  const Pulled pulled = summary_of(reply);
  const bool is_last_step = pulled.last >= reply.commit && reply.frames.size() <= kMaxPullBytes &&
                            (!state_.snapshot.active() || state_.snapshot.has_all_chunks());
  const Pause pause{pulled.has_puts ? reply.frames.size() : 0, now, is_last_step};
  if (pull_fits(pause)) return false;
  log_pause_ = pause;
  backlog_.emplace(log_.head(), now + kLastingPause, state_.copy.share().replica_work);
  return true;
}

bool SpaceGuard::pauses_for(const peer::SnapshotReply& reply, TimePoint now) {
  if (remainder_ && reply.process == state_.options.process && remainder_->awaits(reply.request)) {
    remainder_->count(reply, now);
    return true;
  }
  const bool frees_store = state_.snapshot.waits_for_first() && log_.head() != Position{};
  if (!state_.snapshot.awaits(reply) || reply.records.empty() || frees_store ||
      chunk_fits(reply.records.size()))
    return false;
  chunk_pause_ = Pause{reply.records.size(), now};
  snapshot_uses_reserve_ = false;
  if (!state_.is_volatile()) remainder_.emplace(reply, now + kLastingPause);
  return true;
}

void SpaceGuard::resume_snapshot() {
  chunk_pause_.reset();
  remainder_.reset();
  remainder_due_at_ = kNever;
  snapshot_uses_reserve_ = false;
}

/// A full shard reaches into the reserve of its own disks, so it needs that of an equal disk too.
void SpaceGuard::tick_snapshot(TimePoint now, Effects& out) {
  if (!state_.snapshot.active()) return resume_snapshot();
  if (!chunk_pause_) return;
  if (chunk_fits(chunk_pause_->bytes)) return resume_snapshot();
  remainder_due_at_ = kNever;
  if (!remainder_ || !state_.copy.room().disk().fits_reserve(remainder_->bytes() + chunk_pause_->bytes))
    return;
  if (remainder_->is_complete()) {
    resume_snapshot();
    snapshot_uses_reserve_ = true;
    return;
  }
  if (now >= remainder_->due_at())
    out.send(state_.primary,
             remainder_->ask(state_.self.shard, state_.options.process, state_.next_request, now));
  remainder_due_at_ = remainder_->due_at();
}

void SpaceGuard::resume_log() {
  log_pause_.reset();
  backlog_.reset();
}

void SpaceGuard::tick(bool is_aligned, TimePoint now, Effects& out) {
  tick_snapshot(now, out);
  if (!log_pause_ || !backlog_) return;
  if (!is_aligned || pull_fits(*log_pause_)) return resume_log();
  if (now >= backlog_->due_at())
    out.send(state_.primary,
             backlog_->ask(state_.self.shard, state_.options.process, state_.next_request, now));
}

bool SpaceGuard::awaits(const peer::PullReply& reply) const {
  return backlog_ && reply.process == state_.options.process && backlog_->awaits(reply.request);
}

bool SpaceGuard::read_ahead(const peer::PullReply& reply, TimePoint now) {
  backlog_->take(reply, state_.copy, now);
  const auto growth = backlog_->growth();
  if (growth && log_pause_ && !state_.is_volatile() &&
      state_.copy.room().disk().fits_reserve(std::max<std::uint64_t>(*growth, log_pause_->bytes) +
                                             log_pause_->bytes)) {
    uses_reserve_upto_ = backlog_->last();
    return false;
  }
  // Those events were committed without this replica, so no commit depends on what it gives up.
  return backlog_->shrinks_copy(state_.copy.measures(), state_.topology->compression) &&
         (is_checkpointed() || state_.copy.room().is_full());
}

Explanation SpaceGuard::problem(TimePoint now) const {
  const auto lasts = [&](const auto& pause) { return pause && now >= pause->since + kLastingPause; };
  if (!lasts(log_pause_) && !lasts(chunk_pause_)) return {};
  const NodeInfo* node = state_.topology->find_node(state_.self.node);
  if (node == nullptr) return {};
  const bool is_volatile = state_.is_volatile();
  return {.what = is_volatile ? "catching up is paused: the memory for volatile shards is full"
                              : "catching up is paused: the disk is nearly full",
          .advice = {{std::string(is_volatile ? "Raise --memory" : "Free some space") +
                      " there, or remove this replica with `distrikv shard remove-copy " +
                      state_.shard().name + " " + node->name + "`"}}};
}

}  // namespace dkv
