#include "actors/transaction/lock_table.hpp"

#include <algorithm>
#include <iterator>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
void sort_unique_keys(std::vector<std::string>& keys) {
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
}
}  // namespace

Footprint Footprint::of(std::span<const Operation> operations) {
  Footprint keys;
  for (const Operation& operation : operations) {
    (operation.is_prefix ? keys.prefixes
     : writes(operation) ? keys.exclusive
                         : keys.shared)
        .emplace_back(operation.key);
  }
  return keys;
}

// ---- the table

void LockTable::Index::find(std::string_view key, bool is_exclusive, std::vector<KeyLock*>& found) const {
  for (auto at = keys.lower_bound(key); at != keys.end() && at->first == key; ++at) {
    if (is_exclusive || at->second.is_exclusive) found.push_back(at->second.lock);
  }
  if (!is_exclusive || is_reserved(key)) return;
  const auto covers = [&](const std::string& prefix) { return key.starts_with(prefix); };
  for (const auto& [id, lock] : with_prefixes) {
    if (std::ranges::any_of(lock->keys_.prefixes, covers)) found.push_back(lock);
  }
}

void LockTable::Index::find_under(std::string_view prefix, std::vector<KeyLock*>& found) const {
  for (auto at = keys.lower_bound(prefix); at != keys.end() && at->first.starts_with(prefix); ++at) {
    if (at->second.is_exclusive) found.push_back(at->second.lock);
  }
}

std::vector<KeyLock*> LockTable::Index::find(const Footprint& footprint) const {
  std::vector<KeyLock*> found;
  for (const std::string& key : footprint.shared) find(key, false, found);
  for (const std::string& key : footprint.exclusive) find(key, true, found);
  for (const std::string& prefix : footprint.prefixes) find_under(prefix, found);
  return found;
}

bool LockTable::blocks(const Operation& operation) const {
  // A lock protects only that a lease exists.
  if (operation.code == OpCode::lease_grant || operation.code == OpCode::lease_renew) return false;
  std::vector<KeyLock*> found;
  operation.is_prefix ? held_.find_under(operation.key, found)
                      : held_.find(operation.key, writes(operation), found);
  return !found.empty();
}

const KeyLock* LockTable::stuck_lock(const Footprint& keys) const {
  const std::vector<KeyLock*> found = held_.find(keys);
  const auto stuck = std::ranges::find(found, true, &KeyLock::is_stuck_);
  return stuck != found.end() ? *stuck : nullptr;
}

std::optional<std::string> LockTable::written_key(std::string_view low, std::string_view high, bool last,
                                                  const KeyFilter& counts) const {
  if (!high.empty() && low >= high) return std::nullopt;
  const auto first_in = [&](auto at, auto end) -> std::optional<std::string> {
    for (; at != end; ++at) {
      if (at->second.is_exclusive && counts(at->first)) return std::string(at->first);
    }
    return std::nullopt;
  };
  const auto lower = held_.keys.lower_bound(low);
  const auto upper = high.empty() ? held_.keys.end() : held_.keys.lower_bound(high);
  return last ? first_in(std::reverse_iterator(upper), std::reverse_iterator(lower)) : first_in(lower, upper);
}

bool LockTable::defer_expiry(std::string_view key) {
  std::vector<KeyLock*> found;
  held_.find(key, false, found);
  const auto intent = std::ranges::find(found, KeyLock::State::intent, &KeyLock::state_);
  if (intent != found.end()) (*intent)->defers_expiry_ = true;
  return intent != found.end();
}

void LockTable::on_removed(std::string_view key) {
  if (!rules_.expiry_drops_locks) return;
  std::vector<KeyLock*> found;
  held_.find(key, true, found);
  for (KeyLock* lock : found) lock->drop();
}

// ---- one lock

KeyLock::KeyLock(LockTable& table, LockOwner owner, LockTicket ticket, Footprint keys, State state)
    : table_(table),
      owner_(owner),
      ticket_(ticket),
      keys_(std::move(keys)),
      state_(state),
      id_(++table.last_id_) {
  link();
}

void KeyLock::link() {
  for (auto* keys : {&keys_.shared, &keys_.exclusive, &keys_.prefixes}) sort_unique_keys(*keys);
  std::erase_if(keys_.shared,
                [&](const auto& key) { return std::ranges::binary_search(keys_.exclusive, key); });
  LockTable::Index& to = index();
  for (const std::string& key : keys_.shared) entries_.push_back(to.keys.insert({key, {this, false}}));
  for (const std::string& key : keys_.exclusive) entries_.push_back(to.keys.insert({key, {this, true}}));
  if (!keys_.prefixes.empty()) to.with_prefixes.emplace(id_, this);
  ++to.size;
}

void KeyLock::unlink() {
  wait_for(nullptr);
  LockTable::Index& from = index();
  for (const auto& entry : entries_) from.keys.erase(entry);
  entries_.clear();
  from.with_prefixes.erase(id_);
  --from.size;
}

void KeyLock::leave() {
  if (is_lost()) return;
  unlink();
  state_ = State::lost;
  auto& blocked = table_.blocked_;
  for (auto at = blocked.lower_bound({id_, 0}); at != blocked.end() && at->first.first == id_;) {
    at->second->blocker_ = 0;
    table_.notify(at->second->owner_);
    at = blocked.erase(at);
  }
}

void KeyLock::drop() {
  if (state_ != State::memory) return;
  leave();
  table_.notify(owner_);
}

void KeyLock::wait_for(const KeyLock* blocker) {
  if (blocker_ != 0) table_.blocked_.erase({blocker_, id_});
  blocker_ = blocker != nullptr ? blocker->id_ : 0;
  if (blocker_ != 0) table_.blocked_.emplace(std::pair(blocker_, id_), this);
}

/// It waits for the youngest of the older locks, so a release wakes the next in line and not the whole queue.
/// It wounds only once none of them is left, since a younger transaction may finish meanwhile.
bool KeyLock::may_run() {
  const TransactionRules& rules = table_.rules_;
  const KeyLock* blocker = nullptr;
  const auto consider = [&](const KeyLock* other) {
    if (blocker == nullptr || other->ticket_ > blocker->ticket_) blocker = other;
  };
  const std::vector<KeyLock*> holders = table_.held_.find(keys_);
  for (const KeyLock* holder : holders) {
    if (holder->ticket_ <= ticket_ || !rules.wounds) consider(holder);
  }
  // A plain request takes no lock, so it can pass the queue without delaying anybody.
  if (owner_.role != LockOwner::Role::request && rules.queues) {
    for (const KeyLock* waiter : table_.waiting_.find(keys_)) {
      if (waiter->ticket_ < ticket_) consider(waiter);
    }
  }
  if (blocker == nullptr) {
    for (KeyLock* holder : holders) {
      if (holder->state_ != State::intent) continue;
      consider(holder);
      if (!std::exchange(holder->is_wounded_, true)) table_.notify(holder->owner_);
    }
  }
  wait_for(blocker);
  if (blocker != nullptr) return false;
  for (KeyLock* holder : holders) holder->drop();
  return true;
}

void KeyLock::hold(Footprint keys) {
  unlink();
  keys_ = std::move(keys);
  state_ = State::memory;
  link();
}

void KeyLock::mark_stuck() {
  if (!table_.rules_.avoids_stuck || std::exchange(is_stuck_, true)) return;
  for (const KeyLock* waiter : table_.waiting_.find(keys_)) table_.notify(waiter->owner_);
}

}  // namespace dkv
