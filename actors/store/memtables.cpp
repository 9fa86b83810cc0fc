#include "actors/store/memtables.hpp"

#include <algorithm>
#include <utility>

#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// Outcomes of 30,000 writes in flight. Spilling them all takes about 10 ms.
constexpr std::size_t kMaxHeldOutcomeBytes = std::size_t{4} << 20;
// Memtable::prefetch_entry() fetches only the start of a value. The rest is fetched so many reads earlier.
constexpr std::size_t kValueLookahead = 2;

void prefetch_value(const Memtable::Entry* entry) {
  constexpr std::size_t kLineBytes = 64;
  constexpr std::size_t kMaxBytes = 1024;  // the processor continues by itself
  if (entry == nullptr) return;
  const std::string_view value = entry->record.value.substr(0, kMaxBytes);
  for (std::size_t end = value.size(); end > kLineBytes; end -= kLineBytes)
    __builtin_prefetch(&value[end - 1]);
}
}  // namespace

Memtables::Memtables(Address checkpoint, const CopyOptions& options)
    : checkpoint_(checkpoint),
      options_(options),
      spare_(new_spare()),
      active_(std::make_shared<Memtable>(spare_)),
      held_(std::min(kMaxHeldOutcomeBytes, limits_.freeze_bytes() / 2)) {}

std::shared_ptr<SpareMemory> Memtables::new_spare() const {
  const std::size_t bytes = options_.share->memtable.cap(options_.freeze_bytes * options_.most_growth);
  return std::make_shared<SpareMemory>(bytes, options_.replay_memory);
}

const Record* Memtables::find(std::string_view key) {
  if (next_prefetched_ < prefetched_.size() && prefetched_[next_prefetched_].key == key.data()) {
    const Memtable::Entry* entry = prefetched_[next_prefetched_++].entry;
    if (const std::size_t ahead = next_prefetched_ + kValueLookahead; ahead < prefetched_.size())
      prefetch_value(prefetched_[ahead].entry);
    if (entry != nullptr && entry->key == key && !cache_.may_be_dropped(key, entry->record))
      return &entry->record;
  }
  const HashedKey hashed(key);
  const Record* record = find_unwritten(hashed);
  return record != nullptr ? record : cache_.find(hashed);
}

const Record* Memtables::find_unwritten(const HashedKey& key) const {
  const Record* record = active_->find(key);
  return record != nullptr || !frozen_ ? record : frozen_->find(key);
}

const TypeNotes::Type* Memtables::noted_type(const HashedKey& key) const {
  const Record* record = find_unwritten(key);
  if (record == nullptr) record = cache_.find(key);
  return record != nullptr ? noted_type(*record) : nullptr;
}

std::size_t Memtables::prefetch(std::span<const HashedKey> first, std::span<const HashedKey> second,
                                std::vector<std::string_view>& stored) {
  prefetched_.clear();
  next_prefetched_ = 0;
  stored.clear();
  if (!first.empty()) prefetch(first, stored);
  const std::size_t of_first = stored.size();
  if (!second.empty()) prefetch(second, stored);
  return of_first;
}

void Memtables::prefetch(std::span<const HashedKey> keys, std::vector<std::string_view>& stored) {
  for (const HashedKey& key : keys) prefetched_.push_back({key.key.data()});
  const std::span<Prefetched> found = std::span(prefetched_).last(keys.size());
  std::size_t left = keys.size();
  const auto has_rest = [&](const std::shared_ptr<Memtable>& table) {
    if (!table || table->empty()) return false;
    for (std::size_t i = 0; left > 1 && i < keys.size(); ++i) {
      if (found[i].entry == nullptr) table->prefetch_slot(keys[i]);
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (found[i].entry != nullptr) continue;
      found[i].entry = table->prefetch_entry(keys[i]);
      if (found[i].entry != nullptr) --left;
    }
    return left == 0;
  };
  if (has_rest(active_) || has_rest(frozen_) || std::ranges::any_of(cache_.tables(), has_rest)) return;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (found[i].entry == nullptr) stored.push_back(keys[i].key);
  }
}

/// During a checkpoint writers may take all of max_bytes() before the cache can make room.
[[gnu::noinline]] void Memtables::add_stored(std::string_view key, const StoredRecord& record) {
  if (is_cache_bypassed_) return;
  const std::size_t all = limits_.max_bytes() + limits_.freeze_bytes();
  const std::size_t taken = frozen_ ? limits_.max_bytes() : unwritten_bytes();
  cache_.add(HashedKey(key), record, all - std::min(all, taken), spare_);
}

