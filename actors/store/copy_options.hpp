// The limits of a ShardCopy, and what it shares with the rest of its node.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "actors/clock/shard_clock.hpp"
#include "actors/runtime/measures.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/copy_health.hpp"
#include "actors/store/disk_budget.hpp"
#include "actors/store/memory_share.hpp"

namespace dkv {

class TypedSlots;

struct CopyOptions {
  /// A checkpoint starts when the memtable has this size.
  std::size_t freeze_bytes = std::size_t{128} << 20;
  /// It also starts after this much log, so that one hot key does not make recovery long.
  std::uint64_t freeze_log_bytes = std::uint64_t{512} << 20;
  /// With this much in both memtables, writes are refused until a checkpoint ends. Together with its
  /// RecordCache, a copy takes this and freeze_bytes more.
  std::size_t max_bytes = std::size_t{256} << 20;
  /// The maximum factor by which freeze_bytes and max_bytes grow above a large store.
  std::uint64_t most_growth = 1;
  /// Caps these sizes, and those of the member's queues.
  std::shared_ptr<MemoryShare> share = std::make_shared<MemoryShare>();
  std::shared_ptr<DiskLedger> ledger = std::make_shared<DiskLedger>();
  /// Blocks that another thread prepares while the log is replayed. May be null.
  std::shared_ptr<SpareMemory> replay_memory{};
  /// After this long without writes the copy checkpoints and releases memory. Zero: never.
  Duration idle_after{};
  /// By which records expire.
  std::shared_ptr<ShardClock> clock = std::make_shared<ShardClock>();
  std::shared_ptr<ShardMeasures> measures = std::make_shared<ShardMeasures>();
  /// Told of every Errc::corrupt that the store returns.
  std::shared_ptr<CopyHealth> health = std::make_shared<CopyHealth>();
  /// The node has reader actors. Without them, reads wait for the disk on the member's thread.
  bool has_readers = false;
  /// The store and the log are in memory, and count against MemoryShare::volatile_data.
  bool is_volatile = false;
  /// See ReservedSummary.
  std::shared_ptr<TypedSlots> typed_slots{};

  SafetyRule exact_release{};         // R27: a release drops only the outcomes that it names
  SafetyRule checkpoints_outcomes{};  // R27: a checkpoint includes the held outcomes
  SafetyRule exports_outcomes{};      // R27: so do snapshots and migrations
  DiskRules disk_rules{};
};

/// The sizes of a copy's memtables, which depend on its store and on its share of the node's memory.
class MemtableLimits {
 public:
  /// `options` must outlive it.
  explicit MemtableLimits(const CopyOptions& options) : options_(options) {}

  /// Takes Store::shared_pages(). With ten million keys a checkpoint of 128 MiB writes 2 GiB of pages. So a
  /// memtable grows until it is larger than the pages that its checkpoint may write.
  void set_store_bytes(std::uint64_t bytes) {
    store_bytes_ = bytes;
    const std::uint64_t wanted = 1 + bytes / std::max<std::size_t>(1, options_.freeze_bytes);
    growth_ = std::clamp<std::uint64_t>(wanted, 1, options_.most_growth);
  }
  std::uint64_t store_bytes() const { return store_bytes_; }
  std::uint64_t growth() const { return growth_; }
  std::size_t freeze_bytes() const { return options_.share->memtable.cap(options_.freeze_bytes * growth_); }
  std::size_t max_bytes() const { return options_.share->unwritten.cap(options_.max_bytes * growth_); }

 private:
  const CopyOptions& options_;
  std::uint64_t store_bytes_ = 0;
  std::uint64_t growth_ = 1;
};

}  // namespace dkv
