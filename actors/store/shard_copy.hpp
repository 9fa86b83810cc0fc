// One local copy of a shard's records. A primary keeps its newest state in one, a replica what is committed.
// It owns the parts that callers use, and passes each event and each turn to them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "actors/store/checkpoints.hpp"
#include "actors/store/copy_options.hpp"
#include "actors/store/copy_records.hpp"
#include "actors/store/copy_room.hpp"
#include "actors/store/idle_timer.hpp"
#include "actors/store/write_throttle.hpp"

namespace dkv {

class ShardCopy {
 public:
  ShardCopy(Address self, std::shared_ptr<Store> store, CopyOptions options);

  // The parts stay in place when the copy is moved.
  Store& store() const { return *store_; }
  Memtables& memtables() const { return *memtables_; }
  Checkpoints& checkpoints() const { return *checkpoints_; }
  ReservedSummary& reserved() const { return *reserved_; }
  Prefetcher& prefetcher() const { return *prefetcher_; }
  CopyRecords& records() const { return *records_; }
  CopyRoom& room() const { return *room_; }
  WriteThrottle& throttle() const { return *throttle_; }

  const ShardClock& clock() const { return *options_->clock; }
  /// By the shard's clock, in milliseconds.
  std::uint64_t wall_ms(TimePoint now) const { return in_ms(clock().at(now)); }
  const MemoryShare& share() const { return *options_->share; }
  CopyHealth& health() const { return *options_->health; }
  ShardMeasures& measures() const { return *options_->measures; }

  /// Takes one event, unless the store has it already.
  void apply(const Event& event, Position position) { apply(event, HashedKey(event.key), position); }
  /// Takes all events of a frame.
  void apply(const FrameView& frame);
  /// The last event taken.
  Position last() const { return last_; }

  /// At the end of a turn: freezes and checkpoints when it is time, or when `now_please`. Only committed
  /// records may go to the store: a frozen memtable waits until `commit` covers it.
  void end_turn(Seq commit, TimePoint now, Effects& out, bool now_please = false);
  /// After end_turn(), if the copy is complete. True if the shard is idle and the store has everything:
  /// memory is released, the checkpoint actor gets ShardIdle, and the caller should trim the log.
  bool settle_if_idle(TimePoint now, Effects& out);
  TimePoint wake_at() const;
  void handle(const CheckpointWritten& message, Effects& out);
  void handle(const CheckpointFailed& message, TimePoint now);

  /// Forgets what is in memory: the store is being emptied. Until restart() nothing is written to it.
  void drop(Effects& out);
  /// The store's records are those of another copy, or none yet; its events follow `at`.
  void restart(Position at);
  /// The store holds a complete snapshot now: reads its size and its ReservedSummary.
  void reload();

 private:
  void apply(const Event& event, const HashedKey& key, Position position);
  void load_summary();
  void load_transactions();
  void load_leases();
  void reload_unreadable(TimePoint now);
  void measure_store();
  void tend_memory(TimePoint now, Effects& out);
  void tend_checkpoints(Seq commit, TimePoint now, bool now_please, Effects& out);

  Address checkpoint_actor_;
  std::shared_ptr<Store> store_;
  std::unique_ptr<const CopyOptions> options_;
  std::unique_ptr<Memtables> memtables_;
  std::unique_ptr<Checkpoints> checkpoints_;
  std::unique_ptr<ReservedSummary> reserved_;
  std::unique_ptr<Prefetcher> prefetcher_;
  std::unique_ptr<CopyRecords> records_;
  std::unique_ptr<CopyRoom> room_;
  std::unique_ptr<WriteThrottle> throttle_;
  Position last_;
  Seq last_at_turn_end_;
  IdleTimer idle_{options_->idle_after};
  bool is_cache_unused_ = false;                           // in the period that made the shard idle
  std::size_t memtable_share_ = share().memtable.bytes();  // at the last turn
  std::vector<HashedKey> to_write_;                        // of apply(); kept for its memory
  TimePoint reloads_at_{};                                 // the reserved records that could not be read
};

}  // namespace dkv
