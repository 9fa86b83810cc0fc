// What a ShardCopy must know about its reserved records on every read, kept in memory to save a lookup.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "actors/store/reserved/highest_numbers.hpp"
#include "actors/store/reserved/lease_index.hpp"
#include "actors/store/reserved/typed_slots.hpp"
#include "actors/store/store.hpp"
#include "messages/frame.hpp"
#include "messages/reserved/epoch_list.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

/// Intents, receipts and decisions by key, including those of slots that are migrating in or have left.
struct TransactionRecord {
  Position version;
  std::string value;
};
using TransactionRecords = std::map<std::string, TransactionRecord, std::less<>>;

/// moved_by() and typed_slots() only grow until the process restarts.
class ReservedSummary {
 public:
  /// `typed_slots` has been loaded from the store, and outlives the summary. If it is null, the store is
  /// searched.
  ReservedSummary(Store& store, std::shared_ptr<TypedSlots> typed_slots);

  /// Adds what the store holds.
  void load(Store& store);

  /// Adds an event that is being applied.
  void observe(const Event& event, Position position) {
    if (event.type == EventType::remove) raise_moved_by(event.version.epoch.value);
    if (is_reserved(event.key)) observe_reserved(event, position);
  }

  /// See SlotsNote::moved_by.
  std::uint64_t moved_by() const { return moved_by_; }
  /// See SlotsNote::last_move.
  Epoch last_move() const { return last_move_.value_or(Epoch{}); }
  /// Why the store's note could not be read the last time.
  const std::optional<Error>& note_error() const { return note_error_; }
  /// False if the note could not be read. Then moved_by() may be too low.
  bool knows_moves() const { return !note_error_; }
  /// Up to the last event that was applied. Empty if the store's list could not be read.
  const EpochList& epochs() const { return epochs_; }
  /// The store is being emptied.
  void forget_history() {
    epochs_ = {};
    last_move_.reset();
  }
  /// A primary also adds the slot of a content type that it is about to write.
  TypedSlots& typed_slots() { return *typed_slots_; }
  const TypedSlots& typed_slots() const { return *typed_slots_; }
  /// Every copy keeps them, so that a new primary reads nothing to find its locks.
  /// An error: they could not be read from the store.
  const Result<TransactionRecords>& transactions() const { return transactions_; }
  void set_transactions(Result<TransactionRecords> records) { transactions_ = std::move(records); }
  const LeaseIndex& leases() const { return leases_; }
  void set_leases(LeaseIndex index) { leases_ = std::move(index); }
  HighestNumbers& highest_numbers() { return highest_numbers_; }
  const HighestNumbers& highest_numbers() const { return highest_numbers_; }

 private:
  void look_for_outcomes(Store& store);
  void load_note(Store& store);
  void load_epochs(Store& store);
  void observe_reserved(const Event& event, Position position);
  void raise_moved_by(std::uint64_t version) { moved_by_ = std::max(moved_by_, version); }

  std::uint64_t moved_by_ = 0;
  std::optional<Epoch> last_move_;
  std::optional<Error> note_error_;
  EpochList epochs_;
  std::shared_ptr<TypedSlots> typed_slots_;
  HighestNumbers highest_numbers_;
  Result<TransactionRecords> transactions_{TransactionRecords{}};
  LeaseIndex leases_;
};

/// Empty if the store has no list. Errors: those of Store::get().
Result<EpochList> read_epochs(Store& store);

}  // namespace dkv
