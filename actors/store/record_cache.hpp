// Records as a ShardCopy's store has them, but faster to find: the last checkpoint's memtable, and the small
// records that were read from the store since. Each checkpoint replaces it whole, so it is never stale.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "actors/runtime/actor.hpp"
#include "actors/store/store.hpp"

namespace dkv {

class RecordCache {
 public:
  /// Freeing a memtable takes a while, so it is left to the actor at `checkpoint`.
  explicit RecordCache(Address checkpoint) : checkpoint_(checkpoint) {}

  /// Null if nothing is cached.
  const Memtable* table() const { return table_.get(); }
  std::size_t bytes() const { return table_ ? table_->bytes() : 0; }

  /// Caches a record that the store has just returned, unless bytes() has reached `max_bytes`.
  void add(const HashedKey& key, const StoredRecord& record, std::size_t max_bytes,
           const std::shared_ptr<SpareMemory>& spare) {
    if (is_bypassed_ || record.size > kMaxCachedValueBytes || record.value.size() != record.size) return;
    if (!table_) {
      table_ = std::make_shared<Memtable>(spare);
      table_->seal();
    }
    if (bytes() < max_bytes) table_->set(key, {record.version, false, record.value, record.expires_ms});
  }
  /// While set, add() does nothing. A record that has just come from the disk is rarely read again soon, and
  /// the page cache has it now.
  void set_bypassed(bool is_bypassed) { is_bypassed_ = is_bypassed; }

  /// `written` is the memtable that a checkpoint has just written.
  void replace(std::shared_ptr<Memtable> written, Effects& out) {
    if (auto old = std::exchange(table_, std::move(written)))
      out.send(checkpoint_, DiscardMemtable{std::move(old)});
  }
  void clear(Effects& out) { replace(nullptr, out); }

 private:
  /// A larger value takes longer to copy than to find in the store.
  static constexpr std::size_t kMaxCachedValueBytes = 4096;

  Address checkpoint_;
  std::shared_ptr<Memtable> table_;
  bool is_bypassed_ = false;
};

}  // namespace dkv
