// Keeps a ShardCopy within the free space of its store: the disk, or a volatile shard's memory quota. See
// "Full disk" in README.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/store/checkpoints.hpp"
#include "actors/store/disk_budget.hpp"

namespace dkv {

/// An in-sync replica that reports its disk space.
struct LowReplica {
  NodeId node;
  std::string name;
  std::size_t primary_nodes = 1;  // that write to its disk
};

class CopyRoom {
 public:
  /// The arguments must outlive it.
  CopyRoom(const Store& store, const Memtables& memtables, const Checkpoints& checkpoints,
           const CopyOptions& options);

  /// Why a write of values of `bytes` is refused, for lack of disk or memory. Removals are still accepted.
  std::optional<Error> refusal(std::size_t bytes = 0) const;
  /// For a volatile primary: the least for_moves() among its in-sync replicas, which take all that it
  /// sends.
  void note_replica_room(std::uint64_t bytes) { replica_room_ = bytes; }
  /// For a durable primary. Their reports are in the ledger.
  void note_low_replicas(std::vector<LowReplica> replicas) { low_replicas_ = std::move(replicas); }
  DiskBudget& disk() { return disk_; }
  const DiskBudget& disk() const { return disk_; }
  /// How many bytes of records from another shard may be added now. It reaches 0 before clients' writes are
  /// refused.
  std::uint64_t for_moves() const;
  /// The free space of the fullest disk among this node and the in-sync replicas. For a durable primary.
  std::uint64_t least_free_space() const;
  /// The disk has less room than the memtables may take, so the log should free what it can.
  bool is_low() const;
  /// This copy's own disk has no room for growth, and checkpoints will not make any. As of the last turn.
  /// Never true of a volatile copy.
  bool is_tight() const { return disk_.is_full(); }
  /// That, or the last checkpoint has failed for lack of space.
  bool is_full() const { return checkpoints_.failures().last.code == Errc::disk_full || is_tight(); }
  /// True at intervals while the disk is low, also if the shard is idle. Then trim the log.
  bool take_trim_due(TimePoint now);
  /// What the log may delete, as far as this copy is concerned.
  TrimLog log_trim(bool is_idle = false) const;
  /// A checkpoint does not fit, and only deletes can change that.
  bool is_stuck() const { return checkpoints_.failures().for_room > 0 && is_tight(); }

  /// Counts an event before it is applied.
  void add_event(std::uint64_t bytes) {
    if (disk_.add_event(bytes)) disk_.raise_claim(store_growth() + bytes);
  }
  /// Call it once the memtables have dropped what a checkpoint has written.
  void on_checkpoint() { disk_.on_checkpoint(store_growth()); }
  /// Call it each turn.
  void tick(TimePoint now);
  /// A checkpoint would free space that is needed.
  bool wants_checkpoint(TimePoint now) const;

 private:
  std::uint64_t store_growth() const;
  std::optional<Error> replica_refusal(std::size_t bytes) const;
  std::optional<Error> memory_refusal(std::size_t bytes) const;

  const Store& store_;
  const Memtables& memtables_;
  const Checkpoints& checkpoints_;
  const CopyOptions& options_;
  DiskBudget disk_;
  std::vector<LowReplica> low_replicas_;
  std::uint64_t replica_room_ = UINT64_MAX;
  std::uint64_t room_ = UINT64_MAX;     // without the claims of other copies
  bool has_just_checkpointed_ = false;  // the log may not have been trimmed yet
  TimePoint trims_at_{};
};

}  // namespace dkv
