// How a ShardCopy finds its expired records.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "actors/store/shard_copy.hpp"
#include "messages/limits.hpp"

namespace dkv {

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
  const Expiry before = swept_;
  const auto collect = [&](std::uint64_t at_ms, std::string_view key) {
    stored_due_ = at_ms;
    if (at_ms > wall || left == 0) return false;
    --left;
    swept_.at_ms = at_ms;
    swept_.key = key;
    stored_due_ = UINT64_MAX;
    // What a memtable has is newer, and in its queue if it expires.
    if (find(HashedKey(key)) == nullptr) over.emplace_back(key);
    return true;
  };
  Uncached missing;
  const auto scanned =
      store_->scan_cached_expiries(before, collect, disk_reads_.may_wait(&wait) ? &missing : nullptr);
  if (!scanned || await(std::move(missing), wait) ||
      !prepare(std::vector<HashedKey>(over.begin(), over.end()), {}, wait)) {
    swept_ = before;
    stored_due_ = 0;
    return scanned ? Result<bool>(false) : scanned.error();
  }
  for (const std::string& key : over) {
    // Nothing is removed by an index, or by a record, that is damaged.
    const auto head = look_up(key, Store::Check::record);
    if (head && is_over(head->expires_ms, now)) take(key);
  }
  return left > 0;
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
  swept_ = {};
  stored_due_ = 0;
}

}  // namespace dkv
