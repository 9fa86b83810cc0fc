#include "actors/quota/quota_account.hpp"

#include <algorithm>
#include <bit>
#include <utility>
#include <xxhash.h>

#include "messages/compat.hpp"
#include "messages/text/size_text.hpp"

namespace dkv {

namespace {
// Each cause of overshoot may add this part of the limit.
constexpr std::uint64_t kSlackDivisor = 10;
// See Operation::uses_quota_reserve. It takes four of the largest values.
constexpr std::uint64_t kQuotaReserveBytes = std::uint64_t{64} << 20;
// The smallest job has 57 bytes, and 378 with its hold and its tries. A prefix may also be 20 % over its
// limit.
constexpr std::uint64_t kMostJobGrowth = 8;
// Q3: how long growth waits for the first complete count after a restart. Requests wait for 4 s.
constexpr Duration kFirstCountPatience = 3s;
constexpr Duration kRefusingTime = 1min;
// The status reports new victims for this long, if so many of the last 16 were new.
constexpr Duration kNewVictimsTime = 10min;
constexpr int kManyNewVictims = 10;

/// An upper bound for the shard's victims that expire before `at_ms`.
std::uint64_t bytes_expiring_before(const peer::QuotaSum& sum, std::uint64_t at_ms) {
  if (sum.next_victim_ms == 0 || at_ms <= sum.next_victim_ms) return 0;
  const auto mark = std::ranges::lower_bound(sum.marks, at_ms, {}, &peer::ExpiryMark::at_ms);
  return mark == sum.marks.end() ? sum.evictable_bytes : mark->bytes;
}

/// A prefix may be any bytes, and a message must be text.
std::string prefix_in_message(std::string prefix) {
  std::ranges::replace_if(
      prefix, [](char letter) { return letter < ' ' || letter > '~'; }, '?');
  return prefix;
}
}  // namespace

QuotaAccount::QuotaAccount(Quota quota, bool is_new, QuotaContext& context)
    : quota_(std::move(quota)),
      prefix_hash_(XXH3_64bits(quota_.prefix.data(), quota_.prefix.size())),
      slot_(slot_of_prefix(quota_.prefix)),
      is_new_(is_new),
      context_(context) {}

void QuotaAccount::on_topology(const Quota& quota) {
  if (quota != quota_) {
    refusing_until_ = {};
    lowest_bytes_ = UINT64_MAX;
    has_fitted_ = false;
    new_victims_ = 0;
  }
  quota_ = quota;
  inner_.clear();
  activate();
  std::erase_if(shares_, [&](const auto& share) { return !context_.sources.contains(share.first); });
}

void QuotaAccount::activate() {
  context_.active[prefix_hash_] = has_changed_ = true;
  is_settled_ = false;
}

// ---- sums

bool QuotaAccount::is_local(ShardId shard) const {
  const auto source = context_.sources.find(shard);
  return source != context_.sources.end() && source->second.node == context_.self;
}

std::optional<peer::QuotaSum> QuotaAccount::report_of(ShardId shard) const {
  const Share* share = share_of(shard);
  if (share == nullptr) return std::nullopt;
  return share->sum;
}

const QuotaAccount::Share* QuotaAccount::share_of(ShardId shard) const {
  const auto found = shares_.find(shard);
  return found == shares_.end() ? nullptr : &found->second;
}

void QuotaAccount::set_reported(ShardId shard, const peer::QuotaSum& sum) {
  Share& share = shares_[shard];
  if (share.sum != sum) activate();
  share.sum = sum;
  share.known_bytes = sum.is_counted ? sum.bytes : std::max(share.known_bytes, sum.bytes);
}

void QuotaAccount::set_local(ShardId shard, peer::QuotaSum sum) {
  if (!is_local(shard)) return;  // it was deposed
  const peer::QuotaSum& before = shares_[shard].sum;
  sum.prefix_hash = prefix_hash_;
  if (sum == before) return;
  if (sum.is_counted != before.is_counted || is_nearly_full()) context_.is_report_due = true;
  set_reported(shard, sum);
}

void QuotaAccount::note_write(std::uint64_t bytes_before, std::uint64_t bytes_after) {
  activate();
  if (bytes_after > bytes_before) grown_ += bytes_after - bytes_before;
  unreported_bytes_ += std::max(bytes_before, bytes_after) - std::min(bytes_before, bytes_after);
  if (unreported_bytes_ > window() / 2) context_.is_report_due = true;
}

bool QuotaAccount::concerns(ShardId shard, const SumSource& source) const {
  return slot_ ? context_.topology->slots[slot_->value] == shard : source.owned_slots != 0;
}

bool QuotaAccount::has_same_slots(const SumSource& source) const {
  return source.counted_slots == source.owned_slots || !context_.rules.same_slots;
}

QuotaAccount::Totals QuotaAccount::totals() const {
  Totals totals;
  for (const auto& [shard, source] : context_.sources) {
    if (!concerns(shard, source)) continue;
    const Share* share = has_same_slots(source) ? share_of(shard) : nullptr;
    const bool is_counted = share != nullptr && share->sum.is_counted;
    totals.is_counted = totals.is_counted && is_counted;
    totals.is_counting = totals.is_counting || (!is_counted && !is_silent(source));
    totals.is_fresh = totals.is_fresh && source.node != NodeId{} && !is_silent(source);
    if (share == nullptr) continue;
    const peer::QuotaSum& sum = share->sum;
    totals.bytes += is_silent(source) ? share->known_bytes : sum.bytes;
    totals.fixed_bytes += is_silent(source) ? share->known_bytes : sum.bytes - sum.evictable_bytes;
    totals.keys += sum.keys;
    totals.evictable_bytes += sum.evictable_bytes;
    if (is_counted) totals.counts += (source.epoch.value + 1) * source.counted_slots;
    if (is_silent(source)) {
      totals.absent_bytes += share->known_bytes - (sum.bytes - sum.evictable_bytes);
    } else if (sum.next_victim_ms == 0) {
      totals.absent_bytes += sum.evictable_bytes;
    }
  }
  return totals;
}

// ---- writes

std::uint64_t QuotaAccount::window() const {
  return quota_.max_bytes / kSlackDivisor / context_.topology->nodes.size();
}

/// A quota may be set far below what its prefix holds, and a queue needs the reserve to drain.
std::uint64_t QuotaAccount::limit_with(Reserve reserve, const Totals& known) const {
  if (reserve == Reserve::none) return quota_.max_bytes;
  const std::uint64_t admitted = std::max(quota_.max_bytes, lowest_bytes(known));
  const std::uint64_t factor = reserve == Reserve::for_jobs ? kMostJobGrowth : 1;
  return std::min(admitted, (UINT64_MAX - kQuotaReserveBytes) / factor) * factor + kQuotaReserveBytes;
}

QuotaAccount::Verdict QuotaAccount::judge(std::uint64_t growth, Reserve reserve) const {
  const Totals known = totals();
  if ((quota_.evicts ? known.fixed_bytes : known.bytes) + growth > limit_with(reserve, known))
    return Verdict::refuse;
  if (reserve == Reserve::none &&
      (known.is_counting ? waits_for_count(growth) : waits_for_eviction(known.bytes)))
    return Verdict::wait;
  const bool has_window = !slot_ && context_.has_peers && context_.rules.window;
  return has_window && grown_ - grown_acknowledged_ > window() ? Verdict::wait : Verdict::pass;
}

/// Q3. Without the total from before, each failover or restart would let a full quota grow further.
bool QuotaAccount::waits_for_count(std::uint64_t growth) const {
  if (!context_.rules.count_first) return false;
  const std::uint64_t grown = grown_ - grown_at_settled_;
  if (grown > window()) return true;
  if (!settled_bytes_) return !is_new_ && context_.now - kFirstCountPatience < context_.serves_since;
  if (quota_.evicts) return waits_for_eviction(*settled_bytes_ + grown);
  return *settled_bytes_ + grown + growth > quota_.max_bytes;
}

/// A cache that is far above a new limit takes writes as long as it shrinks.
bool QuotaAccount::waits_for_eviction(std::uint64_t bytes) const {
  return bytes > quota_.max_bytes + quota_.max_bytes / kSlackDivisor && bytes - window() > lowest_bytes_ &&
         context_.rules.eviction_paces;
}

Error QuotaAccount::refuse(std::uint64_t growth) {
  ++refused_writes_;
  refusing_until_ = context_.now + kRefusingTime;
  const Totals known = totals();
  std::string text = std::string(compat::kQuotaRefusal) + prefix_in_message(quota_.prefix) +
                     "\" has no room for " + format_size(growth) + " more: ";
  if (growth > quota_.max_bytes)
    return {Errc::disk_full, text + "its size is " + format_size(quota_.max_bytes)};
  text += format_size(quota_.evicts ? known.fixed_bytes : known.bytes) + " of its " +
          format_size(quota_.max_bytes);
  if (!quota_.evicts) return {Errc::disk_full, text + " are used; delete keys or raise the quota"};
  text += " cannot be evicted, because those keys have a lease or no TTL";
  return {Errc::disk_full, known.is_fresh ? text : text + ", or their shard is unreachable"};
}

// ---- eviction

bool QuotaAccount::is_nearly_full() const {
  return totals().bytes >= quota_.max_bytes - quota_.max_bytes / kSlackDivisor;
}

bool QuotaAccount::needs_victims(bool has_victims) const {
  return has_victims ? totals().bytes >= quota_.max_bytes / 2 : is_nearly_full();
}

/// A new count may find more than the last one, as when a failover has undone evictions.
std::uint64_t QuotaAccount::lowest_bytes(const Totals& known) const {
  return has_fitted_ || known.counts == lowest_counts_ ? std::min(lowest_bytes_, known.bytes) : known.bytes;
}

/// Q9. The excess of a shrinking cache may lie on a shard that cannot evict, so it waits for that shard. Only
/// new writes displace the keys of the others.
std::uint64_t QuotaAccount::whole_excess(const Totals& known) const {
  if (!quota_.evicts) return 0;
  const std::uint64_t absent_bytes = context_.rules.absent_share ? known.absent_bytes : 0;
  const std::uint64_t goal =
      std::clamp(lowest_bytes(known), quota_.max_bytes, quota_.max_bytes + absent_bytes);
  return known.bytes - std::min(known.bytes, std::max(goal, known.fixed_bytes));
}

/// Q8: what the quotas within this one will evict. Nothing while one of them is counting.
std::optional<std::uint64_t> QuotaAccount::inner_excess() const {
  std::uint64_t bytes = 0;
  for (const auto& inner : inner_) {
    if (inner->is_settled_) continue;
    const Totals known = inner->totals();
    const auto nested = inner->inner_excess();
    if (!nested || (inner->quota_.evicts && known.is_counting)) return std::nullopt;
    bytes += std::max(*nested, inner->whole_excess(known));
  }
  return bytes;
}

std::uint64_t QuotaAccount::excess() const {
  const Totals known = totals();
  const std::uint64_t whole = known.is_counting ? 0 : whole_excess(known);
  if (whole == 0) return 0;
  const std::uint64_t inner = context_.rules.inner_first ? inner_excess().value_or(whole) : 0;
  // Inner quotas evict whole keys, and so a little more than their excess. The last part waits for them.
  const std::uint64_t deferred = inner == 0 ? 0 : quota_.max_bytes / kSlackDivisor / 2;
  return whole - std::min(whole, inner + deferred);
}

std::uint64_t QuotaAccount::bytes_ahead(ShardId shard, std::uint64_t at_ms) const {
  if (!context_.rules.others_first) return 0;
  std::uint64_t bytes = 0;
  for (const auto& [other, source] : context_.sources) {
    const Share* share = share_of(other);
    if (other == shard || share == nullptr || !concerns(other, source) || is_silent(source)) continue;
    const bool wins_ties = other < shard && context_.rules.ordered_ties;
    bytes += bytes_expiring_before(share->sum, wins_ties ? at_ms + 1 : at_ms);
  }
  return bytes;
}

void QuotaAccount::note_evicted(bool is_new) {
  ++evicted_keys_;
  new_victims_ = static_cast<std::uint16_t>(new_victims_ << 1 | (is_new ? 1 : 0));
  evicted_at_ = context_.now;
}

// ---- rounds

void QuotaAccount::begin_round() {
  grown_at_round_ = grown_;
  unreported_bytes_ = 0;
}

bool QuotaAccount::review() {
  const Totals known = totals();
  const bool fits = known.is_counted && known.bytes <= quota_.max_bytes;
  is_settled_ = fits && inner_.empty();
  if (known.is_counting) return false;
  settled_bytes_ = known.bytes;
  grown_at_settled_ = grown_;
  lowest_bytes_ = lowest_bytes(known);
  lowest_counts_ = known.counts;
  has_fitted_ = has_fitted_ || fits;
  return std::exchange(has_changed_, false) && whole_excess(known) != 0;
}

QuotaStatus QuotaAccount::status() const {
  const Totals known = totals();
  return {.prefix = quota_.prefix,
          .max_bytes = quota_.max_bytes,
          .evicts = quota_.evicts,
          .bytes = known.is_counting ? std::max(known.bytes, settled_bytes_.value_or(0)) : known.bytes,
          .keys = known.keys,
          .evictable_bytes = known.evictable_bytes,
          .is_counted = known.is_counted,
          .is_fresh = known.is_fresh,
          .refused_writes = refused_writes_,
          .evicted_keys = evicted_keys_,
          .is_refusing = context_.now < refusing_until_,
          .evicts_new_keys =
              std::popcount(new_victims_) >= kManyNewVictims && context_.now < evicted_at_ + kNewVictimsTime};
}

}  // namespace dkv
