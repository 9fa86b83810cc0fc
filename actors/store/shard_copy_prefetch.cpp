// The part of ShardCopy that fetches keys before they are read: from the disk, and into the processor's
// cache.
#include <algorithm>
#include <utility>

#include "actors/store/shard_copy.hpp"

namespace dkv {

namespace {
// To prefetch from the store is to search it twice. That pays only when several waits overlap, and
// when the store does not fit into the processor's cache.
constexpr std::uint64_t kLeastPrefetchedStoreBytes = std::uint64_t{32} << 20;
constexpr std::size_t kFewestPrefetched = 4;
}  // namespace

/// Keys are all over the memory: looked up one after the other, each would wait for it.
bool ShardCopy::prepare(const rpc::Request& request, DiskWait& wait) {
  is_reading_cold_ = wait.has_waited();
  read_set_.clear();
  read_set_.add(request, has_types(), highest_numbers());
  if (!prepare(read_set_.records, read_set_.heads, wait)) return false;
  if (read_set_.blind_puts.size() > 1) prefetch_writes(read_set_.blind_puts);
  return true;
}

void ShardCopy::prefetch(std::span<const rpc::Request* const> requests) {
  prefetched_.clear();
  // While reads miss the page cache, most groups would be searched in vain.
  if (store_pages_ < kLeastPrefetchedStoreBytes || disk_reads_.is_loading()) return;
  read_set_.clear();
  for (const rpc::Request* request : requests) {
    if (request->operations.size() < kFewestPrefetched)
      read_set_.add(*request, has_types(), highest_numbers());
  }
  sought_in_store_.clear();
  add_unless_in_memory(read_set_.records);
  if (sought_in_store_.empty()) return;
  Uncached missing;
  store_->prefetch(sought_in_store_, sought_in_store_.size(), &missing);
  if (!missing.empty() || missing.has_unchecked_values) return;
  for (const HashedKey* key : sought_) prefetched_.push_back(key->hash);
}

void ShardCopy::prefetch_writes(std::span<const HashedKey> keys) {
  for (const HashedKey& key : keys) active_->prefetch_slot(key);
  for (const HashedKey& key : keys) active_->prefetch_entry(key);
}

bool ShardCopy::prepare(std::span<const HashedKey> records, std::span<const HashedKey> heads,
                        DiskWait& wait) {
  sought_in_store_.clear();
  add_unless_in_memory(records);
  const std::size_t whole_records = sought_in_store_.size();
  add_unless_in_memory(heads);
  if (sought_in_store_.empty()) return true;
  if (disk_reads_.may_wait(&wait)) {
    Uncached missing;
    store_->prefetch(sought_in_store_, whole_records, &missing);
    return !await(std::move(missing), wait);
  }
  if (sought_in_store_.size() >= kFewestPrefetched && store_pages_ >= kLeastPrefetchedStoreBytes)
    store_->prefetch(sought_in_store_);
  return true;
}

/// To sought_in_store_.
void ShardCopy::add_unless_in_memory(std::span<const HashedKey> keys) {
  if (keys.empty()) return;
  sought_.clear();
  for (const HashedKey& key : keys) {
    if (keys.size() >= kFewestPrefetched || std::ranges::find(prefetched_, key.hash) == prefetched_.end())
      sought_.push_back(&key);
  }
  for (const Memtable* table : {active_.get(), frozen_.get(), written_.get()}) {
    if (table == nullptr) continue;
    for (const HashedKey* key : sought_) table->prefetch_slot(*key);
    std::erase_if(sought_, [&](const HashedKey* key) { return table->prefetch_entry(*key); });
  }
  for (const HashedKey* key : sought_) sought_in_store_.push_back(key->key);
}

/// Returns whether any pages are missing.
bool ShardCopy::await(Uncached&& missing, DiskWait& wait) {
  if (missing.empty()) {
    disk_reads_.read_ahead(std::move(missing));
    return false;
  }
  measures().disk_waits.add();
  disk_reads_.request(std::move(missing), wait);
  return true;
}

}  // namespace dkv
