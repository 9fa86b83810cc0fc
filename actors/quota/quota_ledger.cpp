#include "actors/quota/quota_ledger.hpp"

#include <algorithm>
#include <array>
#include <xxhash.h>

namespace dkv {

namespace {
// How long a shard that has never reported is taken to be counting. After a power failure it starts late.
constexpr Duration kFirstReportPatience = 10s;
// A local primary that has not been heard for so long has stopped, and its sums are no longer sent.
constexpr Duration kLocalSilence = 500ms;
}  // namespace

std::shared_ptr<QuotaLedger> make_quota_ledger() { return std::make_shared<QuotaLedger>(); }

std::map<ShardId, std::uint64_t> hash_slots(const Topology& topology) {
  std::map<ShardId, std::uint64_t> hashes;
  for (std::uint64_t first = 0, end = 0; first < kSlotCount; first = end) {
    while (end < kSlotCount && topology.slots[end] == topology.slots[first]) ++end;
    const std::array<std::uint8_t, 4> range{
        static_cast<std::uint8_t>(first), static_cast<std::uint8_t>(first >> 8),
        static_cast<std::uint8_t>(end), static_cast<std::uint8_t>(end >> 8)};
    std::uint64_t& hash = hashes[topology.slots[first]];
    hash = XXH3_64bits_withSeed(range.data(), range.size(), hash) | 1;
  }
  return hashes;
}

std::unique_lock<std::mutex> QuotaLedger::lock(TimePoint now) {
  std::unique_lock held(mutex_);
  context_.now = std::max(context_.now, now);  // each thread has the time of its own turn
  return held;
}

void QuotaLedger::learn(const TopologyPtr& topology) {
  if (context_.topology && topology->version <= context_.topology->version) return;
  const bool is_first = !context_.topology;
  context_.topology = topology;
  if (topology->quotas.empty()) {
    accounts_.clear();
    by_hash_.clear();
    context_.active.clear();
    context_.sources.clear();
    return;
  }
  learn_shards();
  const Accounts before = std::exchange(accounts_, {});
  auto kept = before.begin();
  for (const Quota& quota : topology->quotas) {
    while (kept != before.end() && (*kept)->quota().prefix < quota.prefix) ++kept;
    const bool is_kept = kept != before.end() && (*kept)->quota().prefix == quota.prefix;
    accounts_.push_back(is_kept ? *kept : std::make_shared<QuotaAccount>(quota, !is_first, context_));
    accounts_.back()->on_topology(quota);
  }
  index_accounts();
  context_.is_report_due = true;
}

void QuotaLedger::index_accounts() {
  by_hash_.clear();
  std::vector<QuotaAccount*> outer;
  for (const auto& account : accounts_) {
    by_hash_[account->prefix_hash()] = account;
    while (!outer.empty() && !account->quota().prefix.starts_with(outer.back()->quota().prefix))
      outer.pop_back();
    if (!outer.empty()) outer.back()->add_inner(account);
    outer.push_back(account.get());
  }
}

QuotaLedger::Accounts QuotaLedger::active_accounts() const {
  Accounts active;
  for (const auto& [hash, is_recent] : context_.active) {
    if (const auto found = by_hash_.find(hash); found != by_hash_.end()) active.push_back(found->second);
  }
  return active;
}

void QuotaLedger::retire_idle_accounts() {
  std::erase_if(context_.active, [this](const auto& one) {
    const auto account = by_hash_.find(one.first);
    return account == by_hash_.end() || (!one.second && account->second->is_acknowledged());
  });
  for (auto& [hash, is_recent] : context_.active) is_recent = false;
}

bool QuotaLedger::is_overdue(const SumSource& source) const {
  return context_.now + kQuotaSilence > source.silent_at + kLocalSilence;
}

/// A shard that is new or has returned concerns every quota, even if its sum is the same.
void QuotaLedger::set_source(SumSource& source, const SumSource& next) {
  if (source.epoch != next.epoch || source.counted_slots != next.counted_slots || is_overdue(source)) {
    for (const auto& account : accounts_) account->activate();
  }
  source = next;
}

void QuotaLedger::learn_shards() {
  const Topology& topology = *context_.topology;
  std::erase_if(context_.sources, [&](const auto& one) { return topology.find_shard(one.first) == nullptr; });
  auto hashes = hash_slots(topology);
  for (const ShardInfo& shard : topology.shards) {
    const SumSource unheard{.silent_at = context_.now + kFirstReportPatience};
    context_.sources.try_emplace(shard.id, unheard).first->second.owned_slots = hashes[shard.id];
  }
}

std::vector<QuotaStatus> QuotaLedger::status() const {
  const std::lock_guard held(mutex_);
  std::vector<QuotaStatus> all;
  all.reserve(accounts_.size());
  for (const auto& account : accounts_) all.push_back(account->status());
  return all;
}

bool QuotaLedger::note_primary(ShardId shard, Epoch epoch, std::uint64_t slots_hash) {
  const TimePoint now = context_.now;
  const auto found = context_.sources.find(shard);
  if (found == context_.sources.end()) return false;
  SumSource& source = found->second;
  if (epoch < source.epoch && now < source.silent_at) return false;
  if (epoch != source.epoch) context_.is_report_due = true;
  set_source(source, {context_.self, epoch, 0, slots_hash, source.owned_slots, now + kQuotaSilence});
  context_.serves_since = std::min(context_.serves_since, now);
  return true;
}

std::vector<peer::ShardSums> QuotaLedger::local_sums(const Accounts& accounts) const {
  std::vector<peer::ShardSums> shards;
  for (const auto& [shard, source] : context_.sources) {
    if (source.node != context_.self || is_overdue(source)) continue;
    shards.push_back({shard, source.epoch, source.counted_slots});
    for (const auto& account : accounts) {
      if (auto sum = account->report_of(shard)) shards.back().sums.push_back(std::move(*sum));
    }
  }
  return shards;
}

/// An epoch has one process, so the serial orders its reports. A rebuilt register may start a lower epoch.
void QuotaLedger::on_report(NodeId from, std::uint64_t serial, const std::vector<peer::ShardSums>& shards) {
  for (const peer::ShardSums& reported : shards) {
    const auto found = context_.sources.find(reported.shard);
    if (found == context_.sources.end()) continue;
    SumSource& source = found->second;
    if (std::pair(reported.epoch, serial) <= std::pair(source.epoch, source.serial) &&
        context_.now < source.silent_at)
      continue;
    set_source(source, {from, reported.epoch, serial, reported.slots_hash, source.owned_slots,
                        context_.now + kQuotaSilence});
    for (const peer::QuotaSum& sum : reported.sums) {
      if (const auto account = by_hash_.find(sum.prefix_hash); account != by_hash_.end())
        account->second->set_reported(reported.shard, sum);
    }
  }
}

std::set<NodeId> QuotaLedger::writers() const {
  std::set<NodeId> nodes;
  for (const auto& [shard, source] : context_.sources) {
    if (context_.now >= source.silent_at) continue;
    nodes.insert(source.node == NodeId{} ? context_.topology->find_shard(shard)->primary : source.node);
  }
  nodes.erase(context_.self);
  return nodes;
}

void QuotaLedger::begin_round() {
  context_.is_report_due = is_actor_woken_ = false;
  for (const auto& account : active_accounts()) account->begin_round();
}

void QuotaLedger::end_round() {
  for (const auto& account : active_accounts()) account->end_round();
}

std::set<ShardId> QuotaLedger::review(const Accounts& accounts) {
  bool must_evict = false;
  for (const auto& account : accounts) must_evict = account->review() || must_evict;
  for (const auto& [shard, source] : context_.sources) {
    if (must_evict && source.node == context_.self && context_.now < source.silent_at)
      sleepers_.insert(shard);
  }
  return std::exchange(sleepers_, {});
}

}  // namespace dkv
