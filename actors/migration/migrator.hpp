// Brings a primary's records in line with the topology. It deletes records of slots that the shard does not
// own, then fetches the slots that the shard is to gain, one source at a time. All of a migration's writes
// happen here, and pause while any of the shard's disks is nearly full.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/migration/migration_destination.hpp"
#include "actors/migration/move_rules.hpp"
#include "actors/migration/slot_cleaner.hpp"
#include "messages/condition.hpp"

namespace dkv {

class Migrator {
 public:
  /// Returns a node of this shard whose disk cannot take that many more bytes, or NodeId{}.
  using RoomCheck = std::function<NodeId(std::uint64_t bytes)>;

  Migrator(PrimaryState& state, Journal& journal, std::uint64_t chunk_bytes, const MoveRules& rules,
           RoomCheck node_without_room);

  /// Call after the state's topology has replaced `before`.
  void on_topology(const Topology& before);
  /// Logs the reply's events. A reply that there is no room for is dropped, and requested again later.
  void on_reply(const peer::SlotsReply& reply, TimePoint now, Effects& out);
  /// Does what is due. The work is postponed if `may_write` is false or the journal has no room.
  void tick(TimePoint now, bool may_write, Effects& out);
  TimePoint wake_at() const;

  std::optional<MigrationDestination::Arrived> arrived(Seq commit) const {
    return destination_.arrived(commit);
  }
  MigrationDestination::Progress progress() const { return destination_.progress(); }
  /// Why a migration to this shard is paused, for the operator. Empty if it is not.
  Explanation problem(TimePoint now) const;

 private:
  /// No slot has ever moved. If the register was rolled back, the copy may know better (N8).
  bool is_unused() const { return state_.topology->placement == 0 && cleaner_.is_clean(); }
  ShardId find_next_source() const;
  bool has_lost_slots(const Topology& before) const;
  bool is_copy_still_valid(const Topology& before) const;
  void discard_copy();
  bool has_room() const { return node_without_room_(needed_bytes_) == NodeId{}; }

  PrimaryState& state_;
  Journal& journal_;
  SafetyRule same_placement_;  // M13
  RoomCheck node_without_room_;
  SlotCleaner cleaner_;
  MigrationDestination destination_;
  ShardId next_source_;  // ShardId{}: the shard has all its slots
  TimePoint not_before_{};
  std::uint64_t needed_bytes_ = 0;  // the size of the last reply, if it did not fit
  TimePoint had_room_at_{};
};

}  // namespace dkv
