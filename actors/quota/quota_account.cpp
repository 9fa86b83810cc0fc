#include "actors/quota/quota_account.hpp"

#include <algorithm>
#include <utility>
#include <vector>
#include <xxhash.h>

#include "messages/quota_refusal.hpp"
#include "messages/size_text.hpp"

namespace dkv {

namespace {
// Each cause of overshoot may add this part of the limit.
constexpr std::uint64_t kSlackDivisor = 10;
// See Operation::uses_quota_reserve. It takes four of the largest values.
constexpr std::uint64_t kQuotaReserveBytes = std::uint64_t{64} << 20;
// Q3: how long growth waits for the first complete count after a restart. Requests wait for 4 s.
constexpr Duration kFirstCountPatience = 3s;
constexpr Duration kRefusingTime = 1min;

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
  }
  quota_ = quota;
  std::erase_if(shares_, [&](const auto& share) { return !context_.sources.contains(share.first); });
}

// ---- sums

const QuotaAccount::Share* QuotaAccount::share_of(ShardId shard) const {
  const auto found = shares_.find(shard);
  return found == shares_.end() ? nullptr : &found->second;
}

void QuotaAccount::set_reported(ShardId shard, const peer::QuotaSum& sum) {
  Share& share = shares_[shard];
  share.sum = sum;
  share.known_bytes = sum.is_counted ? sum.bytes : std::max(share.known_bytes, sum.bytes);
}

void QuotaAccount::set_local(ShardId shard, peer::QuotaSum sum) {
  const auto source = context_.sources.find(shard);
  if (source == context_.sources.end() || source->second.node != context_.self) return;  // it was deposed
  const peer::QuotaSum& before = shares_[shard].sum;
  sum.prefix_hash = prefix_hash_;
  sum.owed_bytes = sum.next_victim_ms == 0 ? 0 : std::min(before.owed_bytes, sum.evictable_bytes);
  if (sum.is_counted != before.is_counted || (sum != before && is_nearly_full()))
    context_.is_report_due = true;
  set_reported(shard, sum);
}

void QuotaAccount::note_write(std::uint64_t bytes_before, std::uint64_t bytes_after) {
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
  }
  return totals;
}

// ---- writes

std::uint64_t QuotaAccount::window() const {
  return quota_.max_bytes / kSlackDivisor / context_.topology->nodes.size();
}

QuotaAccount::Verdict QuotaAccount::judge(std::uint64_t growth, bool uses_reserve) const {
  const Totals known = totals();
  const std::uint64_t limit = quota_.max_bytes + (uses_reserve ? kQuotaReserveBytes : 0);
  if ((quota_.evicts ? known.fixed_bytes : known.bytes) + growth > limit) return Verdict::refuse;
  if (!uses_reserve && (known.is_counting ? waits_for_count(growth) : waits_for_eviction(known.bytes)))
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
  std::string text = std::string(kQuotaRefusal) + prefix_in_message(quota_.prefix) + "\" has no room for " +
                     format_size(growth) + " more: ";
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

void QuotaAccount::note_evicted(ShardId shard, std::uint64_t bytes) {
  ++evicted_keys_;
  Share& share = shares_[shard];
  share.sum.owed_bytes -= std::min(share.sum.owed_bytes, bytes);
  share.rounds_up = false;
}

void QuotaAccount::forgive(ShardId shard) {
  shares_[shard].sum.owed_bytes = 0;
  context_.is_report_due = true;
}

void QuotaAccount::begin_round(std::uint64_t round) {
  begun_round_ = round;
  grown_at_round_ = grown_;
  unreported_bytes_ = 0;
}

void QuotaAccount::end_round() {
  ended_round_ = begun_round_;
  grown_acknowledged_ = grown_at_round_;
}

bool QuotaAccount::review() {
  const Totals known = totals();
  if (known.is_counting) return false;
  settled_bytes_ = known.bytes;
  grown_at_settled_ = grown_;
  lowest_bytes_ = std::min(lowest_bytes_, known.bytes);
  if (!quota_.evicts || known.bytes <= quota_.max_bytes) return false;
  if (!slot_ && ended_round_ <= evicts_after_round_ && context_.rules.fresh_sum) return false;
  if (!share_out_excess(known.bytes - quota_.max_bytes)) return false;
  evicts_after_round_ = begun_round_;
  context_.is_report_due = true;
  return true;
}

/// Q6. Shares are rounded down to whole keys, except that of the shard whose victim expires first. Otherwise
/// one byte of excess would cost every shard a key.
bool QuotaAccount::share_out_excess(std::uint64_t bytes) {
  std::vector<Share*> local;
  const Share* nearest = nullptr;
  std::uint64_t evictable_bytes = 0;
  for (const auto& [shard, source] : context_.sources) {
    const auto found = shares_.find(shard);
    if (found == shares_.end() || !concerns(shard, source) || is_silent(source)) continue;
    Share& share = found->second;
    if (share.sum.next_victim_ms == 0) continue;
    bytes -= std::min(bytes, share.sum.owed_bytes);
    evictable_bytes += share.sum.evictable_bytes - share.sum.owed_bytes;
    if (nearest == nullptr || share.sum.next_victim_ms < nearest->sum.next_victim_ms) nearest = &share;
    if (source.node == context_.self) local.push_back(&share);
  }
  if (bytes == 0 || evictable_bytes == 0) return false;
  const double part = std::min(1.0, static_cast<double>(bytes) / static_cast<double>(evictable_bytes));
  bool owes_more = false;
  for (Share* share : local) {
    const std::uint64_t left = share->sum.evictable_bytes - share->sum.owed_bytes;
    auto more =
        context_.rules.own_share ? static_cast<std::uint64_t>(part * static_cast<double>(left)) : bytes;
    if (share->sum.owed_bytes == 0) share->rounds_up = share == nearest;
    if (share->rounds_up) more = std::max<std::uint64_t>(more, 1);
    share->sum.owed_bytes += std::min(more, left);
    owes_more = owes_more || more != 0;
  }
  return owes_more;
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
          .is_refusing = context_.now < refusing_until_};
}

}  // namespace dkv
