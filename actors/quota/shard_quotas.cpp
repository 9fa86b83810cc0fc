#include "actors/quota/shard_quotas.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "actors/quota/prefix_count.hpp"
#include "actors/quota/quota_ledger.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
using QuotaVerdict = QuotaAccount::Verdict;

// Keeps a step short, since clients wait while it runs.
constexpr std::size_t kMaxEvictedPerStep = 128;
// Tells the ledger that this primary still serves.
constexpr Duration kPublishInterval = 200ms;

std::uint64_t bytes_after_event(const Event& event) {
  return event.type == EventType::put ? event.key.size() + event.value.size() : 0;
}
}  // namespace

ShardQuotas::ShardQuotas(PrimaryState& state, Executor& executor, const Journal& journal,
                         const QuotaOptions& options)
    : state_(state), executor_(executor), journal_(journal), options_(options), ledger_(*options.ledger) {}

ShardQuotas::~ShardQuotas() = default;

// ---- counts

void ShardQuotas::on_topology(TimePoint now) {
  std::vector<Entry> before = std::exchange(entries_, {});
  const auto lock = ledger_.lock(now);
  ledger_.learn(state_.topology);
  state_.quotas = ledger_.accounts().empty() ? nullptr : this;
  pending_ = {};
  if (state_.quotas == nullptr) return;
  const std::uint64_t slots_hash = hash_slots(*state_.topology)[state_.self.shard];
  if (std::exchange(slots_hash_, slots_hash) != slots_hash && options_.rules.recount) before.clear();
  entries_.reserve(ledger_.accounts().size());
  for (const auto& account : ledger_.accounts()) {
    const auto kept = std::ranges::find_if(before, [&](const Entry& entry) {
      return entry.count && &entry.count->account() == account.get() &&
             (entry.count->victims() != nullptr) == account->quota().evicts;
    });
    Entry* outer = innermost(account->quota().prefix);
    entries_.push_back({kept != before.end() ? std::move(kept->count)
                                             : std::make_unique<PrefixCount>(state_, options_, account),
                        outer});
  }
  publish_all(now);
}

/// Every prefix of `key` is a prefix of the last entry that does not sort after it, or is that entry.
ShardQuotas::Entry* ShardQuotas::innermost(std::string_view key) {
  const auto after = std::ranges::upper_bound(
      entries_, key, {}, [](const Entry& entry) { return std::string_view(entry.count->prefix()); });
  Entry* entry = after == entries_.begin() ? nullptr : &*std::prev(after);
  while (entry != nullptr && !key.starts_with(entry->count->prefix())) entry = entry->outer;
  return entry;
}

/// Nothing if the record cannot be read.
std::optional<QuotaCharge> ShardQuotas::stored_charge(std::string_view key) const {
  const auto found = state_.copy.records().look_up(key, Store::Check::header);
  if (!found) return std::nullopt;
  return found->version ? QuotaCharge{key.size() + found->size, found->expires_ms} : QuotaCharge{};
}

void ShardQuotas::before_event(const Event& event) {
  if (event.type != EventType::put && event.type != EventType::remove) return;
  Entry* entry = innermost(event.key);
  if (entry == nullptr || !entry->count->covers(event.key)) return;
  const std::optional<QuotaCharge> before = stored_charge(event.key);
  const QuotaCharge after{bytes_after_event(event), event.type == EventType::put ? event.expires_ms : 0};
  for (; entry != nullptr; entry = entry->outer) {
    entry->count->on_change(event.key, before.value_or(QuotaCharge{}), after);
    if (!before) entry->count->doubt();
    const auto lock = ledger_.lock();
    entry->count->account().note_write(before.value_or(QuotaCharge{}).bytes, after.bytes);
    publish(*entry);
  }
}

void ShardQuotas::publish(Entry& entry) {
  QuotaAccount& account = entry.count->account();
  if (is_current_) account.set_local(state_.self.shard, entry.count->sum(may_evict_));
  must_wake_actor_ = ledger_.must_wake_actor() || must_wake_actor_;
  const VictimQueue* victims = entry.count->victims();
  if (victims == nullptr) return;
  entry.count->set_nearly_full(victims->is_low() && account.is_nearly_full());
  const QuotaAccount::Share* share = account.share_of(state_.self.shard);
  entry.owed_bytes = is_current_ && may_evict_ && share != nullptr ? share->sum.owed_bytes : 0;
}

void ShardQuotas::publish_all(TimePoint now) {
  is_current_ = ledger_.note_primary(state_.self.shard, state_.epoch, slots_hash_);
  publish_at_ = now + kPublishInterval;
  for (Entry& entry : entries_) publish(entry);
}

