// The store behind a shard: its records as of the last checkpoint. Pluggable; LmdbStore is the default,
// MemoryStore keeps nothing over a restart. One thread reads (the member's), one writes (the checkpoint
// actor's), at the same time.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/import.hpp"
#include "actors/store/disk_level.hpp"
#include "actors/store/memtable.hpp"
#include "actors/store/uncached.hpp"
#include "messages/ids.hpp"
#include "messages/peer/records.hpp"
#include "messages/result.hpp"

namespace dkv {

struct StoredRecord {
  Position version;
  std::size_t size = 0;  // of the value
  std::string value;     // empty where it is larger than was asked for
  std::uint64_t expires_ms = 0;

  static StoredRecord of(const RecordView& record, std::size_t most_bytes) {
    const bool fits = record.value.size() <= most_bytes;
    return {record.version, record.value.size(), std::string(fits ? record.value : ""), record.expires_ms};
  }
};

/// All of a record but its key and value.
struct RecordHead {
  Position version;
  std::uint64_t expires_ms = 0;
  std::size_t size = 0;  // of the value
  bool operator==(const RecordHead&) const = default;
};

/// When a key's record expires, in milliseconds since 1970. In the order of that.
struct Expiry {
  std::uint64_t at_ms = 0;
  std::string key;
  auto operator<=>(const Expiry&) const = default;
};

/// What a store keeps for its Scrubber.
struct ScrubProgress {
  std::uint64_t completed_ms = 0;  // Unix time at which the last pass ended; 0: none
  std::string resume_at;           // of an unfinished pass; empty: there is none
  bool operator==(const ScrubProgress&) const = default;
};

struct ScrubStep {
  std::string resume_at;    // for the next step; empty: the pass is complete
  std::uint64_t bytes = 0;  // that were read
};

class StoreSpace;

class Store {
 public:
  virtual ~Store() = default;

  /// The record, or nothing; a value of more than `most_bytes` is left out, and costs nothing. Errors:
  /// corrupt (the record is damaged, or the store cannot be sure that there is none), io_error.
  virtual Result<std::optional<StoredRecord>> get(std::string_view key,
                                                  std::size_t most_bytes = SIZE_MAX) = 0;
  /// How a record's key and header are verified. `record` is as sure as get(), so a large value that was
  /// written without a head checksum is read, once. `header` then relies on a one-byte check instead.
  enum class Check : std::uint8_t { record, header };
  /// Of the key's record, or nothing. Errors as get().
  virtual Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) = 0;
  /// These keys will be read next: a store may fetch their memory all at once. Nothing but speed depends on
  /// it. Returns how many records it has fetched.
  ///
  /// With `missing`, here and below, the store does not wait for the disk, but adds the pages that it lacks.
  /// The first `whole_records` keys are for get(), the others for head_of() with `check`.
  virtual std::size_t prefetch(std::span<const std::string_view> /*keys*/, std::size_t /*whole_records*/ = 0,
                               Uncached* /*missing*/ = nullptr, Check /*check*/ = Check::header) {
    return 0;
  }
  /// The reader has finished a batch: give up the snapshot that its reads shared, so that its pages can
  /// be used again. Until then the writer cannot open the store anew, which an error may take.
  virtual void end_batch() {}
  /// A running total of the bytes that reads have verified by a record's checksum. The reader's thread.
  virtual std::uint64_t checked_bytes() const { return 0; }
  /// Large records get a head checksum from now on, which 0.2.0 cannot read. Any thread.
  virtual void enable_head_checksums() {}
  /// Whether values are compressed from now on, which 0.4.0 cannot read. A compaction converts those that are
  /// stored. Any thread.
  virtual void set_compression(bool /*is_on*/) {}
  enum class Step : std::uint8_t { show, show_head, skip, stop };
  /// What is to be done with a key's record: one that is skipped is not read. After `show_head` it is
  /// verified as by Check::record, and the visitor may use only the size of its value.
  using Chooser = std::function<Step(std::string_view key)>;
  /// The record is valid only during the call.
  using Visitor = std::function<bool(const RecordView&)>;
  /// Goes through the records until `choose` says so or `visit` returns false: up from `from`, or down from
  /// before it (from the end if it is empty). On a snapshot of its own. It ends early, and without an error,
  /// if it adds to `missing`. Errors as get().
  virtual Result<void> scan_cached(std::string_view from, bool is_up, const Chooser& choose,
                                   const Visitor& visit, Uncached* missing) = 0;
  /// Upwards, and it waits for the disk.
  virtual Result<void> scan(std::string_view from, const Chooser& choose, const Visitor& visit) {
    return scan_cached(from, true, choose, visit, nullptr);
  }
  /// Shows all.
  Result<void> scan(std::string_view from, const Visitor& visit) {
    return scan(
        from, [](std::string_view) { return Step::show; }, visit);
  }

