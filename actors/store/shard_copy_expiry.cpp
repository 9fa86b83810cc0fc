// How a ShardCopy finds its expired records.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "actors/store/shard_copy.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// Entries of the expiry index that one step passes without looking them up: about 0.1 ms.
constexpr std::size_t kMaxPassedEntries = 4096;
constexpr std::uint16_t kBehindAllSlots = UINT16_MAX;
}  // namespace

std::uint64_t ShardCopy::wall_ms(TimePoint now) const { return in_ms(options_.clock->at(now)); }

std::uint64_t ShardCopy::ttl_ms(std::uint64_t expires_ms, TimePoint now) const {
  if (expires_ms == 0) return 0;
  const std::uint64_t wall = wall_ms(now);
  return expires_ms > wall ? expires_ms - wall : 1;
}

Result<bool> ShardCopy::take_expired(TimePoint now, std::size_t most, const Taker& take, DiskWait& wait) {
  std::size_t left = most;
  take_due(active_due_, active_kept_, *active_, now, left, take);
  if (frozen_) take_due(frozen_due_, frozen_kept_, *frozen_, now, left, take);
  const std::uint64_t wall = wall_ms(now);
  if (left == 0 || stored_due_ > wall) return left > 0;
  stored_due_ = UINT64_MAX;
  std::vector<std::string> over;
  std::vector<std::uint64_t> over_at_ms;
  const Expiry before = swept_;
  std::size_t passed = 0;
  const auto collect = [&](std::uint64_t at_ms, std::string_view key) {
    stored_due_ = at_ms;
    if (at_ms > wall || left == 0) return false;
    swept_.at_ms = at_ms;
    swept_.key = key;
    stored_due_ = UINT64_MAX;
    if (is_outcome_key(key)) {
      if (pass_outcome(passed)) return true;
      stored_due_ = at_ms;
      left = 0;
      return false;
    }
    --left;
    // What a memtable has is newer, and in its queue if it expires.
    if (find(HashedKey(key)) != nullptr) return true;
    over.emplace_back(key);
    over_at_ms.push_back(at_ms);
    return true;
  };
  Uncached missing;
  const auto scanned =
      store_->scan_cached_expiries(before, collect, disk_reads_.may_wait(&wait) ? &missing : nullptr);
  const auto repeat_later = [&](Result<bool> result) {
    swept_ = before;
    stored_due_ = 0;
    return result;
  };
  if (!scanned) return repeat_later(noted(scanned.error()));
  if (await(std::move(missing), wait) || !prepare(std::vector<HashedKey>(over.begin(), over.end()), {}, wait))
    return repeat_later(false);
  for (std::size_t i = 0; i < over.size(); ++i) {
    // Nothing is removed by an index, or by a record, that is damaged. The other records still expire.
    const auto head = look_up(over[i], Store::Check::record);
    if (!head && head.error().code != Errc::corrupt) return repeat_later(head.error());
    if (!head) continue;
    if (!head->version || head->expires_ms != over_at_ms[i])
      noted({Errc::corrupt, "store: the expiry index does not match the records"});
    if (head->version && is_over(head->expires_ms, now)) take(over[i]);
  }
  return left > 0;
}

/// swept_ stands on an outcome. Returns whether the scan goes on; otherwise the next one seeks to swept_.
bool ShardCopy::pass_outcome(std::size_t& passed) {
  note_stored_outcome(swept_.at_ms);
  // Content types may lie among the outcomes of the same time.
  if (has_types()) return ++passed < kMaxPassedEntries;
  swept_.key = reserved_key(kBehindAllSlots);
  return false;
}

void ShardCopy::note_stored_outcome(std::uint64_t expires_ms) {
  if (expires_ms <= first_outcome_.at_ms) first_outcome_ = {expires_ms, {}};
}

bool ShardCopy::stores_expired_outcome(TimePoint now, DiskWait& wait) {
  const Expiry from = first_outcome_;
  std::size_t passed = 0;
  bool found = false;
  const auto look = [&](std::uint64_t at_ms, std::string_view key) {
    if (at_ms > swept_.at_ms) return false;  // take_expired() will come to it
    found = is_outcome_key(key);
    first_outcome_ = {at_ms, std::string(found ? std::string_view() : key)};
    return !found && ++passed < kMaxPassedEntries;
  };
  Uncached missing;
  const auto scanned =
      store_->scan_cached_expiries(from, look, disk_reads_.may_wait(&wait) ? &missing : nullptr);
  if (!scanned) noted(scanned.error());
  if (!scanned || await(std::move(missing), wait)) return false;
  if (!found && passed < kMaxPassedEntries) first_outcome_ = {UINT64_MAX, {}};
  return found && is_over(first_outcome_.at_ms, now);
}

TimePoint ShardCopy::next_outcome_expiry() const {
  if (first_outcome_.at_ms > kMaxTimeMs) return kNever;
  return options_.clock->when(std::chrono::milliseconds(first_outcome_.at_ms));
}

void ShardCopy::take_due(Queue& queue, std::vector<Due>& kept, const Memtable& table, TimePoint now,
                         std::size_t& left, const Taker& take) {
  const std::uint64_t wall = wall_ms(now);
  for (; left > 0 && !queue.empty() && queue.top().at_ms <= wall; --left) {
    const Due due = queue.top();
    queue.pop();
    const HashedKey key(due.key);
    const Record* record = find(key);
    if (record->removed || record->expires_ms == 0) continue;
    if (record->expires_ms <= wall) {
      if (!take(due.key)) kept.push_back(due);
    } else if (table.find(key) == record) {  // else the other's queue has it
      queue.push({record->expires_ms, due.key});
    }
  }
}

void ShardCopy::review_expiries() {
  for (const Due& due : std::exchange(active_kept_, {})) active_due_.push(due);
  for (const Due& due : std::exchange(frozen_kept_, {})) frozen_due_.push(due);
  swept_ = {};
  stored_due_ = 0;
}

TimePoint ShardCopy::next_expiry() const {
  std::uint64_t next = stored_due_;
  for (const Queue* queue : {&active_due_, &frozen_due_}) {
    if (!queue->empty()) next = std::min(next, queue->top().at_ms);
  }
  if (next > kMaxTimeMs) return kNever;
  return options_.clock->when(std::chrono::milliseconds(next));
}

void ShardCopy::forget_expiries() {
  active_kept_.clear();
  frozen_kept_.clear();
  active_due_ = {};
  frozen_due_ = {};
  first_outcome_ = {UINT64_MAX, {}};
  swept_ = {};
  stored_due_ = 0;
}

}  // namespace dkv
