#include "actors/migration/slot_cleaner.hpp"

#include <array>
#include <xxhash.h>

#include "actors/migration/moving_slots.hpp"
#include "messages/reserved/values.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

namespace {
// These keep a step short and rare enough that clients hardly notice it.
constexpr std::size_t kMaxExaminedPerStep = 2'000;
constexpr std::size_t kMaxRemovedPerStep = 128;
constexpr Duration kStepInterval = 15ms;
constexpr Duration kPauseAfterReadError = 1s;

std::string hash_of_slots(const Topology& topology, ShardId shard) {
  std::array<bool, kSlotCount> is_own{};
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) is_own[slot] = topology.slots[slot] == shard;
  return std::to_string(XXH3_64bits(is_own.data(), is_own.size()));
}
}  // namespace

bool may_hold_foreign_records(const ShardCopy& copy, const Topology& topology, ShardId shard) {
  // A register that was rolled back may know of no migration.
  if (topology.placement == 0 && copy.reserved().moved_by() == 0) return false;
  const auto stored = copy.records().get(kSlotsKey);
  return !stored || !*stored || SlotsNote::of((*stored)->value).only != hash_of_slots(topology, shard);
}

bool has_forgotten_migration(const ShardCopy& copy, const Topology& topology, ShardId shard) {
  return copy.reserved().last_move() > last_move_of(topology, shard).gained;
}

SlotCleaner::SlotCleaner(PrimaryState& state, Journal& journal, SafetyRule empty_first)
    : state_(state),
      journal_(journal),
      empty_first_(empty_first),
      is_clean_(!empty_first || !may_hold_foreign_records(state.copy, *state.topology, state.self.shard)) {
  // A pass ends with a new note. Otherwise every later epoch would report that migration again.
  if (has_forgotten_migration(state.copy, *state.topology, state.self.shard)) is_clean_ = false;
}

void SlotCleaner::restart() {
  is_clean_ = !empty_first_;
  next_key_.clear();
  invalidate_note();
}

void SlotCleaner::tick(ShardId source, TimePoint now, Effects& out) {
  if (now < wake_at()) return;
  auto step = find_foreign(source);
  if (disk_.is_pending()) return;
  disk_ = {};
  next_step_at_ = now + (step ? kStepInterval : kPauseAfterReadError);
  errors_.note(state_, "migration is stalled, because leftover records cannot be read", step, out);
  if (!step) return;
  if (!step->foreign_keys.empty() && state_.copy.reserved().moved_by() < state_.topology->version) {
    invalidate_note();
    write_note(false, out);
  }
  for (const std::string& key : step->foreign_keys) {
    const auto found = state_.copy.records().look_up(key, Store::Check::header);
    if (!found || found->version) journal_.append(state_.foreign_removal(key), out);
  }
  next_key_ = std::move(step->next_key);
  is_clean_ = next_key_.empty();
}

/// Reads no values. The keys found include some that are already deleted.
Result<SlotCleaner::Step> SlotCleaner::find_foreign(ShardId source) {
  const Topology& topology = *state_.topology;
  const ShardId self = state_.self.shard;
  const auto stays = [&](std::string_view key) {
    return !traits_of_key(key).migrates || topology.owner_of(key) == self ||
           (source != ShardId{} && is_record_moving(topology, key, source, self));
  };
  Step step;
  std::size_t examined = 0;
  const auto examine = [&](std::string_view key) {
    if (examined++ == kMaxExaminedPerStep || step.foreign_keys.size() == kMaxRemovedPerStep) {
      step.next_key = key;
      return false;
    }
    if (!stays(key)) step.foreign_keys.emplace_back(key);
    return true;
  };
  state_.copy.memtables().expose_outcomes();
  const auto scanned = state_.copy.records().scan(
      next_key_, CopyRecords::Direction::up, [](const RecordView&) { return true; }, examine,
      [](std::string_view) { return false; }, &disk_);
  if (!scanned) return scanned.error();
  if (!disk_.is_pending())
    state_.copy.prefetcher().prepare(
        {}, std::vector<HashedKey>(step.foreign_keys.begin(), step.foreign_keys.end()), disk_);
  return step;
}

void SlotCleaner::write_note(bool has_only_own, Effects& out) {
  if (noted_ == has_only_own) return;
  noted_ = has_only_own;
  const bool keeps_version = has_only_own && state_.copy.reserved().knows_moves();
  const SlotsNote note{has_only_own ? hash_of_slots(*state_.topology, state_.self.shard) : "",
                       keeps_version ? state_.copy.reserved().moved_by() : state_.topology->version,
                       last_move_of(*state_.topology, state_.self.shard).gained};
  const std::string text = note.text();
  const auto stored = state_.copy.records().get(kSlotsKey);
  if (text != (stored && *stored ? (*stored)->value : ""))
    journal_.append({EventType::put, kSlotsKey, text}, out);
}

}  // namespace dkv
