#include "actors/migration/migrator.hpp"

#include <algorithm>

#include "actors/migration/moving_slots.hpp"

namespace dkv {

namespace {
// How often a paused migration checks whether it can write again.
constexpr Duration kPausedInterval = 100ms;
// A shorter lack of room is not reported, because a checkpoint may be about to end it.
constexpr Duration kReportPauseAfter = 1s;
}  // namespace

Migrator::Migrator(PrimaryState& state, Journal& journal, std::uint64_t chunk_bytes, const MoveRules& rules,
                   RoomCheck node_without_room)
    : state_(state),
      journal_(journal),
      same_placement_(rules.same_placement),
      node_without_room_(std::move(node_without_room)),
      cleaner_(state, journal, rules.empty_first),
      destination_(state.self, chunk_bytes, rules),
      next_source_(find_next_source()) {}

void Migrator::on_topology(const Topology& before) {
  next_source_ = find_next_source();
  if (has_lost_slots(before)) cleaner_.restart();
  const std::uint64_t placement = state_.topology->placement;
  if (state_.shard->gained != before.find_shard(state_.self.shard)->gained) {
    destination_.end();
    cleaner_.invalidate_note();
    state_.copy.memtables().expiries().rewind();  // M14: the new records may expire here now
  } else if (destination_.is_active() && destination_.placement() != placement) {
    if (is_copy_still_valid(before)) {
      destination_.continue_under(placement);
    } else {
      discard_copy();
    }
  }
}

ShardId Migrator::find_next_source() const {
  const Topology& topology = *state_.topology;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology.goal[slot] == state_.self.shard && topology.slots[slot] != state_.self.shard)
      return topology.slots[slot];
  }
  return {};
}

bool Migrator::has_lost_slots(const Topology& before) const {
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (before.slots[slot] == state_.self.shard && state_.topology->slots[slot] != state_.self.shard)
      return true;
  }
  return false;
}

bool Migrator::is_copy_still_valid(const Topology& before) const {
  // A source of an earlier release does not keep M13, and may have replied under a placement in between.
  if (state_.topology->version != before.version + 1 && same_placement_) return false;
  const ShardId from = destination_.source();
  const ShardId to = state_.self.shard;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (is_slot_moving(before, slot, from, to) != is_slot_moving(*state_.topology, slot, from, to))
      return false;
  }
  return true;
}

void Migrator::discard_copy() {
  destination_.end();
  cleaner_.restart();
}

void Migrator::tick(TimePoint now, bool may_write, Effects& out) {
  if (is_unused() || now < not_before_) return;
  if (!may_write || journal_.backpressure()) {
    not_before_ = now + kPausedInterval;
    return;
  }
  cleaner_.tick(destination_.source(), now, out);
  if (!destination_.is_active() && cleaner_.is_clean()) {  // M9
    const bool has_all_slots = next_source_ == ShardId{};
    if (!has_all_slots) destination_.begin(next_source_, state_.topology->placement, state_.epoch.value, now);
    needed_bytes_ = 0;
    cleaner_.write_note(has_all_slots, out);
  }
  if (destination_.is_active() && !has_room()) {
    not_before_ = now + kPausedInterval;
    return;
  }
  had_room_at_ = now;
  destination_.tick(*state_.topology, now, out);
}

TimePoint Migrator::wake_at() const {
  if (is_unused()) return kNever;
  return std::max(not_before_, std::min(destination_.wake_at(), cleaner_.wake_at()));
}

void Migrator::on_reply(const peer::SlotsReply& reply, TimePoint now, Effects& out) {
  if (journal_.backpressure()) return;
  needed_bytes_ = reply.events.size();
  if (!has_room()) return;
  needed_bytes_ = 0;
  const auto frame = decode_frame(reply.events);
  if (reply.outcome == peer::PullOutcome::ok && !frame) return;
  const std::size_t records = frame ? frame->events.size() : 0;
  switch (destination_.on_reply(reply, records, state_.topology->move_rate, now, state_.copy.wall_ms(now))) {
    case MigrationDestination::Action::ignore:
      return;
    case MigrationDestination::Action::use_kept:
      return on_reply(destination_.take_kept_chunk(reply), now, out);
    case MigrationDestination::Action::restart:
      state_.log(
          LogLevel::info,
          "restarting migration: the source shard's log no longer holds the changes to the copied records",
          out);
      return discard_copy();
    case MigrationDestination::Action::log_events:
      for (Event event : frame->events) {
        event.expires_ms = destination_.expiry_of(event);
        journal_.append(event, out);
      }
      return destination_.on_logged(state_.head.seq);
  }
}

Explanation Migrator::problem(TimePoint now) const {
  if (!cleaner_.problem().empty()) return {cleaner_.problem()};
  if (next_source_ == ShardId{} || now < had_room_at_ + kReportPauseAfter) return {};
  const NodeId node = node_without_room_(needed_bytes_);
  if (node == NodeId{}) return {};
  const bool is_volatile = state_.shard->store == StoreKind::memory;
  return {.what = std::string("migration to this shard is paused: the ") + (is_volatile ? "memory" : "disk") +
                  " of node " + state_.topology->find_node(node)->name + " is nearly full",
          .advice = {{std::string(is_volatile ? "Raise --memory" : "Free some space") +
                      " there, or cancel the migration with `distrikv rebalance --stop`"}}};
}

}  // namespace dkv
