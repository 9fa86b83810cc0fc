#include "actors/quota/prefix_count.hpp"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
// Values in the format of older releases are read whole, to check their size.
constexpr std::uint64_t kMaxCheckedPerCountStep = std::uint64_t{4} << 20;
// Limits the work of marking, and so the keys that a shard evicts for each round of reports.
constexpr std::size_t kMaxMarkedVictims = 2048;
constexpr Duration kCountPauseAfterError = 1s;
}  // namespace

PrefixCount::PrefixCount(const PrimaryState& state, const QuotaOptions& options,
                         std::shared_ptr<QuotaAccount> account)
    : state_(state),
      options_(options),
      account_(std::move(account)),
      prefix_(account_->quota().prefix),
      next_key_(prefix_) {
  if (account_->quota().evicts) victims_.emplace(state, options, account_->queues_in_use());
}

bool PrefixCount::covers(std::string_view key) const {
  return key.starts_with(prefix()) && !is_reserved(key) &&
         (state_.topology->owns(state_.self.shard, key) || !options_.rules.own_slots);
}

/// A count that has met damage goes by what it has, or it would stop the quota's writers on every shard.
peer::QuotaSum PrefixCount::sum(bool may_evict) const {
  peer::QuotaSum sum = sum_;
  sum.is_counted = sum_.is_counted || !errors_.problem().empty();
  const bool can_evict = may_evict && sum_.is_counted && errors_.problem().empty() && !are_victims_locked_;
  if (can_evict && victims_ && victims_->first_ms() != UINT64_MAX)
    sum.next_victim_ms = std::max<std::uint64_t>(victims_->first_ms(), 1);
  return sum;
}

/// The marks lie after 0, 1, 2, 4, ... keys. So the other shards overestimate by about a factor of two at
/// most, and each round of reports removes half of the excess.
void PrefixCount::mark_victims(std::uint64_t bytes, const CopyRecords::Passer& is_locked) {
  sum_.marks.clear();
  are_victims_locked_ = false;
  if (bytes == 0 || !victims_) return;
  std::size_t keys = 0;
  std::uint64_t passed_bytes = 0;
  const auto mark = [&](std::uint64_t at_ms) {
    if (at_ms > (sum_.marks.empty() ? 0 : sum_.marks.back().at_ms))
      sum_.marks.push_back({at_ms, passed_bytes});
  };
  const bool is_at_horizon = victims_->for_each([&](const Expiry& expiry, const VictimQueue::Victim& victim) {
    if (is_locked(expiry.key)) return true;
    const bool is_last = passed_bytes >= bytes || keys == kMaxMarkedVictims;
    if (is_last || keys == 0 || std::has_single_bit(keys)) mark(expiry.at_ms);
    ++keys;
    passed_bytes += victim.bytes;
    return !is_last;
  });
  if (is_at_horizon) mark(victims_->horizon_ms());
  are_victims_locked_ = keys == 0 && !victims_->needs_search();
}

/// Eviction may lag by a fifth of the limit, so a quarter still counts as new.
bool PrefixCount::is_new(const VictimQueue::Victim& victim) const {
  return victim.added_at != 0 && 4 * (added_bytes_ - victim.added_at) + victim.bytes < sum_.evictable_bytes;
}

void PrefixCount::on_change(std::string_view key, QuotaCharge before, QuotaCharge after) {
  if (!sum_.is_counted && key >= next_key_ && options_.rules.behind_cursor) return;
  if (before.bytes != 0) subtract(key, before);
  if (after.bytes != 0) add(key, after, added_bytes_ += after.bytes);
}

void PrefixCount::add(std::string_view key, QuotaCharge charge, std::uint64_t added_at) {
  ++sum_.keys;
  sum_.bytes += charge.bytes;
  if (!is_evictable(charge)) return;
  sum_.evictable_bytes += charge.bytes;
  if (victims_) victims_->add(charge.expires_ms, key, {charge.bytes, state_.head.seq, added_at});
  for (peer::ExpiryMark& mark : sum_.marks) mark.bytes += charge.expires_ms < mark.at_ms ? charge.bytes : 0;
}

/// The limits matter only if a damaged record has misled the count.
void PrefixCount::subtract(std::string_view key, QuotaCharge charge) {
  sum_.keys -= std::min<std::uint64_t>(sum_.keys, 1);
  sum_.bytes -= std::min(sum_.bytes, charge.bytes);
  if (is_evictable(charge)) {
    sum_.evictable_bytes -= std::min(sum_.evictable_bytes, charge.bytes);
    if (victims_) victims_->remove(charge.expires_ms, key);
  }
  sum_.evictable_bytes = std::min(sum_.evictable_bytes, sum_.bytes);
}

bool PrefixCount::has_work() const {
  if (!sum_.is_counted || is_in_doubt_ || !errors_.problem().empty()) return true;
  return victims_ && victims_->needs_search();
}

TimePoint PrefixCount::wake_at() const { return has_work() && !disk_.is_pending() ? not_before_ : kNever; }

void PrefixCount::step(TimePoint now, Effects& out) {
  if (std::exchange(is_in_doubt_, false)) {
    sum_ = {};
    next_key_ = prefix();
    if (victims_) victims_.emplace(state_, options_, account_->queues_in_use());
  }
  const auto wanted = [this](std::string_view key) { return covers(key); };
  const Result<void> done = sum_.is_counted ? victims_->search(prefix_, wanted, disk_) : count_next();
  if (disk_.is_pending()) return;
  disk_ = {};
  errors_.note(state_, "cannot read the keys of a quota", done, out);
  not_before_ = done ? now : now + kCountPauseAfterError;
}

Result<void> PrefixCount::count_next() {
  CopyRecords& records = state_.copy.records();
  const std::uint64_t checked_before = records.checked_bytes();
  std::vector<std::pair<std::string, QuotaCharge>> found;
  std::optional<std::string> next_key;
  std::size_t passed = 0;
  const auto pass = [&](std::string_view key) {
    if (!key.starts_with(prefix())) return false;
    if (is_reserved(key)) {
      next_key = kReservedEnd;
    } else if (++passed == options_.keys_per_step ||
               records.checked_bytes() - checked_before > kMaxCheckedPerCountStep) {
      next_key = std::string(key) + '\0';
    }
    return !next_key;
  };
  const auto visit = [&](const RecordView& record) {
    found.emplace_back(record.key, QuotaCharge{record.key.size() + record.value.size(), record.expires_ms});
    return pass(record.key);
  };
  const auto wanted = [this](std::string_view key) { return covers(key); };
  if (auto scanned = records.scan(next_key_, CopyRecords::Direction::up, visit, pass, wanted, &disk_,
                                  CopyRecords::Values::sizes);
      !scanned)
    return scanned.error();
  if (disk_.is_pending()) return {};
  for (const auto& [key, charge] : found) add(key, charge, 0);
  sum_.is_counted = !next_key;
  next_key_ = next_key.value_or("");
  return {};
}

}  // namespace dkv
