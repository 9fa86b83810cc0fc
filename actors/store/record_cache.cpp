#include "actors/store/record_cache.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
// A larger value takes longer to copy than to find in the store.
constexpr std::size_t kMaxCachedValueBytes = 4096;
// A lookup tries them all.
constexpr std::size_t kMaxCachedTables = 4;
// A smaller checkpoint is copied into the newest table, so that a trickle of writes evicts nothing. That
// takes about a millisecond.
constexpr std::size_t kMaxMergedBytes = std::size_t{1} << 20;
}  // namespace

/// A small memtable may have inherited a large hash table.
std::size_t RecordCache::bytes() const {
  std::size_t sum = 0;
  for (const auto& table : tables_) sum += std::max(table->bytes(), table->slot_bytes());
  return sum;
}

const Record* RecordCache::find(const HashedKey& key) const {
  for (const auto& table : tables_) {
    if (const Record* record = table->find(key)) return may_be_dropped(key.key, *record) ? nullptr : record;
  }
  return nullptr;
}

void RecordCache::add(const HashedKey& key, const StoredRecord& record, std::size_t max_bytes,
                      const std::shared_ptr<SpareMemory>& spare) {
  if (record.size > kMaxCachedValueBytes || record.value.size() != record.size) return;
  if (bytes() >= max_bytes) return;
  // A table is evicted as a whole, so it should not hold everything.
  if (tables_.empty() ||
      (tables_.size() < kMaxCachedTables && tables_.front()->bytes() >= limits_.freeze_bytes())) {
    tables_.insert(tables_.begin(), std::make_shared<Memtable>(spare));
    tables_.front()->seal();
  }
  tables_.front()->set(key, {record.version, false, record.value, record.expires_ms});
}

void RecordCache::add_written(std::shared_ptr<Memtable> written, Effects& out) {
  horizon_ms_ = std::max(horizon_ms_, written->outcomes().horizon_ms);
  if (!tables_.empty() && written->bytes() <= std::min(kMaxMergedBytes, limits_.freeze_bytes() / 8)) {
    for (auto at = std::as_const(*written).seek(); !at.at_end(); at.next())
      tables_.front()->set(at.key(), at.record());
    out.send(checkpoint_, DiscardMemtable{std::move(written)});
  } else {
    tables_.insert(tables_.begin(), std::move(written));
  }
  while (tables_.size() > kMaxCachedTables || (tables_.size() > 1 && bytes() > limits_.max_bytes()))
    evict_oldest(out);
}

void RecordCache::trim(std::size_t max_bytes, Effects& out) {
  while (bytes() > max_bytes) evict_oldest(out);
}

void RecordCache::evict_oldest(Effects& out) {
  out.send(checkpoint_, DiscardMemtable{std::move(tables_.back())});
  tables_.pop_back();
}

}  // namespace dkv
