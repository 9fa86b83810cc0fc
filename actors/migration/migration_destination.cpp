#include "actors/migration/migration_destination.hpp"

#include <algorithm>
#include <chrono>

#include "messages/limits.hpp"
#include "messages/reserved/kinds.hpp"

namespace dkv {

namespace {
constexpr Duration kRepeatAfter = 500ms;
constexpr Duration kPauseAfterRefusal = 50ms;
// With more changes left than this, a hold would last too long.
constexpr std::uint64_t kCloseEvents = 1'000;
// How long the change of owner may take before the source resumes, and the pause before the next hold.
constexpr Duration kOwnerChangePatience = 400ms;
constexpr Duration kPauseAfterHold = 2s;
// How often changes are fetched while chunks or holds are paused.
constexpr Duration kFollowInterval = 100ms;
// Without a rate limit, the pause after a chunk is this multiple of the time that it took. The pause is
// capped, because a slow network does not mean a busy node.
constexpr int kPauseFactor = 9;
constexpr Duration kMaxChunkPause = 250ms;
// Even a slow link carries a smaller chunk quickly enough to compare clocks by.
constexpr std::size_t kMinKeptChunkBytes = std::size_t{64} << 10;
}  // namespace

void MigrationDestination::begin(ShardId source, std::uint64_t placement, std::uint64_t process,
                                 TimePoint now) {
  const std::uint64_t last_request = last_request_;
  *this = MigrationDestination(self_, chunk_bytes_, rules_);
  last_request_ = last_request;
  source_ = source;
  placement_ = placement;
  process_ = process;
  due_at_ = now;
}

void MigrationDestination::continue_under(std::uint64_t placement) {
  placement_ = placement;
  held_change_ = 0;
  is_waiting_ = false;
  due_at_ = {};
}

/// Chunks and changes alternate, so that the source need not retain much of its log.
peer::SlotsWanted MigrationDestination::next_request(bool is_paused, TimePoint now) const {
  const bool has_begun = followed_ != Position{};
  const bool may_copy = !is_paused && now >= next_chunk_at_;
  if (!has_all_chunks_ && (!has_begun || (has_followed_ && may_copy))) return peer::SlotsWanted::records;
  if (is_paused) return peer::SlotsWanted::changes;
  const bool may_hold = has_all_chunks_ && is_close_ && now >= may_hold_from_;
  return may_hold ? peer::SlotsWanted::rest : peer::SlotsWanted::changes;
}

void MigrationDestination::tick(const Topology& topology, TimePoint now, Effects& out) {
  if (!is_active() || now < due_at_) return;
  const bool is_paused = topology.move_rate == 0;
  if (is_paused && followed_ == Position{} && !is_waiting_) {
    due_at_ = now + kFollowInterval;
    return;
  }
  if (held_change_ != 0) {  // the owner did not change in time
    held_change_ = 0;
    may_hold_from_ = now + kPauseAfterHold;
  }
  if (!is_waiting_) {
    ++last_request_;
    is_waiting_ = true;
    requested_at_ = now;
    wanted_ = next_request(is_paused, now);
  }
  due_at_ = now + kRepeatAfter;
  peer::SlotsRequest request;
  request.shard = source_;
  request.process = process_;
  request.request = last_request_;
  request.taker = self_.shard;
  request.placement = placement_;
  request.wanted = wanted_;
  request.from = followed_;
  request.from_key = kept_chunk_ ? std::string(kMaxKeyBytes, '\xff') : next_key_;
  request.max_bytes = is_probing_ ? 1 : chunk_bytes_;
  out.send({topology.find_shard(source_)->primary, Role::member, source_}, std::move(request));
}

MigrationDestination::Action MigrationDestination::on_reply(const peer::SlotsReply& reply,
                                                            std::size_t records, std::uint64_t rate,
                                                            TimePoint now, std::uint64_t time_ms) {
  const bool is_awaited =
      is_active() && is_waiting_ && reply.process == process_ && reply.request == last_request_;
  if (!is_awaited) return Action::ignore;
  is_waiting_ = false;
  due_at_ = now;
  if (reply.outcome == peer::PullOutcome::refused) {
    due_at_ = now + kPauseAfterRefusal;
    return Action::ignore;
  }
  if (reply.outcome != peer::PullOutcome::ok) return Action::restart;
  const std::uint64_t round_trip_ms = rules_.same_expiry ? in_ms(now - requested_at_) : 0;  // M15
  offset_.observe(time_ms - round_trip_ms, reply.time_ms, time_ms);
  is_probing_ = !offset_.is_known();
  if (is_probing_) {
    if (!kept_chunk_ && reply.events.size() >= kMinKeptChunkBytes) kept_chunk_ = reply;
    return Action::ignore;
  }
  if (kept_chunk_) return Action::use_kept;
  if (wanted_ == peer::SlotsWanted::records) {
    on_chunk(reply, records, rate, now);
  } else {
    on_changes(reply, rate, now);
  }
  return Action::log_events;
}

/// It answers a new request, so that a duplicate of the empty probe cannot pass for the last chunk.
peer::SlotsReply MigrationDestination::take_kept_chunk(const peer::SlotsReply& probe) {
  peer::SlotsReply chunk = std::move(*kept_chunk_);
  kept_chunk_.reset();
  chunk.request = ++last_request_;
  chunk.time_ms = probe.time_ms;
  is_waiting_ = true;
  return chunk;
}

void MigrationDestination::on_chunk(const peer::SlotsReply& reply, std::size_t records, std::uint64_t rate,
                                    TimePoint now) {
  // M8: all changes since the first chunk are fetched, even those that later chunks already contain.
  if (followed_ == Position{} || !rules_.from_the_oldest) followed_ = reply.at;
  next_key_ = reply.next_key;
  has_all_chunks_ = next_key_.empty();
  has_followed_ = false;
  records_ += records;
  bytes_ += reply.events.size();
  estimated_records_ = reply.records;
  if (rate == kAnyMoveRate) {
    next_chunk_at_ = now + std::min<Duration>(kPauseFactor * (now - requested_at_), kMaxChunkPause);
  } else if (rate != 0) {
    const double seconds = static_cast<double>(reply.events.size()) / (static_cast<double>(rate) * 1024);
    next_chunk_at_ =
        std::max(now, next_chunk_at_) +
        std::chrono::duration_cast<Duration>(std::chrono::duration<double>(std::min(seconds, 3600.0)));
  }
}

void MigrationDestination::on_changes(const peer::SlotsReply& reply, std::uint64_t rate, TimePoint now) {
  followed_ = reply.at;
  has_followed_ = true;
  is_close_ = reply.last.seq.value <= reply.at.seq.value + kCloseEvents;
  if (has_all_chunks_ && reply.held != 0 && (followed_ >= reply.last || !rules_.last_first)) {  // M4
    held_change_ = reply.held;
    source_epochs_ = reply.epochs;
    due_at_ = now + kOwnerChangePatience;
  } else if (rate == 0) {
    due_at_ = now + kFollowInterval;
  } else {
    due_at_ = std::clamp(has_all_chunks_ ? may_hold_from_ : next_chunk_at_, now, now + kFollowInterval);
  }
}

std::uint64_t MigrationDestination::expiry_of(const Event& event) const {
  if (event.expires_ms == 0) return 0;
  const std::uint64_t extra_ms = traits_of_key(event.key).migration_grace_ms;
  return std::min(offset_.translate(event.expires_ms) + extra_ms, kMaxTimeMs);
}

std::optional<MigrationDestination::Arrived> MigrationDestination::arrived(Seq commit) const {
  if (!is_active() || held_change_ == 0 || (commit < logged_ && rules_.last_first)) return std::nullopt;
  return Arrived{source_, held_change_, rules_.last_told ? followed_ : Position{}, source_epochs_};
}

MigrationDestination::Progress MigrationDestination::progress() const {
  if (!is_active()) return {};
  const std::uint64_t left = estimated_records_ - std::min(estimated_records_, records_);
  return {records_, bytes_, has_all_chunks_ ? 0 : left};
}

}  // namespace dkv
