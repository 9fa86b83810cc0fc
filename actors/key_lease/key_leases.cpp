#include "actors/key_lease/key_leases.hpp"

#include <algorithm>

namespace dkv {

namespace {
// Questions are due at multiples of this, so that they share messages. Also the pause after a key that could
// not be deleted.
constexpr Duration kLeaseTimerStep = 100ms;
constexpr Duration kLeaseQuestionRepeat = 500ms;
// How long keys can outlast a long lease if the report of its end is lost.
constexpr Duration kMaxLeaseQuestionPause = 10s;
// Without KeyLeaseRules::only_missing_deletes.
constexpr Duration kLeaseSilenceLimit = 3s;
// These keep a turn short: keys of one lease, and keys and questions of all leases.
constexpr std::size_t kMaxLeaseKeysPerStep = 128;
constexpr std::size_t kMaxLeaseWorkPerTurn = 512;
// Messages that wait for a commit. Further ones are dropped, and the questions are repeated.
constexpr std::size_t kMaxUnsentLeaseNews = 256;

TimePoint next_lease_step(TimePoint after) {
  return after + kLeaseTimerStep - after.time_since_epoch() % kLeaseTimerStep;
}
}  // namespace

// ---- turns

void KeyLeases::on_reserved_event(const Event& event) {
  if (const auto marker = marker_in(event)) return follow(marker->lease);
  const auto lease = event.type == EventType::remove ? lease_in(event.key) : std::nullopt;
  if (!lease) return;
  if (event.expires_ms == kExpired) state_.copy.measures().leases_expired.add();
  learn(ended_.emplace_back(peer::KeyLeaseState{*lease}));
}

void KeyLeases::tick(TimePoint now, Effects& out) {
  now_ = now;
  if (followed_epoch_ != state_.epoch) follow_all();
  if (now < wake_at()) return;
  for (const ShardInfo& shard : state_.topology->shards) {
    if (shard.id != state_.self.shard) send(shard.id, false, ended_);
  }
  ended_.clear();
  std::map<ShardId, States> questions;
  for (std::size_t work = 0; work < kMaxLeaseWorkPerTurn && wake_at() <= now; ++work) {
    const auto at = followed_.find(due_.begin()->second);
    if (at->second.has_ended) {
      work += delete_keys(at, out);
    } else {
      ask(at, questions);
    }
  }
  for (const auto& [shard, states] : questions) send(shard, true, states);
}

TimePoint KeyLeases::wake_at() const {
  if (!ended_.empty()) return {};
  return due_.empty() || disk_.is_pending() ? kNever : due_.begin()->first;
}

// ---- following leases

/// L4. A shard gains slots only with a new epoch (M5).
void KeyLeases::follow_all() {
  if (state_.copy.reserved().leases().error()) return;
  const bool is_first = std::exchange(followed_epoch_, state_.epoch) == Epoch{};
  if (!(is_first ? state_.lease_rules.failover_follows : state_.lease_rules.migration_follows)) return;
  for (const LeaseId& lease : state_.copy.reserved().leases().marked_leases()) follow(lease);
}

void KeyLeases::follow(const LeaseId& lease) {
  if (const auto [at, is_new] = followed_.try_emplace(lease); is_new) schedule(at, next_lease_step(now_));
}

void KeyLeases::schedule(At at, TimePoint due) {
  due_.erase({at->second.due, at->first});
  due_.emplace(at->second.due = due, at->first);
}

void KeyLeases::forget(At at) {
  due_.erase({at->second.due, at->first});
  followed_.erase(at);
}

void KeyLeases::ask(At at, std::map<ShardId, States>& questions) {
  auto& [lease, followed] = *at;
  if (keys_of(lease, 1).empty()) return forget(at);
  if (!state_.lease_rules.deletion_rereads) followed.stale_keys = keys_of(lease, kMaxLeaseKeysPerStep);
  if (!state_.lease_rules.only_missing_deletes && now_ - kLeaseSilenceLimit > followed.ends_at)
    return learn({lease});
  schedule(at, next_lease_step(now_ + kLeaseQuestionRepeat));
  if (!owns(lease.slot)) return questions[state_.topology->slots[lease.slot.value]].push_back({lease});
  // The deletes follow the lease's own in the log, so they need not wait for its commit.
  States own;
  add_state(lease, own);
  if (!own.empty()) learn(own.front());
}

void KeyLeases::learn(const peer::KeyLeaseState& news) {
  const auto at = followed_.find(news.lease);
  if (at == followed_.end() || at->second.has_ended) return;
  const Duration left = std::chrono::milliseconds(std::min(news.left_ms, kMaxLeaseMs));
  at->second.has_ended = news.left_ms == 0;
  at->second.ends_at = now_ + left;
  const Duration pause = std::clamp(left, kLeaseQuestionRepeat, kMaxLeaseQuestionPause);
  schedule(at, at->second.has_ended ? TimePoint{} : next_lease_step(now_ + pause));
}

// ---- deleting keys

/// Those in owned slots.
std::vector<std::string> KeyLeases::keys_of(const LeaseId& lease, std::size_t most) const {
  std::vector<std::string> keys;
  state_.copy.reserved().leases().visit_markers(lease, [&](const LeaseIndex::Attachment& marker) {
    if (owns(slot_of(marker.key))) keys.push_back(marker.key);
    return keys.size() < most;
  });
  return keys;
}

/// One step. Returns the number of keys that it has looked at.
std::size_t KeyLeases::delete_keys(At at, Effects& out) {
  std::vector<std::string> keys = std::exchange(at->second.stale_keys, {});
  if (keys.empty()) keys = keys_of(at->first, kMaxLeaseKeysPerStep);
  if (keys.empty()) {
    forget(at);
    return 0;
  }
  if (!prepare(keys)) return 0;
  WorkingSet& records = executor_.begin(now_);
  bool has_deleted = false;
  for (const std::string& key : keys) {
    if (!records.backpressure() && delete_key(key, records)) has_deleted = true;
    records.flush(out);
  }
  if (!has_deleted) schedule(at, next_lease_step(now_));
  return keys.size();
}

/// Whether delete_key() can run without the disk.
bool KeyLeases::prepare(std::span<const std::string> keys) {
  std::vector<std::string> types;
  for (const std::string& key : keys) {
    if (state_.copy.reserved().typed_slots().covers(key)) types.push_back(type_key(slot_of(key).value, key));
  }
  std::vector<HashedKey> heads(keys.begin(), keys.end());
  for (const std::string& type : types) heads.emplace_back(type);
  if (!state_.copy.prefetcher().prepare({}, heads, disk_)) return false;
  disk_ = {};
  return true;
}

/// False if the key must wait. Like an expiry, it waits for an intent, and drops memory locks.
bool KeyLeases::delete_key(std::string_view key, WorkingSet& records) {
  if (!serves(slot_of(key)) || locks_.defer_expiry(key)) return false;
  const auto found = state_.copy.records().look_up(key, Store::Check::header);
  if (!found) return false;
  const KeyLeaseRules& rules = state_.lease_rules;
  if (found->version &&
      (records.lease_of(key, *found->version) || !rules.writes_detach || !rules.deletion_rereads)) {
    records.remove(key, true);
  } else {
    records.remove_marker(key);  // it is void
  }
  return true;
}

// ---- messages

void KeyLeases::on_news(const peer::KeyLeaseNews& news, TimePoint now) {
  now_ = now;
  States answers;
  for (const peer::KeyLeaseState& one : news.leases) news.asks ? add_state(one.lease, answers) : learn(one);
  send(news.from, false, answers);
}

/// Adds nothing if this primary cannot tell.
void KeyLeases::add_state(const LeaseId& lease, States& states) const {
  const LeaseIndex& index = state_.copy.reserved().leases();
  if (index.error() || !serves(lease.slot)) return;
  const LeaseIndex::Lease* found = index.find(lease);
  states.push_back({lease, found == nullptr ? 0 : state_.copy.clock().ttl_ms(found->expires_ms, now_)});
}

/// L1: a report waits for the head's commit and the primary's lease, and for enough copies (R25).
void KeyLeases::send(ShardId shard, bool asks, std::span<const peer::KeyLeaseState> states) {
  const KeyLeaseRules& rules = state_.lease_rules;
  while (!states.empty() && outbox_.count(Topic::key_lease) < kMaxUnsentLeaseNews) {
    const auto some = states.first(std::min(states.size(), peer::kMaxKeyLeaseStates));
    states = states.subspan(some.size());
    peer::KeyLeaseNews news{shard, state_.self.shard, asks, {some.begin(), some.end()}};
    outbox_.post({.topic = Topic::key_lease,
                  .depends_on = !asks && rules.missing_waits ? state_.head.seq : Seq{},
                  .needs_lease = rules.missing_needs_lease,
                  .bytes = some.size_bytes(),
                  .send = [this, news = std::move(news)](TimePoint, Effects& out) mutable {
                    const ShardInfo* to = state_.topology->find_shard(news.shard);
                    if (to != nullptr && (news.asks || !state_.lacks_copies()))
                      out.send({to->primary, Role::member, to->id}, std::move(news));
                  }});
  }
}

}  // namespace dkv
