// The newest records above the store. Written by one actor until it is sealed; then it stays as it is while
// the checkpoint actor reads it from its own thread, and the member goes on reading it.
//
// A hash table finds a key (a shard looks up every key that it writes or reads); order, which scans and
// checkpoints want, comes from short sorted runs of keys that a cursor merges. Measured for 1 M random keys
// of 16 bytes, one write and one look-up: std::map 4.2 us, absl::btree_map 4.2 us, this 0.5 us. Keys and
// values lie in an arena, which is freed as a whole.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "actors/store/reserved/outcome_expiry.hpp"
#include "messages/ids.hpp"

namespace dkv {

/// What is known of a key. `value` belongs to whoever gave the record. Packed: an entry with it is one cache
/// line.
struct Record {
  Record() : removed(false), expires_ms(0) {}
  Record(Position at, bool is_removed, std::string_view bytes, std::uint64_t expires = 0)
      : version(at), removed(is_removed), expires_ms(expires & (~std::uint64_t{0} >> 1)), value(bytes) {}

  Position version;
  std::uint64_t removed : 1;      // a delete that still has to reach the store
  std::uint64_t expires_ms : 63;  // since 1970; 0: never
  std::string_view value;
};

/// What TypeNotes remembers about a record's content type. The default says nothing.
struct TypeNote {
  static constexpr std::uint32_t kGenerations = std::uint32_t{1} << 31;
  std::uint8_t number = 0;
  std::uint32_t generation = 0;
};

/// A key and its hash, which several tables are asked by.
struct HashedKey {
  explicit HashedKey(std::string_view of);
  std::string_view key;
  std::uint64_t hash;
};

/// Memory that memtables are done with, for the next ones. What the system has just given costs a page fault
/// for every 4 KiB when it is first touched: under random writes a fifth of the time of the thread that fills
/// memtables. Used by that thread, and by the one that drops them.
class SpareMemory {
 public:
  /// Bytes of a block; not below the allocator's threshold for memory that is given back: see distrikvd's
  /// main.
  static constexpr std::size_t kBlockBytes = std::size_t{2} << 20;  // a large page
  struct Free {
    void operator()(char* block) const { std::free(block); }
  };
  using Block = std::unique_ptr<char[], Free>;
  /// A key's hash and where its entry lies; a memtable's table of these.
  struct Slot {
    std::uint64_t hash = 0;
    void* entry = nullptr;
  };
  using Slots = std::vector<Slot>;

  /// Keeps at most so much, and one table of slots. When it has no block, it takes one from `fallback`.
  explicit SpareMemory(std::size_t most_bytes, std::shared_ptr<SpareMemory> fallback = nullptr)
      : most_blocks_(most_bytes / kBlockBytes), fallback_(std::move(fallback)) {}

  /// From the system.
  static Block new_block();
  /// nullptr, or empty, when there is none. Slots are empty ones.
  Block take_block();
  Slots take_slots();
  /// Whatever is beyond the limit is freed.
  void keep(std::vector<Block> blocks);
  void keep(Slots slots);
  /// Adds or frees blocks until it has `bytes`, within its limit. The page faults of new blocks are taken on
  /// this thread.
  void resize(std::size_t bytes);
  /// Keeps nothing from now on. The next memtable that ends frees what is here, on its thread.
  void close();

 private:
  const std::size_t most_blocks_;
  const std::shared_ptr<SpareMemory> fallback_;
  std::mutex mutex_;
  bool is_closed_ = false;
  std::vector<Block> blocks_;
  Slots slots_;
};

/// Memory that is given back all at once, in blocks: to the spare memory, if there is one, or to the system.
class Arena {
 public:
  explicit Arena(std::shared_ptr<SpareMemory> spare) : spare_(std::move(spare)) {}
  ~Arena();
  Arena(Arena&&) = default;

  /// Aligned for anything.
  char* allocate(std::size_t bytes);
  /// Handed out so far, or left unused at the end of a block.
  std::size_t bytes() const { return bytes_; }

 private:
  std::shared_ptr<SpareMemory> spare_;
  std::vector<SpareMemory::Block> blocks_;      // of kBlockBytes
  std::vector<std::unique_ptr<char[]>> large_;  // each for one value
  char* next_ = nullptr;
  std::size_t left_ = 0;
  std::size_t bytes_ = 0;
};

class Memtable {
 public:
  explicit Memtable(std::shared_ptr<SpareMemory> spare = nullptr);
  ~Memtable();
  Memtable(Memtable&&) = default;

  struct Entry {
    Record record;
    std::string_view key;
    std::uint64_t capacity : 25 = 0;  // of the value's place
    // Only the thread that wrote the memtable uses these, also after it is sealed.
    mutable std::uint64_t type_number : 8 = 0;
    mutable std::uint64_t type_generation : 31 = 0;