void Memtables::write(const Event& event, const HashedKey& key, Position position) {
  prefetched_.clear();
  const TypeNote note = type_notes_.observe(event, position);
  switch (event.type) {
    case EventType::put: {
      const Position version = event.is_of_move() ? event.version : position;
      if (is_outcome_key(event.key)) return put_outcome(event, version);
      empty_ranges_.split(event.key);
      expiries_.add(active_->set(key, {version, false, event.value, event.expires_ms}, note),
                    event.expires_ms);
      break;
    }
    case EventType::remove:
      if (is_reserved(event.key)) return remove_reserved(event, position);
      active_->set(key, {position, true, {}}, note);
      break;
    case EventType::epoch_start:
      break;
  }
}

void Memtables::put_outcome(const Event& event, Position version) {
  const Record record{version, false, event.value, event.expires_ms};
  if (!event.is_of_move() && held_.add(event.key, record)) return;
  held_.erase(event.key);
  active_->set_outcome(event.key, record);
}

void Memtables::remove_reserved(const Event& event, Position position) {
  if (const auto horizon = horizon_in(event)) return active_->outcomes().add_horizon(*horizon);
  if (auto release = release_in(event)) {
    if (!options_.exact_release) release->first = 0;
    return held_.release(*release, *active_);
  }
  if (is_outcome_key(event.key)) held_.erase(event.key);
  active_->set(event.key, {position, true, {}});
}

void Memtables::expose_outcomes() {
  prefetched_.clear();
  if (options_.exports_outcomes) held_.spill(*active_);
}

void Memtables::freeze(Effects& out) {
  prefetched_.clear();
  // Two memtables need room now, and nothing is freed while the checkpoint runs.
  cache_.trim(limits_.freeze_bytes() / 4 * 5, out);
  if (options_.checkpoints_outcomes) held_.spill(*active_);
  active_->seal();
  frozen_ = std::exchange(active_, std::make_shared<Memtable>(spare_));
  expiries_.freeze();
}

void Memtables::unfreeze(Effects& out) {
  prefetched_.clear();
  const std::shared_ptr<Memtable> newer = std::exchange(active_, std::exchange(frozen_, nullptr));
  active_->unseal();
  expiries_.unfreeze();
  for (auto at = newer->seek(""); !at.at_end(); at.next()) {
    const Memtable::Set set = active_->set(at.key(), at.record());
    if (!is_outcome_key(at.key())) expiries_.add({set.key}, at.record().expires_ms);
  }
  active_->outcomes().append(newer->outcomes());
  out.send(checkpoint_, DiscardMemtable{newer});
}

void Memtables::on_checkpoint(Effects& out) {
  prefetched_.clear();
  empty_ranges_.clear();
  expiries_.on_checkpoint(frozen_ ? frozen_->outcomes().first_ms : UINT64_MAX);
  if (frozen_) cache_.add_written(std::move(frozen_), out);
  // Large values may have taken it past the copy's share.
  cache_.trim(options_.share->unwritten.bytes(), out);
}

/// Freeing takes a while, so the checkpoint actor does it.
void Memtables::release_memory(bool with_cache, Effects& out) {
  prefetched_.clear();
  spare_->close();
  auto emptying = std::make_shared<Memtable>(std::exchange(spare_, new_spare()));
  out.send(checkpoint_, DiscardMemtable{std::move(emptying)});
  // An empty memtable still has its predecessor's hash table.
  if (active_->empty()) renew_active(out);
  if (with_cache) cache_.clear(out);
  ++options_.share->releases;
}

void Memtables::clear(Effects& out) {
  prefetched_.clear();
  if (frozen_) out.send(checkpoint_, DiscardMemtable{std::exchange(frozen_, nullptr)});
  cache_.clear(out);
  renew_active(out);
  held_.clear();
  empty_ranges_.clear();
  type_notes_.forget();
  expiries_ = ExpiryIndex(*options_.clock);
}

void Memtables::renew_active(Effects& out) {
  out.send(checkpoint_, DiscardMemtable{std::exchange(active_, std::make_shared<Memtable>(spare_))});
}

}  // namespace dkv
