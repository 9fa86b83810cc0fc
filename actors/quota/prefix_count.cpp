#include "actors/quota/prefix_count.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
// Values in the format of older releases are read whole, to check their size.
constexpr std::uint64_t kMaxCheckedPerCountStep = std::uint64_t{4} << 20;
constexpr Duration kCheckpointPollInterval = 5ms;
constexpr Duration kCountPauseAfterError = 1s;
}  // namespace

PrefixCount::PrefixCount(const PrimaryState& state, const QuotaOptions& options,
                         std::shared_ptr<QuotaAccount> account)
    : state_(state),
      options_(options),
      account_(std::move(account)),
      prefix_(account_->quota().prefix),
      next_key_(prefix_) {
  if (account_->quota().evicts) victims_.emplace(state, options);
}

bool PrefixCount::covers(std::string_view key) const {
  return key.starts_with(prefix()) && !is_reserved(key) &&
         (state_.topology->owns(state_.self.shard, key) || !options_.rules.own_slots);
}

/// A count that has met damage goes by what it has, or it would stop the quota's writers on every shard.
peer::QuotaSum PrefixCount::sum(bool may_evict) const {
  peer::QuotaSum sum = sum_;
  sum.is_counted = sum_.is_counted || !errors_.problem().empty();
  if (may_evict && sum.is_counted && victims_ && !victims_->keys().empty())
    sum.next_victim_ms = std::max<std::uint64_t>(victims_->keys().begin()->at_ms, 1);
  return sum;
}

void PrefixCount::on_change(std::string_view key, QuotaCharge before, QuotaCharge after) {
  if (!sum_.is_counted && key >= next_key_ && options_.rules.behind_cursor) return;
  if (before.bytes != 0) subtract(key, before);
  if (after.bytes != 0) add(key, after);
}

void PrefixCount::add(std::string_view key, QuotaCharge charge) {
  ++sum_.keys;
  sum_.bytes += charge.bytes;
  if (!is_evictable(charge)) return;
  sum_.evictable_bytes += charge.bytes;
  if (victims_) victims_->add(charge.expires_ms, key);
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

TimePoint PrefixCount::wake_at() const {
  const bool has_work =
      !sum_.is_counted || is_in_doubt_ || (victims_ && victims_->is_low() && is_nearly_full_);
  return has_work && !disk_.is_pending() ? not_before_ : kNever;
}

void PrefixCount::step(TimePoint now, Effects& out) {
  if (std::exchange(is_in_doubt_, false)) {
    sum_ = {};
    next_key_ = prefix();
    if (victims_) victims_.emplace(state_, options_);
  }
  const auto wanted = [this](std::string_view key) { return covers(key); };
  const Result<bool> may_go_on = sum_.is_counted ? victims_->refill(wanted, disk_) : count_next();
  if (disk_.is_pending()) return;
  disk_ = {};
  errors_.note(state_, "cannot read the keys of a quota", may_go_on, out);
  not_before_ = !may_go_on ? now + kCountPauseAfterError : *may_go_on ? now : now + kCheckpointPollInterval;
}

Result<bool> PrefixCount::count_next() {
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
  if (disk_.is_pending()) return true;
  for (const auto& [key, charge] : found) add(key, charge);
  sum_.is_counted = !next_key;
  next_key_ = next_key.value_or("");
  return true;
}

}  // namespace dkv
