// One local copy of a shard's records: a memtable over a frozen memtable over the store. A primary keeps its
// newest state in one, a replica what is committed. Also decides when a memtable is frozen and checkpointed.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "actors/clock/shard_clock.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/copy_health.hpp"
#include "actors/store/disk_budget.hpp"
#include "actors/store/expiry_index.hpp"
#include "actors/store/idle_timer.hpp"
#include "actors/store/memory_share.hpp"
#include "actors/store/memtable.hpp"
#include "actors/store/prefetcher.hpp"
#include "actors/store/record_cache.hpp"
#include "actors/store/reserved/held_outcomes.hpp"
#include "actors/store/reserved/reserved_summary.hpp"
#include "actors/store/store.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct CopyOptions {
  /// The memtable is frozen at this size, …
  std::size_t freeze_bytes = std::size_t{128} << 20;
  /// … or after this much log, so that one hot key does not make recovery long.
  std::uint64_t freeze_log_bytes = std::uint64_t{512} << 20;
  /// Past this in both memtables nothing more is accepted until a checkpoint is through. In all, a copy
  /// takes this and freeze_bytes more: the last checkpoint's memtable is kept as a cache, with what is read
  /// from the store while there is room, and when it is dropped, its memory for the next one.
  std::size_t max_bytes = std::size_t{256} << 20;
  /// Above a large store freeze_bytes and max_bytes are up to so many times as large: see ShardCopy::grow().
  std::uint64_t most_growth = 1;
  /// Caps these sizes, and those of the member's queues.
  std::shared_ptr<MemoryShare> share = std::make_shared<MemoryShare>();
  std::shared_ptr<DiskLedger> ledger = std::make_shared<DiskLedger>();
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
  std::shared_ptr<bool> has_types{};

  SafetyRule exact_release{};         // R27: a release drops only the outcomes that it names
  SafetyRule checkpoints_outcomes{};  // R27: a checkpoint includes the held outcomes
  SafetyRule exports_outcomes{};      // R27: so do snapshots and migrations
  DiskRules disk_rules{};
};

/// A user record as the layers above the store see it.
struct TypedRecord : StoredRecord {
  std::shared_ptr<const std::string> content_type;  ///< nullptr if it has none
};

/// An in-sync replica that reports its disk space.
struct LowReplica {
  NodeId node;
  std::string name;
  std::size_t primary_nodes = 1;  // that write to its disk
};

class ShardCopy {
 public:
  ShardCopy(Address self, std::shared_ptr<Store> store, CopyOptions options);

  /// See Prefetcher for these.
  bool prepare(const rpc::Request& request, DiskWait& wait) {
    cache_.set_bypassed(wait.has_waited());
    return prefetcher_.prepare(request, memtables(), reserved_, wait);
  }
  bool prepare(std::span<const HashedKey> records, std::span<const HashedKey> heads, DiskWait& wait) {
    return prefetcher_.prepare(records, heads, memtables(), wait);
  }
  void prefetch(std::span<const rpc::Request* const> requests) {
    prefetcher_.prefetch(requests, memtables(), reserved_);
  }
  void handle(const PagesLoaded& message) { prefetcher_.disk().on_loaded(message); }

