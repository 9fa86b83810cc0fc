#include "actors/primary/slot_taker.hpp"

#include <algorithm>
#include <chrono>

#include "actors/primary/slot_giver.hpp"
#include "messages/content_type.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {
// What is lost on its way is asked for again.
constexpr Duration kAskAgain = 500ms;
constexpr Duration kRefusedPause = 50ms;
// With more events to follow, what is held would be held for long.
constexpr std::uint64_t kCloseEvents = 1'000;
// For so long the slots may wait to be made this shard's, before the giver wants to go on; and so long after
// that it is not asked to hold them again.
constexpr Duration kMostWait = 400ms;
constexpr Duration kPause = 2s;
constexpr Duration kMostPause = 250ms;  // a slow network is no busy node
constexpr Duration kFollowInterval = 100ms;  // meanwhile
// Where an operator sets no rate: after each chunk so many times as long as it took are the clients' alone.
constexpr int kClientsShare = 9;
// A content type and its value may be copied with different clock offsets. The type must not expire first.
constexpr std::uint64_t kTypeOutlivesValueMs = 10'000;
}  // namespace

void SlotTaker::begin(ShardId from, std::uint64_t placement, std::uint64_t process, TimePoint now) {
  const std::uint64_t last_request = last_request_;
  *this = SlotTaker(self_, chunk_bytes_, rules_);
  last_request_ = last_request;
  from_ = from;
  placement_ = placement;
  process_ = process;
  due_at_ = now;
}

void SlotTaker::go_on_by(std::uint64_t placement) {
  placement_ = placement;
  held_ = 0;
  is_asking_ = false;
  due_at_ = {};
}

/// Records and what has happened take turns, so that the giver's log need not reach back far.
peer::SlotsWanted SlotTaker::next_question(bool is_paused, TimePoint now) const {
  const bool has_begun = followed_ != Position{};
  const bool may_copy = !is_paused && now >= records_at_;
  if (!is_copied_ && (!has_begun || (is_followed_ && may_copy))) return peer::SlotsWanted::records;
  if (is_paused) return peer::SlotsWanted::changes;
  const bool may_hold = is_copied_ && is_close_ && now >= may_hold_from_;
  return may_hold ? peer::SlotsWanted::rest : peer::SlotsWanted::changes;
}

void SlotTaker::ask(const Topology& topology, TimePoint now, Effects& out) {
  if (!is_taking() || now < due_at_) return;
  const bool is_paused = topology.move_rate == 0;
  if (is_paused && followed_ == Position{} && !is_asking_) {
    due_at_ = now + kFollowInterval;
    return;
  }
  if (held_ != 0) {  // it was not to be
    held_ = 0;
    may_hold_from_ = now + kPause;
  }
  if (!is_asking_) {
    ++last_request_;
    is_asking_ = true;
    asked_at_ = now;
    asked_ = next_question(is_paused, now);
  }
  due_at_ = now + kAskAgain;
  peer::SlotsRequest request;
  request.shard = from_;
  request.process = process_;
  request.request = last_request_;
  request.taker = self_.shard;
  request.placement = placement_;
  request.wanted = asked_;
  request.from = followed_;
  request.from_key = next_key_;
  request.max_bytes = is_probing_ ? 1 : chunk_bytes_;
  out.send({topology.find_shard(from_)->primary, Role::member, from_}, std::move(request));
}

SlotTaker::Answer SlotTaker::take(const peer::SlotsReply& reply, std::size_t records, std::uint64_t rate,
                                  TimePoint now, std::uint64_t time_ms) {
  const bool is_asked =
      is_taking() && is_asking_ && reply.process == process_ && reply.request == last_request_;
  if (!is_asked) return Answer::useless;
  is_asking_ = false;
  due_at_ = now;
  if (reply.outcome == peer::PullOutcome::refused) {
    due_at_ = now + kRefusedPause;
    return Answer::useless;
  }
  if (reply.outcome != peer::PullOutcome::ok) return Answer::lost;
  offset_.observe(time_ms - (rules_.same_expiry ? in_ms(now - asked_at_) : 0), reply.time_ms,
                  time_ms);  // M15
  is_probing_ = !offset_.is_known();
  if (is_probing_) return Answer::useless;
  if (asked_ == peer::SlotsWanted::records) {
    // M8. Events after the oldest record are followed, also those that later records have in them already.
    if (followed_ == Position{} || !rules_.from_the_oldest) followed_ = reply.at;
    next_key_ = reply.next_key;
    is_copied_ = next_key_.empty();
    is_followed_ = false;
    records_ += records;
    bytes_ += reply.events.size();
    all_records_ = reply.records;
    if (rate == kAnyMoveRate) {
      records_at_ = now + std::min<Duration>(kClientsShare * (now - asked_at_), kMostPause);
    } else if (rate != 0) {
      const double seconds = static_cast<double>(reply.events.size()) / (static_cast<double>(rate) * 1024);
      records_at_ =
          std::max(now, records_at_) +
          std::chrono::duration_cast<Duration>(std::chrono::duration<double>(std::min(seconds, 3600.0)));
    }
    return Answer::events;
  }
  followed_ = reply.at;
  is_followed_ = true;
  is_close_ = reply.last.seq.value <= reply.at.seq.value + kCloseEvents;
  if (is_copied_ && reply.held != 0 && (followed_ >= reply.last || !rules_.last_first)) {  // M4
    held_ = reply.held;
    due_at_ = now + kMostWait;
  } else if (rate == 0) {
    due_at_ = now + kFollowInterval;
  } else {
    due_at_ = std::clamp(is_copied_ ? may_hold_from_ : records_at_, now, now + kFollowInterval);
  }
  return Answer::events;
}

std::uint64_t SlotTaker::expiry_of(const Event& event) const {
  if (event.expires_ms == 0) return 0;
  const std::uint64_t extra_ms = is_type_key(event.key) ? kTypeOutlivesValueMs : 0;
  return std::min(offset_.translate(event.expires_ms) + extra_ms, kMaxTimeMs);
}

/// M4: committed by this shard's own rule.
std::optional<SlotTaker::Arrived> SlotTaker::arrived(Seq commit) const {
  if (!is_taking() || held_ == 0 || (commit < logged_ && rules_.last_first)) return std::nullopt;
  return Arrived{from_, held_, rules_.last_told ? followed_ : Position{}};
}

SlotTaker::Progress SlotTaker::progress() const {
  if (!is_taking()) return {};
  return {records_, bytes_, is_copied_ ? 0 : all_records_ - std::min(all_records_, records_)};
}

}  // namespace dkv
