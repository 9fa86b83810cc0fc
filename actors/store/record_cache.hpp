// Records as a ShardCopy's store has them, but faster to find: the memtables of the last checkpoints, and the
// small records that were read from the store.
//
// It is never stale, because every checkpoint's records and deletes are added, a newer table hides the older
// ones, and only the oldest table is ever evicted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "actors/store/copy_options.hpp"
#include "actors/store/store.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

class RecordCache {
 public:
  /// Freeing a memtable takes a while, so it is left to the actor at `checkpoint`. `limits` must outlive it.
  RecordCache(Address checkpoint, const MemtableLimits& limits) : checkpoint_(checkpoint), limits_(limits) {}

  /// The newest first.
  std::span<const std::shared_ptr<Memtable>> tables() const { return tables_; }
  std::size_t bytes() const;
  /// A record or a delete. Null if only the store can tell.
  const Record* find(const HashedKey& key) const;
  /// A checkpoint drops expired outcomes without a delete for each, so this record may be gone.
  bool may_be_dropped(std::string_view key, const Record& record) const {
    return record.expires_ms != 0 && record.expires_ms <= horizon_ms_ && is_outcome_key(key);
  }

  /// Caches a record that the store has just returned, unless bytes() has reached `max_bytes`.
  void add(const HashedKey& key, const StoredRecord& record, std::size_t max_bytes,
           const std::shared_ptr<SpareMemory>& spare);
  /// Adds the memtable that a checkpoint has just written, and evicts older tables that no longer fit.
  void add_written(std::shared_ptr<Memtable> written, Effects& out);
  /// Evicts the oldest tables until at most `max_bytes` are left.
  void trim(std::size_t max_bytes, Effects& out);
  void clear(Effects& out) { trim(0, out); }

 private:
  void evict_oldest(Effects& out);

  Address checkpoint_;
  const MemtableLimits& limits_;
  std::vector<std::shared_ptr<Memtable>> tables_;
  std::uint64_t horizon_ms_ = 0;  // the highest of any checkpoint
};

}  // namespace dkv
