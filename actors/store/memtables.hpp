// The records that a ShardCopy keeps in memory above its store. A lookup tries the active memtable, the
// frozen one that awaits its checkpoint, and then the cache. A record that is found is valid until the next
// change.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "actors/store/copy_options.hpp"
#include "actors/store/empty_ranges.hpp"
#include "actors/store/expiry_index.hpp"
#include "actors/store/record_cache.hpp"
#include "actors/store/reserved/held_outcomes.hpp"
#include "actors/store/type_notes.hpp"
#include "messages/frame.hpp"

namespace dkv {

class Memtables {
 public:
  /// The actor at `checkpoint` frees its tables. `options` must outlive it.
  Memtables(Address checkpoint, const CopyOptions& options);

  Memtable& active() const { return *active_; }
  /// May be null.
  const std::shared_ptr<Memtable>& frozen() const { return frozen_; }
  const HeldOutcomes& held_outcomes() const { return held_; }
  const RecordCache& cache() const { return cache_; }
  ExpiryIndex& expiries() { return expiries_; }
  EmptyRanges& empty_ranges() { return empty_ranges_; }
  TypeNotes& type_notes() { return type_notes_; }
  MemtableLimits& limits() { return limits_; }
  const MemtableLimits& limits() const { return limits_; }
  std::size_t active_bytes() const { return active_->bytes() + expiries_.active_bytes(); }
  /// The memory of all that is not in the store yet.
  std::size_t unwritten_bytes() const {
    return active_bytes() + held_.bytes() + (frozen_ ? frozen_->bytes() + expiries_.frozen_bytes() : 0);
  }

  /// A record or a delete. Null if only the store can tell.
  const Record* find(std::string_view key);
  /// The same without the cache.
  const Record* find_unwritten(const HashedKey& key) const;
  /// The noted content type of a record that find() has returned. Null if it must be looked up.
  const TypeNotes::Type* noted_type(const Record& record) const {
    return type_notes_.find(Memtable::Entry::of(record).type_note());
  }
  /// The same for the key's newest record or delete, if a table has it.
  const TypeNotes::Type* noted_type(const HashedKey& key) const;
  /// Has the processor fetch the records of these keys, and sets `stored` to the keys that no table has.
  /// Returns how many of those are from `first`. If find() then gets the keys in this order, before any
  /// change, it does not search again.
  std::size_t prefetch(std::span<const HashedKey> first, std::span<const HashedKey> second,
                       std::vector<std::string_view>& stored);
  /// Caches a record that the store has just returned, if there is room.
  void add_stored(std::string_view key, const StoredRecord& record);
  /// While set, add_stored() does nothing. A record that has just come from the disk is rarely read again
  /// soon, and the page cache has it now.
  void bypass_cache(bool is_bypassed) { is_cache_bypassed_ = is_bypassed; }

  /// `key` is the event's.
  void write(const Event& event, const HashedKey& key, Position position);
  /// Makes the held outcomes visible to scans. Call it before a scan whose records must be complete.
  void expose_outcomes();
  /// Requires !frozen().
  void freeze(Effects& out);
  /// Merges both memtables into the active one. Requires frozen().
  void unfreeze(Effects& out);
  /// The frozen memtable is in the store now.
  void on_checkpoint(Effects& out);
  /// Frees the memory that is kept for reuse.
  void release_memory(bool with_cache, Effects& out);
  void clear(Effects& out);

 private:
  struct Prefetched {
    const char* key = nullptr;               // the caller's
    const Memtable::Entry* entry = nullptr;  // the newest with that key's hash
  };

  void prefetch(std::span<const HashedKey> keys, std::vector<std::string_view>& stored);
  void put_outcome(const Event& event, Position version);
  void remove_reserved(const Event& event, Position position);
  void renew_active(Effects& out);
  std::shared_ptr<SpareMemory> new_spare() const;

  Address checkpoint_;
  const CopyOptions& options_;
  MemtableLimits limits_{options_};
  std::shared_ptr<SpareMemory> spare_;
  std::shared_ptr<Memtable> active_;
  std::shared_ptr<Memtable> frozen_;
  HeldOutcomes held_;  // newer than active_
  RecordCache cache_{checkpoint_, limits_};
  ExpiryIndex expiries_{*options_.clock};
  EmptyRanges empty_ranges_;
  TypeNotes type_notes_;
  std::vector<Prefetched> prefetched_;  // every change clears it
  std::size_t next_prefetched_ = 0;
  bool is_cache_bypassed_ = false;
};

}  // namespace dkv