  /// Calls `visit` with the expiry of every record that has one, from behind `after` on, in their order,
  /// until it returns false. `missing` and errors as in scan_cached().
  using ExpiryVisitor = std::function<bool(std::uint64_t at_ms, std::string_view key)>;
  virtual Result<void> scan_expiries(const Expiry& after, const ExpiryVisitor& visit,
                                     Uncached* missing = nullptr) = 0;

  /// The last event that the store contains; it contains all before it too.
  virtual Position applied() const = 0;
  /// It may contain events up to this one: applied(), or further when the last write() was cut short. As it
  /// was when the store was opened or last written; any thread, but not while the writer is at work.
  virtual Position reached() const = 0;
  /// Writes all of a memtable, and at its end `applied`; durable on return. The writer's thread only. A
  /// failure (disk_full, io_error, corrupt) or a crash may leave some of its records written, and
  /// `applied` as it was: whoever reads has them all in a memtable above, or in the log, which is replayed
  /// from `applied` on. After `unavailable` nothing can be read either: the store could not be opened again
  /// after an error.
  /// It also drops the outcomes up to the memtable's horizon: several million at most, and none
  /// during a compaction.
  virtual Result<void> write(const Memtable& memtable, Position applied) = 0;
  /// Writes are arriving, and the next checkpoint is due when `fill` reaches 1. Only speed depends on it. The
  /// reader's thread.
  virtual void note_writes(double /*fill*/) {}

  /// Null for a store without a file. Any thread.
  virtual StoreSpace* space() { return nullptr; }
  /// How much can be written, about, until the disk is so full that only removals should be taken: what is
  /// left is for them, and for the checkpoint that makes room of them. The reader's thread.
  virtual std::uint64_t room() const { return UINT64_MAX; }
  /// room(), and what lies below it. The reader's thread.
  virtual DiskLevel disk_level() const { return {room(), room()}; }
  /// What deleted records took, as far as the store can fill it again. May be 0 while the disk has room.
  virtual std::uint64_t reusable_bytes() const { return 0; }

  /// How many there are, about; 0 where that is not known. The reader's thread.
  virtual std::uint64_t records() { return 0; }
  /// The space that they take, without free space and without compression. The reader's thread.
  virtual std::uint64_t bytes() { return 0; }
  /// What the outcomes of idempotent writes take from room(); 0 where that is not known.
  virtual std::uint64_t outcome_bytes() const { return 0; }
  /// What the pages take on which records lie side by side. A checkpoint of random keys writes nearly all of
  /// them anew, however few it brings. 0: it writes only what is new. The reader's thread.
  virtual std::uint64_t shared_pages() { return 0; }

  // ---- scrubs. The writer's thread only.

  /// `direct` reads the disk itself, and leaves the page cache as it is.
  enum class ScrubReads : std::uint8_t { direct, cached };
  /// Checks the next MiB or so of the store. An empty `resume_at` starts a pass. The store may be written
  /// between steps. Errors: corrupt; any other says nothing about the data, and the step can be repeated.
  virtual Result<ScrubStep> scrub(std::string_view /*resume_at*/, ScrubReads) { return ScrubStep{}; }
  /// The progress is only a hint. If it is lost or damaged, a new pass starts.
  virtual ScrubProgress load_scrub_progress() { return {}; }
  virtual void save_scrub_progress(const ScrubProgress&) {}

  // ---- a copy from elsewhere. The writer's thread only; each call is one atomic, durable step. Errors:
  // disk_full, io_error, corrupt, unavailable; it may be written all the same.

  /// Removes every record: from now on the store is being filled, and its events follow `at`.
  virtual Result<void> begin_import(Position at) = 0;
  /// Adds a chunk, all records of its range as of `at`, which must not be below applied(): else a delete
  /// that has been written would be undone. `next_key`: where the next one begins; empty: this was the last.
  virtual Result<void> import(const std::vector<RecordView>& records, std::string_view next_key,
                              Position at) = 0;
  /// Nothing when the store is whole. Any thread, but not while the writer is at work.
  virtual std::optional<Import> importing() const = 0;
};

}  // namespace dkv
