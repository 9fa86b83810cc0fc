#include "actors/primary/key_waits.hpp"

#include <algorithm>
#include <functional>

#include "actors/execution/idempotent_write.hpp"

namespace dkv {

namespace {
// How long a put that was told to repeat keeps its position, and with it perhaps the key free.
constexpr Duration kPositionLifetime = 500ms;
// Beyond this, a repeat finds its position only by the time that it has waited.
constexpr std::size_t kMaxKeptPositions = 10'000;
// How often a put whose wait is over looks whether the key has been taken.
constexpr Duration kOverdueRecheck = 20ms;
// Requests are told to repeat at multiples of this part of their parking time, so that their replies and
// repeats share turns and system calls.
constexpr int kRepeatsPerParking = 32;

std::uint64_t subject_of_gets(std::string_view key) { return std::hash<std::string_view>()(key); }

TimePoint repeat_time(TimePoint arrival, const rpc::Wait& wait) {
  const Duration parking = std::chrono::milliseconds(wait.park_ms);
  const TimePoint latest = arrival + parking;
  return latest - latest.time_since_epoch() % (parking / kRepeatsPerParking);
}

/// Only the shard of the lease can tell. Elsewhere the put learns it when its turn comes.
bool has_ended_lease(const PrimaryState& state, const Operation& put) {
  if (!put.attaches() || !state.lease_rules.put_checks_lease) return false;
  return state.topology->slots[put.lease().slot.value] == state.self.shard &&
         !state.copy.reserved().leases().error() && !state.is_live(put.lease());
}
}  // namespace

KeyWaits::~KeyWaits() { kept_.clear(); }

void KeyWaits::enqueue(ShardCall& call, TimePoint now) {
  const Operation& operation = call->request.operations.front();
  if (call.waits_since != kNever || !writes(operation) || !state_.owns(operation.key)) return;
  call.waits_since = now;
  if (!call->request.wait->withdraws) call.position = join(call);
}

KeyWaits::Decision KeyWaits::decide(ShardCall& call, bool is_locked, TimePoint now) {
  const rpc::Wait& wait = *call->request.wait;
  const Operation& operation = call->request.operations.front();
  if (!state_.owns(operation.key)) return {};
  const bool is_new = call.waits_since == kNever;
  if (is_new) call.waits_since = now;
  const TimePoint ends_at = call.waits_since + std::chrono::milliseconds(wait.remaining_ms());
  const bool is_over = now >= ends_at;
  const auto found = state_.copy.records().look_up(operation.key, Store::Check::header);
  if (!found) return {.repeats = wait.withdraws};  // the executor reports the damage
  const bool exists = found->version && !state_.copy.clock().is_over(found->expires_ms, now);

  if (writes(operation)) {
    if (may_put(call, exists, is_over, is_locked, now)) return {};
    if (call.position->has_left) return {.repeats = true};
  } else {
    const bool has_changed = (exists ? *found->version : Position{}) != wait.known;
    if (is_over || (has_changed && (rules_.one_step || !is_new))) return {};
  }
  call.lock.reset();  // it may have waited for a transaction
  const TimePoint repeat_at = repeat_time(call.waits_since, wait);
  if (now >= repeat_at) {
    if (call.position) keep(call.position, now);
    return {.repeats = true};
  }
  return {WaitFor{WaitReason::change, call.position ? call.position->number : subject_of_gets(operation.key),
                  std::min(repeat_at, is_over ? now + kOverdueRecheck : ends_at)}};
}

/// After false, the call has a position. After true, it has one only if it expects to create the key.
bool KeyWaits::may_put(ShardCall& call, bool key_exists, bool is_over, bool is_locked, TimePoint now) {
  if (!call.position) call.position = join(call);
  QueuePosition& position = *call.position;
  if (call->request.wait->withdraws) {
    leave(position);
    admission_.wake(WaitReason::change, position.number);
  }
  const bool has_outcome = IdempotentWrite(state_, position.id, call->request.operations, now).has_outcome();
  const bool times_out =
      is_over && !position.has_left && ((key_exists && !is_locked) || !rules_.timeout_queues);
  if (has_outcome || times_out || has_ended_lease(state_, call->request.operations.front())) {
    call.position.reset();
    return true;
  }
  if (key_exists || first_of(position.key) != &position) return false;
  if (!rules_.idempotent) call->request.client_id = 0;
  return true;
}

// ---- the queues of puts

KeyWaits::PositionPtr KeyWaits::join(const ShardCall& call) {
  const Operation& put = call->request.operations.front();
  const OnceId id = id_of(call->request);
  if (const auto known = by_id_.find({put.key, id.client_id, id.number}); known != by_id_.end()) {
    PositionPtr position = known->second->shared_from_this();
    kept_.erase({position->kept_until, position->number});
    return position;
  }
  const std::chrono::milliseconds waited(rules_.counts_waited ? call->request.wait->waited_ms : 0);
  auto position =
      std::make_shared<QueuePosition>(*this, put.key, id, call.waits_since - waited, ++last_number_);
  if (put.attaches()) position->lease = put.lease();
  by_age_.emplace(std::tuple(std::string_view(position->key), position->since, position->number),
                  position.get());
  by_id_.emplace(std::tuple(std::string_view(position->key), id.client_id, id.number), position.get());
  return position;
}

void KeyWaits::keep(const PositionPtr& position, TimePoint now) {
  if (!rules_.keeps_position || kept_.size() >= kMaxKeptPositions) return;
  kept_.erase({position->kept_until, position->number});
  position->kept_until = now + kPositionLifetime;
  kept_.emplace(std::pair(position->kept_until, position->number), position);
}

void KeyWaits::leave(QueuePosition& position) {
  if (std::exchange(position.has_left, true)) return;
  if (first_of(position.key) == &position) advanced_.push_back(position.key);
  by_age_.erase({position.key, position.since, position.number});
  by_id_.erase({position.key, position.id.client_id, position.id.number});
}

QueuePosition* KeyWaits::first_of(std::string_view key) const {
  const auto first = by_age_.lower_bound({key, TimePoint::min(), 0});
  return first != by_age_.end() && first->second->key == key ? first->second : nullptr;
}

std::vector<std::pair<std::string_view, LeaseId>> KeyWaits::waiting_puts() const {
  std::vector<std::pair<std::string_view, LeaseId>> puts;
  puts.reserve(by_age_.size());
  for (const auto& [age, position] : by_age_) puts.emplace_back(position->key, position->lease);
  return puts;
}

// ---- waking

void KeyWaits::wake_for(const Event& event) {
  const bool removes = event.type == EventType::remove;
  if (removes && event.expires_ms != 0 && !rules_.expiry_wakes) return;
  admission_.wake(WaitReason::change, subject_of_gets(event.key));
  if (removes) wake_first(event.key);
}

void KeyWaits::wake_first(std::string_view key) {
  if (const QueuePosition* first = first_of(key)) admission_.wake(WaitReason::change, first->number);
}

void KeyWaits::tick(TimePoint now) {
  while (!kept_.empty() && kept_.begin()->first.first <= now) kept_.erase(kept_.begin());
  for (const std::string& key : advanced_) wake_first(key);
  advanced_.clear();
}

TimePoint KeyWaits::wake_at() const {
  if (!advanced_.empty()) return {};
  return kept_.empty() ? kNever : kept_.begin()->first.first;
}

}  // namespace dkv
