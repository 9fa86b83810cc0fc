// How a replica that is catching up stays out of its disk's reserve. See "Low disk space" in README.md.
#include <algorithm>

#include "actors/replica/replica_actor.hpp"
#include "topology/members.hpp"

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
  for (std::string_view rest = reply.frames; !rest.empty();) {
    const std::string_view bytes = rest.substr(0, peek_frame_size(rest, reply.shard));
    const auto frame = decode_frame(bytes);
    if (!frame) break;
    rest.remove_prefix(bytes.size());
    pulled.last = frame->last().seq;
    for (const Event& event : frame->events) pulled.has_puts |= event.type == EventType::put;
  }
  return pulled;
}
}  // namespace

bool ReplicaActor::is_in_sync() const {
  const ShardInfo& shard = *topology_->find_shard(self_.shard);
  return contains(shard.in_sync, self_.node) && knows_folder(shard, self_.node, options_.incarnation);
}

bool ReplicaActor::is_checkpointed() const { return head_ <= copy_.store_applied(); }

bool ReplicaActor::fits_free_pages(std::size_t bytes) const {
  return store_->reusable_bytes() >= kSparePagesBytes + 2 * bytes;
}

/// `bytes` is 0 for deletes. Without room, the log holds one batch at a time.
bool ReplicaActor::events_fit(std::size_t bytes) const {
  if (copy_.room_for_moves() > unapplied_bytes_ + bytes || is_in_sync()) return true;
  return is_checkpointed() && (bytes == 0 || fits_free_pages(bytes));
}

/// Asks the store each time: chunks arrive faster than the copy checks its room.
bool ReplicaActor::chunk_fits(std::size_t bytes) const {
  return store_->room() >= kSpareRoomBytes + 2 * bytes || fits_free_pages(bytes);
}

bool ReplicaActor::pauses_for(const peer::PullReply& reply, TimePoint now) {
  if (reply.frames.empty() || events_fit(reply.frames.size())) return false;
  const Pulled pulled = summary_of(reply);
  const bool is_last_step = pulled.last >= reply.commit && reply.frames.size() <= kMaxPullBytes &&
                            (!snapshot_.active() || snapshot_.has_all_chunks());
  const std::size_t bytes = pulled.has_puts ? reply.frames.size() : 0;
  if (is_last_step || events_fit(bytes)) return false;
  log_pause_ = Pause{bytes, now};
  backlog_.emplace(head_, now + kLastingPause);
  return true;
}

bool ReplicaActor::pauses_for(const peer::SnapshotReply& reply, TimePoint now) {
  const bool frees_store = snapshot_.waits_for_first() && head_ != Position{};
  if (!snapshot_.awaits(reply) || reply.records.empty() || frees_store || chunk_fits(reply.records.size()))
    return false;
  chunk_pause_ = Pause{reply.records.size(), now};
  return true;
}

void ReplicaActor::resume_log() {
  log_pause_.reset();
  backlog_.reset();
}

void ReplicaActor::tend_pauses(TimePoint now, Effects& out) {
  if (chunk_pause_ && (!snapshot_.active() || chunk_fits(chunk_pause_->bytes))) chunk_pause_.reset();
  if (!log_pause_ || !backlog_) return;
  if (state_ != State::following || aligned_epoch_ != highest_epoch_ || events_fit(log_pause_->bytes))
    return resume_log();
  if (now >= backlog_->due_at())
    out.send(primary_, backlog_->ask(self_.shard, options_.process, next_request_, now));
}

bool ReplicaActor::reads_ahead(const peer::PullReply& reply, TimePoint now, Effects& out) {
  if (!backlog_ || reply.process != options_.process || !backlog_->awaits(reply.request)) return false;
  if (state_ != State::following || reply.outcome != peer::PullOutcome::ok || reply.epoch != aligned_epoch_ ||
      reply.epoch != highest_epoch_) {
    resume_log();  // an ordinary pull finds out what has changed
    return true;
  }
  heard_ = now;
  backlog_->take(reply, copy_, now);
  // Those events were committed without this replica, so no commit depends on what it gives up.
  if (backlog_->shrinks_copy() && (is_checkpointed() || copy_.disk_is_full()))
    take_snapshot("the disk has no space for the missing events, but the shard has shrunk", now, out);
  return true;
}

std::string ReplicaActor::pause_problem(TimePoint now) const {
  const auto lasts = [&](const auto& pause) { return pause && now >= pause->since + kLastingPause; };
  if (!lasts(log_pause_) && !lasts(chunk_pause_)) return {};
  const NodeInfo* node = topology_->find_node(self_.node);
  if (node == nullptr) return {};
  const std::string cause = is_volatile() ? "the memory for volatile shards is full. Raise --memory"
                                          : "the disk is nearly full. Free some space";
  return "catching up is paused: " + cause +
         " there, or remove this replica with `distrikv shard remove-copy " +
         topology_->find_shard(self_.shard)->name + " " + node->name + "`";
}

}  // namespace dkv
