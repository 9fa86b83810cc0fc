// Reads a ShardCopy's newest records: from its memtables, or else from its store. It reports damage to the
// copy's CopyHealth.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "actors/store/checkpoints.hpp"
#include "actors/store/prefetcher.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// A user record as the layers above the store see it.
struct TypedRecord : StoredRecord {
  std::shared_ptr<const std::string> content_type;  ///< nullptr if it has none
};

class CopyRecords {
 public:
  /// The arguments must outlive it.
  CopyRecords(Store& store, Memtables& memtables, const Checkpoints& checkpoints,
              const ReservedSummary& reserved, Prefetcher& prefetcher, const CopyOptions& options)
      : store_(store),
        memtables_(memtables),
        checkpoints_(checkpoints),
        reserved_(reserved),
        prefetcher_(prefetcher),
        options_(options) {}

  /// The newest record of a key, without a value of more than `most_bytes`. Errors: corrupt, io_error.
  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes = SIZE_MAX);
  /// Like get(), with the content type. That may cost a second lookup.
  Result<std::optional<TypedRecord>> get_typed(std::string_view key, std::size_t most_bytes = SIZE_MAX);
  struct Presence {
    std::optional<Position> version;  // of the record, where there is one
    /// The event that made it so, when that is still in a memtable; else zero: it is in the store, and
    /// so committed.
    Seq changed;
    std::uint64_t expires_ms = 0;
    std::size_t size = 0;  // of the value
  };
  Result<Presence> look_up(std::string_view key, Store::Check check);
  /// The type of a key's value of that version; nullptr where it has none. Errors as get().
  Result<std::shared_ptr<const std::string>> type_of(std::string_view key, Position version);
  /// Like get(), which does not see held outcomes. Requires is_outcome_key(key).
  Result<std::optional<StoredRecord>> get_outcome(std::string_view key);
  /// A get as a client sees it; `version` is set for a removed key too, while its removal is in a
  /// memtable. `room`: the bytes that values of this reply may still take; reduced. A record whose time is
  /// over is answered like any other, or, where `expired` is given, that is set instead: its primary removes
  /// it.
  OperationResult read(const Operation& operation, std::size_t& room, TimePoint now, bool* expired = nullptr);

  /// Calls `visit` with every record from `from` on, in key order, until it returns false: the newest state.
  /// Errors as get(); `visit` may have been called before.
  using Visitor = Store::Visitor;
  /// With `wait`, a scan that lacks a page ends early and leaves it pending. Then discard what was visited,
  /// and scan again once it is over.
  Result<void> scan(std::string_view from, const Visitor& visit, DiskWait* wait = nullptr);
  /// The same, up from `from`, or down from before it (from the end when it is empty), and with the keys too
  /// that are passed over because they have been removed, of which there may be any number: until `pass`
  /// returns false. Where `wants` is given, those that it does not want are passed over too, unread.
  /// Long stretches of removed keys may be skipped without `pass`. With Values::sizes, `visit` may use only
  /// the size of a value, and a large one is not read.
  enum class Direction : std::uint8_t { up, down };
  enum class Values : std::uint8_t { whole, sizes };
  using Passer = std::function<bool(std::string_view key)>;
  Result<void> scan(std::string_view from, Direction direction, const Visitor& visit, const Passer& pass,
                    const Passer& wants = {}, DiskWait* wait = nullptr, Values values = Values::whole);
  /// Store::scan_expiries(), which sees no memtable. It uses `wait` as scan() does.
  Result<void> scan_expiries(const Expiry& after, const Store::ExpiryVisitor& visit, DiskWait& wait);

  /// See usage_estimate.hpp. `shard` is this one.
  ShardUsage usage(const SlotMap& slots, ShardId shard);
  /// See Store::checked_bytes().
  std::uint64_t checked_bytes() const { return store_.checked_bytes(); }
  /// A running total of what reads have cost, in bytes: values that were verified or copied, and
  /// kWorkPerScannedKey for each key that a scan has met.
  std::uint64_t work() const { return work_ + fetched_bytes_ + checked_bytes(); }
  static constexpr std::uint64_t kWorkPerScannedKey = 1024;
  /// A running total of the values that get() has returned.
  std::uint64_t fetched_bytes() const { return fetched_bytes_; }
  /// Likewise of the large values that look_up() has verified whole, because they have no head checksum. The
  /// store remembers that.
  std::uint64_t once_verified_bytes() const { return once_verified_bytes_; }
  /// The number of gets since the last call.
  std::uint64_t take_reads() { return std::exchange(reads_, 0); }

 private:
  /// Returns hit(head, take_value, record), miss() or fail(error). Only a value of up to `most_bytes` may be
  /// taken. `record` is null unless it is in a memtable or the cache.
  template <class Hit, class Miss, class Fail>
  auto find(std::string_view key, std::size_t most_bytes, const Hit& hit, const Miss& miss, const Fail& fail);
  /// Like type_of(), but uses the note of that `record`, or takes one.
  Result<TypeNotes::Type> type_of(std::string_view key, Position version, const Record* record);
  /// Returns `error`, after noting it if it is damage.
  const Error& noted(const Error& error) const;

  Store& store_;
  Memtables& memtables_;
  const Checkpoints& checkpoints_;
  const ReservedSummary& reserved_;
  Prefetcher& prefetcher_;
  const CopyOptions& options_;
  std::uint64_t reads_ = 0;
  std::uint64_t work_ = 0;  // of read() and scans
  std::uint64_t fetched_bytes_ = 0;
  std::uint64_t once_verified_bytes_ = 0;
};

}  // namespace dkv
