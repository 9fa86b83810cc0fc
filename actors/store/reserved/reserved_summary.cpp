#include "actors/store/reserved/reserved_summary.hpp"

#include <optional>
#include <utility>

#include "messages/reserved/outcomes.hpp"

namespace dkv {

ReservedSummary::ReservedSummary(Store& store, std::shared_ptr<TypedSlots> typed_slots)
    : typed_slots_(std::move(typed_slots)) {
  if (!typed_slots_) {
    typed_slots_ = std::make_shared<TypedSlots>();
    typed_slots_->load(store);
  }
  load_note(store);
  load_epochs(store);
  look_for_outcomes(store);
}

void ReservedSummary::load(Store& store) {
  load_note(store);
  load_epochs(store);
  look_for_outcomes(store);
  typed_slots_->load(store);
}

/// Any reserved record of a slot counts, so that one seek is enough.
void ReservedSummary::look_for_outcomes(Store& store) {
  bool found = false;
  const auto look = [&](std::string_view key) {
    found = is_reserved(key);
    return Store::Step::stop;
  };
  if (!store.scan(reserved_key(0), look, [](const RecordView&) { return false; }) || found)
    highest_numbers_.forget();
}

void ReservedSummary::load_note(Store& store) {
  const auto note = store.get(kSlotsKey);
  note_error_ = note ? std::nullopt : std::optional(note.error());
  if (!note || !*note) return;
  const SlotsNote stored = SlotsNote::of((*note)->value);
  raise_moved_by(stored.moved_by);
  if (!last_move_) last_move_ = stored.last_move;  // a note that was applied is newer
}

/// A list that was applied since the last checkpoint is newer than the store's.
Result<EpochList> read_epochs(Store& store) {
  const auto list = store.get(kEpochsKey);
  if (!list) return list.error();
  return *list ? EpochList::decode((*list)->value) : EpochList{};
}

void ReservedSummary::load_epochs(Store& store) {
  if (!epochs_.empty()) return;
  auto list = read_epochs(store);
  if (!list) note_error_ = list.error();
  if (list) epochs_ = std::move(*list);
}

void ReservedSummary::observe_reserved(const Event& event, Position position) {
  const Position version = event.is_of_move() ? event.version : position;
  if (event.key.starts_with(kLeasePrefix)) return leases_.apply(event, version);
  if (event.type == EventType::remove) {
    if (!transactions_) return;
    if (const auto found = transactions_->find(event.key); found != transactions_->end())
      transactions_->erase(found);
    return;
  }
  switch (reserved_kind(event.key)) {
    case RecordKind::slots_note: {
      const SlotsNote note = SlotsNote::of(event.value);
      raise_moved_by(note.moved_by);
      last_move_ = note.last_move;
      break;
    }
    case RecordKind::epoch_list:
      epochs_ = EpochList::decode(event.value);
      break;
    case RecordKind::content_type:
      typed_slots_->add(slot_in(event.key));
      break;
    case RecordKind::outcome:
      highest_numbers_.add(once_id_in(event.key));
      break;
    case RecordKind::intent:
    case RecordKind::decision:
      if (transactions_) {
        transactions_->insert_or_assign(std::string(event.key),
                                        TransactionRecord{version, std::string(event.value)});
      }
      break;
    case RecordKind::lease:
    case RecordKind::marker:
    case RecordKind::user:
    case RecordKind::unknown:
      break;
  }
}

}  // namespace dkv
