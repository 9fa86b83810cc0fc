#include "actors/verify/open_ranges.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "actors/verify/range_hash.hpp"
#include "messages/reserved/kinds.hpp"

namespace dkv::verify {

namespace {
// A node of the map, and the allocation of its key.
constexpr std::size_t kRangeKeyBytes = 112;
// Each one slows the replica's writes.
constexpr std::size_t kMaxOpenRanges = 4;
// Writes to a range while the primary is asked: half a second of a shard's peak rate.
constexpr std::size_t kMaxTrackedChanges = std::size_t{1} << 18;
// Longer than the primary needs to answer. An interrupted run occupies its place for this long.
constexpr Duration kOpenRangeLifetime = 5s;
}  // namespace

Result<Answer> OpenRanges::open(ShardCopy& copy, Query query, TimePoint now, DiskWait* wait) {
  ranges_.erase(query.run);
  if (ranges_.size() >= kMaxOpenRanges)
    return Error{Errc::overloaded, "too many verify commands are running; retry later"};
  query.lists_keys = true;
  auto answer = hash_range(copy, query, wait);
  if (!answer || (wait != nullptr && wait->is_pending())) return answer;
  Range& range = ranges_[query.run];
  range.from = std::move(query.from);
  range.to = answer->end;
  for (KeyHash& record : std::exchange(answer->keys, {})) {
    range.key_bytes += kRangeKeyBytes + record.key.size();
    range.hashes.emplace_hint(range.hashes.end(), std::move(record.key), record.hash);
  }
  range.memory = Reservation(copy.share().replica_work);
  if (!range.charge()) {
    ranges_.erase(query.run);
    return Error{Errc::overloaded, "the replica has no memory for the comparison; retry later"};
  }
  range.damaged = answer->damaged;
  range.base = answer->at.seq;
  range.epoch_ends = {answer->at};
  range.asked_at = now;
  return answer;
}

Result<Answer> OpenRanges::finish(const Query& query, TimePoint now) {
  const auto found = ranges_.find(query.run);
  if (found == ranges_.end())
    return Error{Errc::unavailable, "the replica has restarted, or the range changed too fast to compare"};
  Range& range = found->second;
  const bool is_covered = query.to == range.to || (!query.to.empty() && is_below(query.to, range.to));
  if (query.from != range.from || !is_covered || range.wanted.value_or(query.at.seq) != query.at.seq)
    return Error{Errc::unavailable, "the replica has opened another range"};
  const Position applied = range.epoch_ends.back();
  const bool is_behind = applied.seq < query.at.seq;
  if (query.at.seq < range.base || (!is_behind && !range.has_applied(query.at)))
    return Error{Errc::unavailable,
                 "the replica's log does not match the primary's at " + to_string(query.at)};
  range.to = query.to;
  range.wanted = query.at.seq;
  range.asked_at = now;
  range.advance();
  if (is_behind) return Answer{.at = applied};

  Answer answer{.at = query.at, .end = query.to, .damaged = std::move(range.damaged)};
  for (const auto& [key, hash] : range.hashes) {
    if (!hash || !is_below(key, query.to)) continue;
    if (!is_reserved(key)) ++answer.user_keys;
    answer.hash += *hash;
    if (query.lists_keys) answer.keys.push_back({key, *hash});
  }
  ranges_.erase(found);
  return answer;
}

void OpenRanges::observe(const FrameView& frame) {
  for (auto at = ranges_.begin(); at != ranges_.end();)
    at = at->second.track(frame) ? std::next(at) : ranges_.erase(at);
}

void OpenRanges::expire(TimePoint now) {
  std::erase_if(ranges_, [&](const auto& run) { return now - run.second.asked_at > kOpenRangeLifetime; });
}

/// Returns false if the range cannot be tracked any more.
bool OpenRanges::Range::track(const FrameView& frame) {
  if (frame.prev != epoch_ends.back()) return false;
  if (frame.epoch != frame.prev.epoch) epoch_ends.emplace_back();
  epoch_ends.back() = frame.last();
  Position position{frame.epoch, frame.prev.seq};
  for (const Event& event : frame.events) {
    ++position.seq.value;
    if (wanted && position.seq > *wanted) break;
    if (event.type == EventType::epoch_start || event.key < from || !is_below(event.key, to)) continue;
    if (!traits_of_key(event.key).is_verified) continue;
    Hash hash;
    if (event.type == EventType::put)
      hash = hash_record(
          {event.key, event.is_of_move() ? event.version : position, event.value, event.expires_ms});
    auto record = hashes.find(event.key);
    if (record == hashes.end()) {
      record = hashes.emplace(event.key, Hash{}).first;
      key_bytes += kRangeKeyBytes + event.key.size();
    }
    changes.push_back({position.seq, &record->second, hash});
    if (hashes.size() > kMaxTrackedKeys || changes.size() > kMaxTrackedChanges) return false;
  }
  if (wanted) advance();
  return charge();
}

/// Returns false if the range has outgrown the budget.
bool OpenRanges::Range::charge() {
  const std::size_t bytes = key_bytes + changes.capacity() * sizeof(Change);
  return bytes <= memory.budget()->limit() && memory.try_grow_to(bytes);
}

/// Applies the changes up to the wanted position, and discards the later ones.
void OpenRanges::Range::advance() {
  for (const Change& change : changes) {
    if (change.seq <= wanted) *change.target = change.hash;
  }
  changes.clear();
}

/// One primary writes all events of an epoch, so a later event of the same epoch implies this one.
bool OpenRanges::Range::has_applied(Position position) const {
  return std::ranges::any_of(epoch_ends, [&](const Position& last) {
    return last.epoch == position.epoch && last.seq >= position.seq;
  });
}

}  // namespace dkv::verify