    /// Requires a record that find() has returned.
    static const Entry& of(const Record& record) { return reinterpret_cast<const Entry&>(record); }
    TypeNote type_note() const {
      return {static_cast<std::uint8_t>(type_number), static_cast<std::uint32_t>(type_generation)};
    }
    void set_type_note(TypeNote note) const {
      type_number = note.number;
      type_generation = note.generation % TypeNote::kGenerations;
    }
  };
  static_assert(std::is_standard_layout_v<Entry> && offsetof(Entry, record) == 0);
  /// What set() has done: the key as it lies here, for as long as the memtable; and when the record before
  /// it, in here, expired.
  struct Set {
    std::string_view key;
    std::uint64_t expired_ms = 0;
  };
  /// Copies key and value.
  Set set(const HashedKey& key, const Record& record, TypeNote note = {});
  Set set(std::string_view key, const Record& record) { return set(HashedKey(key), record); }
  /// Also notes its expiry in outcomes().
  void set_outcome(std::string_view key, const Record& record) {
    set(key, record);
    if (record.expires_ms != 0) outcomes_.add_outcome(record.expires_ms);
  }
  /// What is left to sort is sorted. Cursors pass over what is set from then on.
  void seal();
  /// Undoes seal(). Requires that nothing was set since.
  void unseal() { is_sealed_ = false; }

  /// nullptr when the key is not in here; a removed record is. Valid until the next set().
  const Record* find(const HashedKey& key) const;
  const Record* find(std::string_view key) const { return find(HashedKey(key)); }
  /// Has the processor fetch what find() will look at first, and then what it will look at next. Many
  /// look-ups whose memory is fetched together cost little more than one.
  void prefetch_slot(const HashedKey& key) const { __builtin_prefetch(&slots_[key.hash >> shift_]); }
  /// Returns the first entry with the key's hash. Null: the key is not in here.
  const Entry* prefetch_entry(const HashedKey& key) const;
  /// Both steps, for keys that are about to be set. A single key would gain nothing.
  void prefetch_writes(std::span<const HashedKey> keys) const {
    if (keys.size() < 2) return;
    for (const HashedKey& key : keys) prefetch_slot(key);
    for (const HashedKey& key : keys) prefetch_entry(key);
  }
  /// Up to `most` keys with their records, chosen by hash and so without bias. Valid until the next set().
  std::vector<std::pair<std::string_view, const Record*>> sample(std::size_t most) const;
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  OutcomeExpiry& outcomes() { return outcomes_; }
  const OutcomeExpiry& outcomes() const { return outcomes_; }
  /// About what this takes in memory.
  std::size_t bytes() const { return arena_.bytes() + size_ * kBytesBesideArena; }
  /// Of its hash table, which may be a larger predecessor's.
  std::size_t slot_bytes() const { return slots_.size() * sizeof(Slot); }

 private:
  using Slot = SpareMemory::Slot;
  using Run = std::vector<const Entry*>;

 public:
  /// Goes through the records in key order, up or down. Valid until the next set(). Merges the runs by a tree
  /// of losers (Knuth, The Art of Computer Programming, volume 3, 5.4.1): one comparison for each doubling of
  /// the runs.
  class Cursor {
   public:
    bool at_end() const { return places_.empty() || places_[winner_].at_end(); }
    std::string_view key() const { return places_[winner_].entry()->key; }
    const Record& record() const { return places_[winner_].entry()->record; }
    void next();

   private:
    friend class Memtable;
    /// Where a run is read.
    struct Place {
      const Entry* const* at;
      std::size_t left;               // from there on
      std::uint64_t abbreviated = 0;  // of the key there
      bool at_end() const { return left == 0; }
      const Entry* entry() const { return *at; }
    };
    void begin();
    void abbreviate(Place& place) const;
    bool before(std::uint32_t a, std::uint32_t b) const;
    std::uint32_t play(std::uint32_t node);

    std::ptrdiff_t step_ = 1;  // -1: down
    std::vector<Place> places_;
    std::size_t common_ = 0;  // bytes that all their keys begin with
    // By node of the tree, 1 its root; the leaves, places, are nodes places_.size() and up.
    std::vector<std::uint32_t> losers_;
    std::uint32_t winner_ = 0;
  };
  /// Begins at the first key that is not less than `from`. Of a sealed memtable, from any thread.
  Cursor seek(std::string_view from = {}) const;
  /// The same while it is being written: sorts what came since the last time.
  Cursor seek(std::string_view from);
  /// Begins at the last key that is less than `before`, or at the last of all when that is empty, and goes
  /// down.
  Cursor seek_down(std::string_view before) const;
  Cursor seek_down(std::string_view before);

 private:
  // A key's share of the slots, between half and full, and its place in a run.
  static constexpr std::size_t kBytesBesideArena = 2 * sizeof(Slot) + sizeof(Entry*);

  static Entry* entry_of(const Slot& slot) { return static_cast<Entry*>(slot.entry); }
  std::size_t slot_of(const HashedKey& key) const;
  Entry* add(std::string_view key, std::size_t capacity);
  void grow();
  void sort_last_run();

  static void prefetch(const Entry* entry);
  static void sort(Run& run);
  static std::size_t lower_bound(const Run& run, std::string_view key);

  std::shared_ptr<SpareMemory> spare_;
  Arena arena_;
  std::vector<Slot> slots_;  // open addressing; a power of two, at most 3/4 full
  int shift_;                // the hash's highest bits are the slot: growing goes through memory in order

  std::size_t size_ = 0;
  std::vector<Run> runs_;  // each sorted, but for the last
  std::size_t unsorted_ = 0;  // keys at the end of the last run
  bool is_sealed_ = false;
  OutcomeExpiry outcomes_;
};

}  // namespace dkv
