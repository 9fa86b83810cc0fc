// Deletes the records of slots that a shard does not own: those that it has given away, and those left by an
// unfinished migration (M9). It works in small steps between client requests.
//
// It also maintains the shard's SlotsNote, from which the next primary learns whether it must search for such
// records, and a replica learns which topology it needs to interpret its records.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/execution/read_errors.hpp"
#include "actors/safety_rule.hpp"

namespace dkv {

/// False if the copy has never migrated a record, or its note says that it has only those of the shard's
/// slots.
bool may_hold_foreign_records(const ShardCopy& copy, const Topology& topology, ShardId shard);
/// Whether the copy's note names a migration that the topology lacks, because the register was rolled back.
bool has_forgotten_migration(const ShardCopy& copy, const Topology& topology, ShardId shard);

class SlotCleaner {
 public:
  /// Starts a pass unless the note says that the shard is clean. `empty_first` is rule M9.
  SlotCleaner(PrimaryState& state, Journal& journal, SafetyRule empty_first);

  /// Starts a pass over all keys, from the first.
  void restart();
  /// No pass is running.
  bool is_clean() const { return is_clean_; }
  /// Runs one step if it is due. Records that are arriving from `source` stay; ShardId{} means that none are.
  /// Requires room in the journal.
  void tick(ShardId source, TimePoint now, Effects& out);
  TimePoint wake_at() const { return is_clean_ || disk_.is_pending() ? kNever : next_step_at_; }

  /// Makes the note say whether the shard has only records of its own slots. Repeated calls cost nothing.
  void write_note(bool has_only_own, Effects& out);
  /// The shard's slots have changed, so the next write_note() must compare again.
  void invalidate_note() { noted_.reset(); }

  /// Empty, or why it makes no progress.
  const std::string& problem() const { return errors_.problem(); }

 private:
  struct Step {
    std::vector<std::string> foreign_keys;
    std::string next_key;  // empty: the pass is complete
  };

  Result<Step> find_foreign(ShardId source);

  PrimaryState& state_;
  Journal& journal_;
  SafetyRule empty_first_;
  bool is_clean_;
  std::string next_key_;
  TimePoint next_step_at_{};
  DiskWait disk_;
  ReadErrors errors_;
  std::optional<bool> noted_;  // the argument of the last write_note()
};

}  // namespace dkv