// ---- writes

bool ShardQuotas::prepare(const rpc::Request& request, DiskWait& wait) {
  std::vector<HashedKey> heads;
  for (const Operation& operation : request.operations) {
    if (is_blind_put(operation) && innermost(operation.key) != nullptr) heads.emplace_back(operation.key);
  }
  return state_.copy.prefetcher().prepare({}, heads, wait);
}

/// The size of a key on another shard is not known here, so a transaction's put counts as new.
bool ShardQuotas::must_wait(const rpc::Request& request, TimePoint now) {
  for (const Operation& operation : request.operations) {
    const bool is_put = operation.code == OpCode::put;
    if (!is_put && operation.code != OpCode::increment) continue;
    const std::uint64_t bytes = operation.key.size() + (is_put ? operation.value.size() : 1);
    std::optional<std::uint64_t> before;
    bool waits = false;
    for (const Entry* entry = innermost(operation.key); entry != nullptr; entry = entry->outer) {
      const QuotaAccount& account = entry->count->account();
      auto lock = ledger_.lock(now);
      if (account.judge(bytes, operation.uses_quota_reserve) == QuotaVerdict::pass) continue;
      lock.unlock();
      if (!before) before = stored_charge(operation.key).value_or(QuotaCharge{}).bytes;
      if (bytes <= *before) break;
      lock.lock();
      const QuotaVerdict verdict = account.judge(bytes - *before, operation.uses_quota_reserve);
      if (verdict == QuotaVerdict::wait) ledger_.wake_later(state_.self.shard);
      waits = verdict == QuotaVerdict::wait || (waits && verdict == QuotaVerdict::pass);
      if (verdict == QuotaVerdict::refuse) break;
    }
    if (waits) return true;
  }
  return false;
}

/// Far from the limit, the write needs no lookup.
std::optional<Error> ShardQuotas::refusal(const Operation& operation, std::size_t value_bytes,
                                          const WriteBatch& pending, bool is_part) {
  const std::uint64_t bytes = operation.key.size() + value_bytes;
  std::optional<Error> delay;
  std::optional<std::uint64_t> before;
  for (Entry* entry = innermost(operation.key); entry != nullptr; entry = entry->outer) {
    QuotaAccount& account = entry->count->account();
    auto lock = ledger_.lock();
    if (account.judge(pending.bytes() + bytes, operation.uses_quota_reserve) == QuotaVerdict::pass) continue;
    lock.unlock();
    if (!before) before = bytes_after(pending, operation.key);
    if (bytes <= *before) return std::nullopt;
    const std::int64_t growth = entry->pending_bytes + static_cast<std::int64_t>(bytes - *before);
    if (growth <= 0) continue;
    lock.lock();
    const QuotaVerdict verdict =
        account.judge(static_cast<std::uint64_t>(growth), operation.uses_quota_reserve);
    if (verdict == QuotaVerdict::refuse) return account.refuse(static_cast<std::uint64_t>(growth));
    if (verdict == QuotaVerdict::wait && is_part)
      delay = Error{Errc::unavailable, "a quota is being counted, or is evicting keys; retry"};
  }
  return delay;
}

/// What the key takes after the pending writes. It also brings each entry's pending_bytes up to date.
std::uint64_t ShardQuotas::bytes_after(const WriteBatch& pending, std::string_view key) {
  if (pending_.batch != pending.number()) {
    pending_ = {pending.number()};
    for (Entry& entry : entries_) entry.pending_bytes = 0;
  }
  const auto bytes_of = [this](std::string_view written) {
    const auto found = pending_.bytes.find(written);
    return found != pending_.bytes.end() ? found->second
                                         : stored_charge(written).value_or(QuotaCharge{}).bytes;
  };
  for (const Event& event : pending.events().subspan(pending_.events)) {
    Entry* entry = is_reserved(event.key) ? nullptr : innermost(event.key);
    if (entry == nullptr) continue;
    const std::uint64_t after = bytes_after_event(event);
    const std::int64_t growth =
        static_cast<std::int64_t>(after) - static_cast<std::int64_t>(bytes_of(event.key));
    for (; entry != nullptr; entry = entry->outer) entry->pending_bytes += growth;
    pending_.bytes[event.key] = after;
  }
  pending_.events = pending.events().size();
  return bytes_of(key);
}

// ---- turns

