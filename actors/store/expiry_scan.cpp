#include "actors/store/expiry_scan.hpp"

#include <string>
#include <vector>

#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// Entries of the store's index that one step passes without looking them up: about 0.1 ms.
constexpr std::size_t kMaxPassedEntries = 4096;
constexpr std::uint16_t kBehindAllSlots = UINT16_MAX;
}  // namespace

Result<bool> ExpiryScan::take_expired(std::size_t most, const Taker& take) {
  left_ = most;
  const Memtables& tables = copy_.memtables();
  take_due(index_.active_, tables.active(), take);
  if (tables.frozen()) take_due(index_.frozen_, *tables.frozen(), take);
  if (left_ == 0 || index_.stored_next_ms_ > now_ms_) return left_ > 0;
  return take_stored(take);
}

void ExpiryScan::take_due(ExpiryIndex::Queue& queue, const Memtable& table, const Taker& take) {
  for (; left_ > 0 && queue.next_ms() <= now_ms_; --left_) {
    const ExpiryIndex::Due due = queue.due.top();
    queue.due.pop();
    const HashedKey key(due.key);
    const Record* record = copy_.memtables().find_unwritten(key);
    if (record->removed || record->expires_ms == 0) continue;
    if (record->expires_ms <= now_ms_) {
      if (!take(due.key)) queue.declined.push_back(due);
    } else if (table.find(key) == record) {  // else the other memtable's queue has it
      queue.due.push({record->expires_ms, due.key});
    }
  }
}

Result<bool> ExpiryScan::take_stored(const Taker& take) {
  const Expiry before = index_.cursor_;
  std::vector<Expiry> expired;
  std::size_t passed = 0;
  const auto collect = [&](std::uint64_t at_ms, std::string_view key) {
    index_.stored_next_ms_ = at_ms;
    if (at_ms > now_ms_ || left_ == 0) return false;
    index_.cursor_.at_ms = at_ms;
    index_.cursor_.key = key;
    if (!is_outcome_key(key)) {
      --left_;
      // What a memtable has is newer, and in its queue if it expires.
      if (copy_.memtables().find_unwritten(HashedKey(key)) == nullptr) expired.push_back(index_.cursor_);
    } else if (!pass_outcome(passed)) {
      left_ = 0;
      return false;
    }
    index_.stored_next_ms_ = UINT64_MAX;
    return true;
  };
  const auto repeat_later = [&](Result<bool> result) {
    index_.cursor_ = before;
    index_.stored_next_ms_ = 0;
    return result;
  };
  index_.stored_next_ms_ = UINT64_MAX;
  if (const auto scanned = copy_.records().scan_expiries(before, collect, wait_); !scanned)
    return repeat_later(scanned.error());
  std::vector<HashedKey> keys;
  keys.reserve(expired.size());
  for (const Expiry& entry : expired) keys.emplace_back(entry.key);
  if (wait_.is_pending() || !copy_.prefetcher().prepare({}, keys, wait_, Store::Check::record))
    return repeat_later(false);
  for (const Expiry& entry : expired) {
    // Nothing is removed by an index, or by a record, that is damaged. The other records still expire.
    const auto head = copy_.records().look_up(entry.key, Store::Check::record);
    if (!head && head.error().code != Errc::corrupt) return repeat_later(head.error());
    if (!head) continue;
    if (!head->version || head->expires_ms != entry.at_ms)
      copy_.health().note_damage("store: the expiry index does not match the records");
    if (head->version && head->expires_ms != 0 && head->expires_ms <= now_ms_) take(entry.key);
  }
  return left_ > 0;
}

/// The cursor is on an outcome. Returns whether the scan goes on; otherwise the next one seeks to the cursor.
bool ExpiryScan::pass_outcome(std::size_t& passed) {
  index_.note_stored_outcome(index_.cursor_.at_ms);
  // Content types may lie among the outcomes of the same time, and leases follow those of slot 0.
  if (!copy_.reserved().typed_slots().empty() || index_.cursor_.key < kLeasePrefix)
    return ++passed < kMaxPassedEntries;
  index_.cursor_.key = reserved_key(kBehindAllSlots);
  return false;
}

bool ExpiryScan::stores_expired_outcome() {
  Expiry& first = index_.first_outcome_;
  std::size_t passed = 0;
  bool found = false;
  const auto look = [&](std::uint64_t at_ms, std::string_view key) {
    if (at_ms > index_.cursor_.at_ms) return false;  // take_expired() will come to it
    found = is_outcome_key(key);
    first = {at_ms, std::string(found ? std::string_view() : key)};
    return !found && ++passed < kMaxPassedEntries;
  };
  if (!copy_.records().scan_expiries(Expiry(first), look, wait_) || wait_.is_pending()) return false;
  if (!found && passed < kMaxPassedEntries) first = {UINT64_MAX, {}};
  return found && first.at_ms <= now_ms_;
}

}  // namespace dkv