  /// The newest record of a key, without a value of more than `most_bytes`. Errors: corrupt, io_error.
  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes = SIZE_MAX);
  /// Like get(), with the content type. Costs a second lookup if has_types().
  Result<std::optional<TypedRecord>> get_typed(std::string_view key, std::size_t most_bytes = SIZE_MAX);
  struct Presence {
    std::optional<Position> version;  // of the record, where there is one
    /// The event that made it so, when that is still in a memtable; else zero: it is in the store, and
    /// so committed.
    Seq changed;
    std::uint64_t expires_ms = 0;
  };
  Result<Presence> look_up(std::string_view key, Store::Check check);
  /// The type of a key's value of that version; nullptr where it has none. Errors as get().
  Result<std::shared_ptr<const std::string>> type_of(std::string_view key, Position version);
  /// Whether any value may have a type: else nobody need look for one. It stays so until the next start.
  bool has_types() const { return reserved_.has_types(); }
  /// One is about to be written.
  void expect_types() { reserved_.expect_types(); }
  HighestNumbers& highest_numbers() { return reserved_.highest_numbers(); }
  /// Kept in memory on every copy, so that a new primary reads nothing to find its locks.
  const Result<TransactionRecords>& transactions() const { return reserved_.transactions(); }
  const LeaseIndex& leases() const { return reserved_.leases(); }
  /// Like get(), which does not see held outcomes. Requires is_outcome_key(key).
  Result<std::optional<StoredRecord>> get_outcome(std::string_view key);
  const HeldOutcomes& held_outcomes() const { return held_; }
  /// Makes the held outcomes visible to scans. Call it before a scan whose records must be complete.
  void expose_outcomes();
  /// A get as a client sees it; `version` is set for a removed key too, while its removal is in a
  /// memtable. `room`: the bytes that values of this reply may still take; reduced. A record whose time is
  /// over is answered like any other, or, where `expired` is given, that is set instead: its primary removes
  /// it.
  OperationResult read(const Operation& operation, std::size_t& room, TimePoint now, bool* expired = nullptr);
  /// Takes one event; those at or below store_applied() are skipped.
  void apply(const Event& event, Position position);
  /// Takes all events of a frame.
  void apply(const FrameView& frame);

  /// Calls `visit` with every record from `from` on, in key order, until it returns false: the newest state.
  /// Errors as get(); `visit` may have been called before.
  using Visitor = Store::Visitor;
  /// With `wait`, a scan that lacks a page ends early and leaves it pending. Then discard what was visited,
  /// and scan again once it is over.
  Result<void> scan(std::string_view from, const Visitor& visit, DiskWait* wait = nullptr);
  /// The same, up from `from`, or down from before it (from the end when it is empty), and with the keys too
  /// that are passed over because they have been removed, of which there may be any number: until `pass`
  /// returns false. Where `wants` is given, those that it does not want are passed over too, unread.
  enum class Direction : std::uint8_t { up, down };
  using Passer = std::function<bool(std::string_view key)>;
  Result<void> scan(std::string_view from, Direction direction, const Visitor& visit, const Passer& pass,
                    const Passer& wants = {}, DiskWait* wait = nullptr);
  /// Store::scan_expiries(), which sees no memtable. It uses `wait` as scan() does.
  Result<void> scan_expiries(const Expiry& after, const Store::ExpiryVisitor& visit, DiskWait& wait);
  /// Valid until the next call that takes Effects.
  Memtables memtables() const { return {active_.get(), frozen_.get(), cache_.table()}; }

  /// How many there are, about: those that are still in memory only are left out.
  std::uint64_t records() { return store_->records(); }
  /// See usage_estimate.hpp. `shard` is this one.
  ShardUsage usage(const SlotMap& slots, ShardId shard);

  const ShardClock& clock() const { return *options_.clock; }
  /// By the shard's clock, in milliseconds.
  std::uint64_t wall_ms(TimePoint now) const { return in_ms(clock().at(now)); }
  ExpiryIndex& expiries() { return expiries_; }

  /// What the memtables take that are not in the store yet.
  std::size_t unwritten_bytes() const;
  /// No room for more before a checkpoint is through.
  bool full() const;
  const MemoryShare& share() const { return *options_.share; }
  /// The memtables exceed the copy's share, and a checkpoint is about to make room.
  bool awaits_memory() const { return unwritten_bytes() >= share().unwritten.bytes() && retry_at_ == kNever; }
  /// When a write that has just been applied is to be answered: at once (in the past), or, while a checkpoint
  /// is under way, so much later that writers who wait for their answers leave room until it is through.
  TimePoint answer_at() const;
  /// What the store held when it was opened, or after the last checkpoint.
  Position store_applied() const { return store_applied_; }
  /// Of the store as it was opened: events up to this one may be in it, and so have been committed, whatever
  /// the log knows of commit. Nothing may be read before they all are in this copy.
  Position store_reached() const { return store_reached_; }
  /// The last event taken.
  Position last() const { return last_; }
  /// As SlotsNote has it.
  std::uint64_t moved_by() const { return reserved_.moved_by(); }
  /// False if the note could not be read. Then moved_by() may be too low.
  bool knows_moves() const { return !reserved_.note_error(); }
  /// The store is a state of the shard, opened or copied: reads its size and its ReservedSummary.
  void read_note();
  /// Why a write of values of `bytes` is refused, for lack of disk or memory. Removals are still accepted.
  std::optional<Error> no_room_to_add(std::size_t bytes = 0) const;
  /// For a volatile primary: the least room_for_moves() among its in-sync replicas, which take all that it
  /// sends.
  void note_replica_room(std::uint64_t bytes) { replica_room_ = bytes; }
  /// For a durable primary. Their reports are in the ledger.
  void note_low_replicas(std::vector<LowReplica> replicas) { low_replicas_ = std::move(replicas); }
  DiskBudget& disk() { return disk_; }
  const DiskBudget& disk() const { return disk_; }
  /// How many bytes of records from another shard may be added now. It reaches 0 before clients' writes are
  /// refused.
  std::uint64_t room_for_moves() const;
  /// The disk does not take what memory may: the log is to give back what it can.
  bool disk_is_low() const {
    return room_ < std::max(options_.max_bytes * growth_, options_.is_volatile ? 0 : kScarceRoomBytes);
  }
  /// This copy's own disk has no room for growth, and checkpoints will not make any. As of the last turn.
  /// Never true of a volatile copy.
  bool disk_is_tight() const { return disk_.is_full(); }
  /// That, or the last checkpoint has failed for lack of space.
  bool disk_is_full() const { return failure_.code == Errc::disk_full || disk_is_tight(); }
  /// True at intervals while the disk is low, also if the shard is idle. Then trim the log.
  bool take_trim_due(TimePoint now);
  /// What the log may delete, as far as this copy is concerned.
  TrimLog log_trim(bool is_idle = false) const;
  /// Empty, or why checkpoints fail.
  const std::string& problem() const { return failure_.message; }
  /// Checkpoints fail again and again, not for want of room, or the store cannot even be read any more.
  bool store_has_failed() const { return failures_ >= kMostFailures; }
  /// Checkpoints fail because of damage, and memory is full. Reads still work.
  bool is_full_for_good() const { return failure_.code == Errc::corrupt && full(); }
  CopyHealth& health() const { return *options_.health; }

  /// Forgets what is in memory: the store is being emptied. Until restart() nothing is written to it.
  void drop(Effects& out);
  /// The store's records are those of another copy, or none yet; its events follow `at`.
  void restart(Position at);
  /// A memtable waits for its checkpoint, or for that to come through.
  bool is_frozen() const { return frozen_ != nullptr; }
  /// The store is being written.
  bool is_writing() const { return writing_; }
  /// What the store will hold once the checkpoint that is under way is through.
  Position store_will_have() const { return writing_ ? frozen_last_ : store_applied_; }

  /// At the end of a turn: freezes and checkpoints when it is time, or when `now_please`. Only committed
  /// records may go to the store: a frozen memtable waits until `commit` covers it.
  void end_turn(Seq commit, TimePoint now, Effects& out, bool now_please = false);
  /// After end_turn(), if the copy is complete. True if the shard is idle and the store has everything:
  /// memory is released, the checkpoint actor gets ShardIdle, and the caller should trim the log.
  bool settle_if_idle(TimePoint now, Effects& out);
  TimePoint wake_at() const {
    return writing_ || dropped_ ? retry_at_ : std::min(retry_at_, idle_.wake_at());
  }
  /// The next end_turn() checkpoints, if it can and the store lacks `upto`.
  void request_checkpoint(Seq upto) { requested_upto_ = upto; }
  void handle(const CheckpointWritten& message, Effects& out);
  void handle(const CheckpointFailed& message, TimePoint now);

  Store& store() { return *store_; }
  ShardMeasures& measures() { return *options_.measures; }

 private:
  static constexpr int kMostFailures = 3;

  std::size_t active_bytes() const { return active_->bytes() + expiries_.active_bytes(); }
  std::size_t freeze_bytes() const { return share().memtable.cap(options_.freeze_bytes * growth_); }
  std::size_t max_bytes() const { return share().unwritten.cap(options_.max_bytes * growth_); }

  void put_outcome(const Event& event, Position version);
  void remove_reserved(const Event& event, Position position);

  /// Returns `error`, after noting it if it is damage.
  const Error& noted(const Error& error) const;
  void load_summary();
  void load_transactions();
  void load_leases();
  void grow();
  // In shard_copy_memory.cpp.
  std::shared_ptr<SpareMemory> new_spare() const;
  void tend_memory(TimePoint now, Effects& out);
  void release_memory(bool with_cache, Effects& out);
  void charge_overdraft();
  std::optional<Error> no_memory_to_add(std::size_t bytes) const;

  // In shard_copy_disk.cpp.
  std::uint64_t store_growth() const;
  void look_for_room(TimePoint now);
  std::optional<Error> no_room_on_replicas(std::size_t bytes) const;
  bool needs_checkpoint_for_room(TimePoint now) const;
  void merge_memtables(Effects& out);
  bool is_stuck_for_room() const { return failures_for_room_ > 0 && disk_is_tight(); }

  double room_taken() const;
  std::size_t cache_limit() const;

  Address checkpoint_;
  std::shared_ptr<Store> store_;
  CopyOptions options_;
  std::uint64_t growth_ = 1;
  std::uint64_t shared_page_bytes_ = 0;
  DiskBudget disk_{*store_, options_.is_volatile ? std::make_shared<DiskLedger>() : options_.ledger,
                   options_.disk_rules};
  std::vector<LowReplica> low_replicas_;
  IdleTimer idle_{options_.idle_after};
  bool is_cache_unused_ = false;                           // in the period that made the shard idle
  std::size_t memtable_share_ = share().memtable.bytes();  // at the last turn
  MemoryCharge overdraft_{share().overdraft};
  std::shared_ptr<SpareMemory> spare_;
  std::shared_ptr<Memtable> active_;
  std::shared_ptr<Memtable> frozen_;
  HeldOutcomes held_;  // newer than active_
  RecordCache cache_{checkpoint_};
  Prefetcher prefetcher_;
  ExpiryIndex expiries_{clock()};
  std::vector<HashedKey> to_write_;  // of apply(); kept for its memory
  Position frozen_last_;
  Seq requested_upto_;
  TimePoint frozen_at_ = kNever;                         // when its checkpoint could begin, last
  std::chrono::duration<double> checkpoint_per_byte_{};  // what the last one took
  bool writing_ = false;
  bool dropped_ = false;
  TimePoint retry_at_ = kNever;  // after a failure
  std::uint64_t log_bytes_ = 0;  // since the last freeze
  std::uint64_t frozen_log_bytes_ = 0;
  Position store_applied_;
  Position store_reached_;
  Position last_;
  ReservedSummary reserved_;
  Error failure_{Errc::ok, {}};  // of the last checkpoint
  int failures_ = 0;             // in a row
  int failures_for_room_ = 0;    // likewise
  bool has_removals_ = false;           // in active_
  bool has_just_checkpointed_ = false;  // the log may not have been trimmed yet
  std::uint64_t replica_room_ = UINT64_MAX;
  std::uint64_t room_ = UINT64_MAX;  // without the claims of other copies
  TimePoint log_is_trimmed_at_{};    // after a checkpoint: by then
  TimePoint trims_at_{};
  TimePoint reloads_at_{};  // the reserved records that could not be read
};

}  // namespace dkv
