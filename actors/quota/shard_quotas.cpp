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

// The other shards wait this long for one that may not write. Then they make room without it.
constexpr Duration kEvictionPatience = 1s;
// Tells the ledger that this primary still serves.
constexpr Duration kPublishInterval = 200ms;
// Every key of a job queue has this: see gateway/common/queue/README.md.
constexpr std::string_view kQueueKeyMark = "}.queue/";
// Holds, tries and short errors are smaller. So is the growth of a revival, which is at most a byte per job.
constexpr std::uint64_t kMaxJobStepBytes = 1024;

/// `added_bytes`: the value's size, or the batch's growth if that is known and less.
QuotaAccount::Reserve quota_reserve_of(const Operation& operation, std::uint64_t added_bytes) {
  if (!operation.uses_quota_reserve) return QuotaAccount::Reserve::none;
  const bool is_job_step = added_bytes <= kMaxJobStepBytes && operation.key.contains(kQueueKeyMark);
  return is_job_step ? QuotaAccount::Reserve::for_jobs : QuotaAccount::Reserve::fixed;
}

std::uint64_t bytes_after_event(const Event& event) {
  return event.type == EventType::put ? event.key.size() + event.value.size() : 0;
}
}  // namespace

ShardQuotas::ShardQuotas(PrimaryState& state, Executor& executor, const Journal& journal,
                         const QuotaOptions& options)
    : state_(state),
      journal_(journal),
      options_(options),
      ledger_(*options.ledger),
      evictor_(state, executor, ledger_) {}

ShardQuotas::~ShardQuotas() = default;

// ---- counts

void ShardQuotas::on_topology(TimePoint now) {
  std::vector<Entry> before = std::exchange(entries_, {});
  busy_.clear();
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
    if (kept != before.end()) entries_.back().excess = kept->excess;
  }
  refresh_all(now);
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
  const auto lock = ledger_.lock();  // Q8: the sums of nested quotas change together
  for (; entry != nullptr; entry = entry->outer) {
    entry->count->on_change(event.key, before.value_or(QuotaCharge{}), after);
    if (!before) entry->count->doubt();
    entry->count->account().note_write(before.value_or(QuotaCharge{}).bytes, after.bytes);
    publish(*entry);
  }
}

void ShardQuotas::publish(Entry& entry) {
  if (is_current_) entry.count->account().set_local(state_.self.shard, entry.count->sum(!is_stalled_));
  must_wake_actor_ = ledger_.must_wake_actor() || must_wake_actor_;
  if ((entry.must_look || entry.count->has_work()) && !std::exchange(entry.is_busy, true))
    busy_.push_back(&entry);
}

/// Reads what the ledger knows of the other shards, and publishes. An excess that has ended still leaves
/// marks to remove.
void ShardQuotas::refresh(Entry& entry) {
  if (VictimQueue* victims = entry.count->victims()) {
    const QuotaAccount& account = entry.count->account();
    victims->set_in_use(account.needs_victims(victims->is_in_use()));
    entry.must_look = is_current_ && (entry.excess != 0 || account.excess() != 0);
  }
  publish(entry);
}

void ShardQuotas::refresh_all(TimePoint now) {
  is_current_ = ledger_.note_primary(state_.self.shard, state_.epoch, slots_hash_);
  is_stalled_ = now >= stalls_at_;
  publish_at_ = now + kPublishInterval;
  for (Entry& entry : entries_) refresh(entry);
}

void ShardQuotas::refresh_active() {
  for (const auto& account : ledger_.active_accounts()) {
    if (Entry* entry = innermost(account->quota().prefix)) refresh(*entry);
  }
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
    const auto reserve = quota_reserve_of(operation, operation.value.size());
    std::optional<std::uint64_t> before;
    bool waits = false;
    for (const Entry* entry = innermost(operation.key); entry != nullptr; entry = entry->outer) {
      const QuotaAccount& account = entry->count->account();
      auto lock = ledger_.lock(now);
      if (account.judge(bytes, reserve) == QuotaVerdict::pass) continue;
      lock.unlock();
      if (!before) before = stored_charge(operation.key).value_or(QuotaCharge{}).bytes;
      if (bytes <= *before) break;
      lock.lock();
      const QuotaVerdict verdict = account.judge(bytes - *before, reserve);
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
  const auto reserve = quota_reserve_of(operation, value_bytes);
  std::optional<Error> delay;
  std::optional<std::uint64_t> before;
  for (Entry* entry = innermost(operation.key); entry != nullptr; entry = entry->outer) {
    QuotaAccount& account = entry->count->account();
    auto lock = ledger_.lock();
    if (account.judge(pending.bytes() + bytes, reserve) == QuotaVerdict::pass) continue;
    lock.unlock();
    if (!before) before = bytes_after(pending, operation.key);
    if (bytes <= *before) return std::nullopt;
    const std::int64_t growth = entry->pending_bytes + static_cast<std::int64_t>(bytes - *before);
    if (growth <= 0) continue;
    const auto added = static_cast<std::uint64_t>(growth);
    lock.lock();
    const QuotaVerdict verdict =
        account.judge(added, quota_reserve_of(operation, std::min<std::uint64_t>(added, value_bytes)));
    if (verdict == QuotaVerdict::refuse) return account.refuse(added);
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
  stalls_at_ = may_evict ? kNever : std::min(stalls_at_, now + kEvictionPatience);
  if (now >= publish_at_ || (is_stalled_ && may_evict)) {
    const auto lock = ledger_.lock(now);
    refresh_all(now);
  } else if (has_news_) {
    const auto lock = ledger_.lock(now);
    refresh_active();
  }
  has_news_ = false;
  const auto due = std::ranges::find_if(busy_, [&](const Entry* entry) { return due_at(*entry) <= now; });
  if (due != busy_.end()) {
    Entry& entry = **due;
    busy_.erase(due);
    work_on(entry, now, is_locked, out);
  }
  if (std::exchange(must_wake_actor_, false)) out.send({state_.self.node, Role::quota, {}}, QuotaChanged{});
}

void ShardQuotas::work_on(Entry& entry, TimePoint now, const CopyRecords::Passer& is_locked, Effects& out) {
  PrefixCount& count = *entry.count;
  if (count.wake_at() <= now) {
    count.step(now, out);
    const auto lock = ledger_.lock(now);
    refresh(entry);
  }
  if (may_look(entry)) {
    entry.must_look = evictor_.step(count, now, is_locked, out);
    auto lock = ledger_.lock();
    entry.excess = count.account().excess();
    lock.unlock();
    count.mark_victims(entry.excess, is_locked);
  }
  const auto lock = ledger_.lock(now);
  entry.is_busy = false;
  publish(entry);
}

bool ShardQuotas::may_look(const Entry& entry) const {
  return entry.must_look && stalls_at_ == kNever && !evictor_.awaits_disk();
}

TimePoint ShardQuotas::due_at(const Entry& entry) const {
  return may_look(entry) ? TimePoint{} : entry.count->wake_at();
}

TimePoint ShardQuotas::wake_at() const {
  TimePoint wake = must_wake_actor_ || has_news_ ? TimePoint{} : publish_at_;
  for (const Entry* entry : busy_) wake = std::min(wake, due_at(*entry));
  return wake;
}

}  // namespace dkv