void ShardQuotas::tick(TimePoint now, bool may_write, const CopyRecords::Passer& is_locked, Effects& out) {
  const bool may_evict = may_write && !journal_.backpressure();
  if (std::exchange(may_evict_, may_evict) != may_evict || now >= publish_at_) {
    const auto lock = ledger_.lock(now);
    publish_all(now);
  }
  if (Entry* entry = next_entry(next_to_step_, [&](Entry& any) { return any.count->wake_at() <= now; })) {
    entry->count->step(now, out);
    const auto lock = ledger_.lock(now);
    publish(*entry);
  }
  if (!victims_disk_.is_pending()) {
    if (Entry* entry = next_entry(next_to_evict_, [&](Entry& any) { return any.owed_bytes != 0; }))
      evict(*entry, now, is_locked, out);
  }
  if (std::exchange(must_wake_actor_, false)) out.send({state_.self.node, Role::quota, {}}, QuotaChanged{});
}

template <class IsDue>
ShardQuotas::Entry* ShardQuotas::next_entry(std::size_t& turn, const IsDue& is_due) {
  for (std::size_t tried = 0; tried < entries_.size(); ++tried) {
    Entry& entry = entries_[turn++ % entries_.size()];
    if (is_due(entry)) return &entry;
  }
  return nullptr;
}

TimePoint ShardQuotas::wake_at() const {
  TimePoint wake = must_wake_actor_ ? TimePoint{} : publish_at_;
  for (const Entry& entry : entries_) {
    if (entry.owed_bytes != 0 && !victims_disk_.is_pending()) return {};
    wake = std::min(wake, entry.count->wake_at());
  }
  return wake;
}

// ---- eviction

/// About as many as the shard owes, with their pages. Nothing while those are being loaded.
std::optional<std::vector<Expiry>> ShardQuotas::load_victims(const Entry& entry,
                                                             const CopyRecords::Passer& is_locked) {
  const peer::QuotaSum sum = entry.count->sum(true);
  const std::uint64_t usual_bytes = sum.bytes / std::max<std::uint64_t>(sum.keys, 1) + 1;
  const std::uint64_t count = std::min<std::uint64_t>(entry.owed_bytes / usual_bytes + 1, kMaxEvictedPerStep);
  std::vector<Expiry> victims;
  std::vector<std::string> type_keys;
  for (const Expiry& victim : entry.count->victims()->keys()) {
    if (victims.size() == count) break;
    if (is_locked(victim.key)) continue;
    victims.push_back(victim);
    if (state_.copy.reserved().has_types())
      type_keys.push_back(type_key(slot_of(victim.key).value, victim.key));
  }
  std::vector<HashedKey> heads(type_keys.begin(), type_keys.end());
  for (const Expiry& victim : victims) heads.emplace_back(victim.key);
  if (!state_.copy.prefetcher().prepare({}, heads, victims_disk_)) return std::nullopt;
  victims_disk_ = {};
  return victims;
}

void ShardQuotas::evict(Entry& entry, TimePoint now, const CopyRecords::Passer& is_locked, Effects& out) {
  const auto victims = load_victims(entry, is_locked);
  if (!victims) return;
  if (victims->empty()) return forgive(entry);
  for (const Expiry& victim : *victims) {
    if (entry.owed_bytes == 0) break;
    // Q4: the record itself must have this expiry time. An attached key has none.
    const QuotaCharge charge = stored_charge(victim.key).value_or(QuotaCharge{});
    if (charge.bytes == 0 || charge.expires_ms != victim.at_ms) {
      entry.count->victims()->remove(victim.at_ms, victim.key);
      const auto lock = ledger_.lock(now);
      publish(entry);
      continue;
    }
    if (!claim_victim(entry, charge.bytes)) return forgive(entry);
    WorkingSet& records = executor_.begin(now);
    records.remove(victim.key, true);
    records.flush(out);
  }
}

/// Counts a key of this size as evicted. False if it must stay.
bool ShardQuotas::claim_victim(Entry& entry, std::uint64_t bytes) {
  const auto lock = ledger_.lock();
  QuotaAccount& account = entry.count->account();
  const QuotaAccount::Share* share = account.share_of(state_.self.shard);
  if (share == nullptr || !account.quota().evicts) return false;
  if (bytes > share->sum.owed_bytes && !share->rounds_up) return false;
  account.note_evicted(state_.self.shard, bytes);
  return true;
}

void ShardQuotas::forgive(Entry& entry) {
  const auto lock = ledger_.lock();
  entry.count->account().forgive(state_.self.shard);
  publish(entry);
}

}  // namespace dkv
