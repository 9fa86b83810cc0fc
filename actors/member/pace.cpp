#include "actors/member/pace.hpp"

#include <algorithm>
#include <utility>

#include "actors/patience.hpp"
#include "actors/primary/primary_actor.hpp"
#include "actors/primary/store_time.hpp"

namespace dkv {

namespace {
constexpr Duration kPaceInterval = 20ms;
// A longer time between two turns says more about this node than about any copy.
constexpr Duration kLongestFairTurn = 100ms;
// An older sample is past every limit, and needs no more turns.
constexpr Duration kOldestSample = 5s;
// A smaller lag is not worth a copy.
constexpr Duration kLeastSlowLag = 100ms;
constexpr Duration kDelayedSample = 600ms;
constexpr Duration kDelayMemory = 3s;
// A replica that is out of sync and lags by more has been away.
constexpr Duration kCatchUpLag = 2s;
}  // namespace

void Pace::tick(bool is_fair, TimePoint now) {
  // A timer that fires late shows a starved machine.
  if (const TimePoint due = wake_at(); now > due)
    view_.verdicts->note_late_timer(std::min(now - due, kDelayedSample), now);
  const Duration turn = now - std::exchange(ticked_at_, now);
  if (primary_.has_failed()) return copies_.clear();  // that is no fact about the whole disk
  if (is_fair && turn <= kLongestFairTurn) awake_ += turn;
  if (followed_change_ != view_.shard->change) follow_members();
  const std::uint64_t logged = primary_.logged_bytes();
  view_.verdicts->note_load(logged - std::exchange(logged_bytes_, logged), now);
  for (Copy& copy : copies_)
    copy.synced = copy.node == view_.self.node ? primary_.durable() : primary_.durable_on(copy.node);
  for (Copy& copy : copies_) {
    copy.is_slow_again = false;
    if (!copy.sent_at && copy.awaited < primary_.published().seq) {
      copy.awaited = primary_.published().seq;
      copy.sent_at = awake_;
      copy.began_at = now;
    }
    if (copy.sent_at) copy.synced >= copy.awaited ? finish_sample(copy, now) : await_sample(copy, now);
  }
}

void Pace::follow_members() {
  followed_change_ = view_.shard->change;
  std::erase_if(copies_, [&](const Copy& copy) { return !is_member(*view_.shard, copy.node); });
  if (copies_.empty()) copies_.push_back({view_.self.node});
  for (const NodeId node : view_.shard->replicas) {
    if (find(node) == nullptr) copies_.push_back({node});
  }
}

void Pace::await_sample(Copy& copy, TimePoint now) {
  NodeVerdicts& verdicts = *view_.verdicts;
  if (!copy.passed_at) {
    if (!is_passed(copy)) return;
    copy.passed_at = awake_;
    const Duration usual = awake_ - *copy.sent_at;
    verdicts.note_usual(usual);
    // Under full load, everything in flight queues at the slowest copy, however small the difference is.
    copy.tolerance = kLeastSlowLag + 4 * usual + time_to_store(primary_.in_flight_bytes());
  }
  const Duration lag = awake_ - *copy.passed_at;
  // A failover costs more than a drop. A log that waits for space still moves().
  copy.is_stalled = copy.node == view_.self.node ? lag >= 2 * verdicts.stall_limit() && !primary_.moves(now)
                                                 : lag >= verdicts.stall_limit();
  if (copy.is_stalled && speaks_for_node(copy)) verdicts.note_stall(copy.node, now);
}

void Pace::finish_sample(Copy& copy, TimePoint now) {
  NodeVerdicts& verdicts = *view_.verdicts;
  const Duration lag = awake_ - copy.passed_at.value_or(awake_);
  const bool is_slow = lag > copy.tolerance;
  copy.is_slow_again = std::exchange(copy.was_slow, is_slow) && is_slow;
  if (awake_ - *copy.sent_at >= kDelayedSample) copy.delayed_until = now + kDelayMemory;
  if (copy.is_stalled && speaks_for_node(copy)) verdicts.end_stall(copy.node);
  copy.is_following = !is_slow || view_.is_in_sync(copy.node) || (copy.is_following && lag < kCatchUpLag);
  if (view_.rules.count_all_waits ? is_slow : copy.is_slow_again) report_lag(copy, lag, now);
  copy.is_stalled = false;
  copy.patience = patience_for(now - copy.began_at);
  copy.sent_at = copy.passed_at = std::nullopt;
}

/// A replica that is left out is charged for the waits that it would cause, so that it stays out.
void Pace::report_lag(const Copy& copy, Duration lag, TimePoint now) {
  using Wait = NodeVerdicts::Wait;
  const bool is_in_sync = view_.is_in_sync(copy.node);
  const bool is_disk = copy.node == view_.self.node || now < copy.busy_until;
  if (is_in_sync && !is_disk) view_.verdicts->note_doubt(copy.node, now);
  if (speaks_for_node(copy) || (!is_in_sync && copy.is_following && !view_.shard->in_sync.empty()))
    view_.verdicts->note_wait(copy.node, is_disk ? Wait::disk : Wait::copy, lag, now);
}

void Pace::on_busy(NodeId node, TimePoint now) {
  const auto copy = std::ranges::find(copies_, node, &Copy::node);
  if (copy != copies_.end()) copy->busy_until = now + view_.timing.lease;
}

void Pace::on_restart(NodeId node) {
  const auto copy = std::ranges::find(copies_, node, &Copy::node);
  if (copy != copies_.end()) copy->is_following = false;
}

bool Pace::is_passed(const Copy& copy) const {
  unsigned others = 0;
  unsigned ahead = 0;
  for (const Copy& other : copies_) {
    if (&other == &copy || (other.node != view_.self.node && !view_.is_in_sync(other.node))) continue;
    ++others;
    if (other.synced >= copy.awaited) ++ahead;
  }
  return ahead >= std::clamp(others, 1U, 2U);
}

/// A replica that is out of sync may be catching up. One that only the primary has passed may be behind a bad
/// link of the primary.
bool Pace::speaks_for_node(const Copy& copy) const {
  const std::size_t in_sync = view_.shard->in_sync.size();
  return copy.node == view_.self.node ? in_sync >= 1 : in_sync >= 2 && view_.is_in_sync(copy.node);
}

TimePoint Pace::wake_at() const {
  const bool is_sampling = std::ranges::any_of(copies_, [&](const Copy& copy) {
    return copy.sent_at ? awake_ - *copy.sent_at < kOldestSample : copy.awaited < primary_.published().seq;
  });
  return is_sampling ? ticked_at_ + kPaceInterval : kNever;
}

bool Pace::lags(NodeId node) const {
  const Copy* copy = find(node);
  return copy != nullptr && (copy->is_stalled || copy->is_slow_again);
}

bool Pace::is_delayed(NodeId node, TimePoint now) const {
  const Copy* copy = find(node);
  return copy != nullptr &&
         (now < copy->delayed_until || awake_ - copy->sent_at.value_or(awake_) >= kDelayedSample);
}

bool Pace::keeps_writes_waiting(NodeId node, TimePoint now) const {
  const Copy* copy = find(node);
  return copy != nullptr && (copy->was_slow || is_delayed(node, now));
}

bool Pace::is_syncing_slowly(NodeId node, TimePoint now) const {
  const Copy* copy = find(node);
  return copy != nullptr && copy->sent_at && now < copy->began_at + copy->patience;
}

const Pace::Copy* Pace::find(NodeId node) const {
  const auto found = std::ranges::find(copies_, node, &Copy::node);
  return found == copies_.end() ? nullptr : &*found;
}

}  // namespace dkv
