#include "actors/store/memory_store.hpp"

#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
/// With the nodes of the trees, and malloc's headers and padding.
std::uint64_t footprint_of(std::string_view key, std::string_view value, std::uint64_t expires_ms) {
  constexpr std::uint64_t kRecordOverhead = 160;
  constexpr std::uint64_t kExpiryOverhead = 96;
  return kRecordOverhead + key.size() + value.size() + (expires_ms != 0 ? kExpiryOverhead + key.size() : 0);
}
}  // namespace

Result<std::optional<StoredRecord>> MemoryStore::get(std::string_view key, std::size_t most_bytes) {
  const std::lock_guard lock(mutex_);
  const auto at = records_.find(key);
  if (at == records_.end()) return std::optional<StoredRecord>{};
  const auto& [version, value, expires_ms] = at->second;
  return std::optional(StoredRecord::of({key, version, value, expires_ms}, most_bytes));
}

Result<std::optional<RecordHead>> MemoryStore::head_of(std::string_view key, Check) {
  const std::lock_guard lock(mutex_);
  const auto at = records_.find(key);
  if (at == records_.end()) return std::optional<RecordHead>{};
  return std::optional(RecordHead{at->second.version, at->second.expires_ms, at->second.value.size()});
}

Result<void> MemoryStore::scan_cached(std::string_view from, bool is_up, const Chooser& choose,
                                      const Visitor& visit, Uncached*) {
  const std::lock_guard lock(mutex_);
  auto at = is_up || !from.empty() ? records_.lower_bound(from) : records_.end();
  while (at != (is_up ? records_.end() : records_.begin())) {
    const auto& [key, kept] = is_up ? *at++ : *--at;
    const Step step = choose(key);
    if (step == Step::stop ||
        (step != Step::skip && !visit({key, kept.version, kept.value, kept.expires_ms})))
      break;
  }
  return {};
}

Result<void> MemoryStore::scan_expiries(const Expiry& after, const ExpiryVisitor& visit, Uncached*) {
  const std::lock_guard lock(mutex_);
  for (auto at = expiries_.upper_bound(after); at != expiries_.end(); ++at) {
    if (!visit(at->at_ms, at->key)) break;
  }
  return {};
}

void MemoryStore::put(const RecordView& record) {
  remove(record.key);
  bytes_ += record.key.size() + record.value.size();
  const std::uint64_t footprint = footprint_of(record.key, record.value, record.expires_ms);
  charge_.add(footprint);
  if (is_outcome_key(record.key)) outcome_bytes_ += footprint;
  std::string key(record.key);
  if (record.expires_ms != 0) expiries_.insert({record.expires_ms, key});
  records_.insert_or_assign(std::move(key),
                            Kept{record.version, std::string(record.value), record.expires_ms});
}

void MemoryStore::remove(std::string_view key) {
  const auto at = records_.find(key);
  if (at == records_.end()) return;
  if (at->second.expires_ms != 0) expiries_.erase({at->second.expires_ms, at->first});
  bytes_ -= at->first.size() + at->second.value.size();
  const std::uint64_t footprint = footprint_of(key, at->second.value, at->second.expires_ms);
  charge_.remove(footprint);
  if (is_outcome_key(key)) outcome_bytes_ -= footprint;
  records_.erase(at);
}

Position MemoryStore::applied() const {
  const std::lock_guard lock(mutex_);
  return applied_;
}

/// Memory needs no reserve for deletes. So a replica may catch up until it is a little over the quota, and
/// can copy a full primary that has the same one.
std::uint64_t MemoryStore::reusable_bytes() const {
  const Budget& quota = *charge_.budget();
  return quota.used() - quota.used() / 16 < quota.limit() ? UINT64_MAX : 0;
}

std::uint64_t MemoryStore::records() {
  const std::lock_guard lock(mutex_);
  return records_.size();
}

std::uint64_t MemoryStore::bytes() {
  const std::lock_guard lock(mutex_);
  return bytes_;
}

std::uint64_t MemoryStore::outcome_bytes() const {
  const std::lock_guard lock(mutex_);
  return outcome_bytes_;
}

Result<void> MemoryStore::write(const Memtable& memtable, Position applied) {
  const std::lock_guard lock(mutex_);
  for (auto at = memtable.seek(); !at.at_end(); at.next()) {
    const Record& record = at.record();
    if (record.removed) {
      remove(at.key());
    } else {
      put({at.key(), record.version, record.value, record.expires_ms});
    }
  }
  for (auto at = expiries_.begin(); at != expiries_.end() && memtable.outcomes().covers(at->at_ms);) {
    const std::string& key = (at++)->key;
    if (is_outcome_key(key)) remove(std::string(key));
  }
  applied_ = applied;
  if (import_ && import_->complete(applied_)) import_.reset();
  return {};
}

Result<void> MemoryStore::begin_import(Position at) {
  const std::lock_guard lock(mutex_);
  records_.clear();
  bytes_ = outcome_bytes_ = 0;
  charge_.set(0);
  expiries_.clear();
  applied_ = at;
  import_ = Import::starting_at(at);
  return {};
}

Result<void> MemoryStore::import(const std::vector<RecordView>& records, std::string_view next_key,
                                 Position at) {
  const std::lock_guard lock(mutex_);
  DKV_ASSERT(import_ && at >= applied_);
  for (const RecordView& record : records) put(record);
  import_->add(records, next_key, at);
  if (import_->complete(applied_)) import_.reset();
  return {};
}

std::optional<Import> MemoryStore::importing() const {
  const std::lock_guard lock(mutex_);
  return import_;
}

}  // namespace dkv
