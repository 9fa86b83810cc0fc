// The intents and receipts in a primary's slots, with their locks. It logs, applies and removes them, and
// asks their home about old ones. The records themselves are in ReservedSummary::transactions().
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "actors/transaction/transaction_context.hpp"
#include "messages/reserved/transactions.hpp"

namespace dkv {

class Intents {
 public:
  explicit Intents(TransactionContext& context) : context_(context) {}

  /// Logs the writes as one intent for each slot, and locks their keys.
  std::vector<IntentVersion> log(const AttemptId& attempt, SlotId home, LockTicket ticket,
                                 std::vector<PlannedWrite> writes, TimePoint now, Effects& out);
  /// T4: takes over a record that another primary has logged, unless it is known.
  void adopt(const AttemptId& attempt, IntentVersion at, const Intent& intent, bool locks, TimePoint now);
  void forget_lost_slots();

  void on_commit(const Address& from, const TransactionStep& message, TimePoint now, Effects& out);
  void on_abort(const AttemptId& attempt, TimePoint now, Effects& out);
  /// The attempt is wounded, or its pages have arrived.
  void on_notice(const AttemptId& attempt, TimePoint now, Effects& out);
  void sweep(TimePoint now, Effects& out);
  /// Removes the receipts that are no longer needed. They wait for this, so that they can share a sync.
  void clean_up(TimePoint now, Effects& out);

  bool has(const AttemptId& attempt) const { return attempts_.contains(attempt); }
  bool needs_cleanup() const { return !obsolete_.empty(); }
  std::size_t size() const { return attempts_.size(); }
  std::vector<LockedKeys> locked_keys(TimePoint now) const;

 private:
  struct ColdCommit {
    Address from;
    TransactionStep message;
    DiskWait disk;
  };
  struct Record {
    Position version;
    Reservation charge;
    std::unique_ptr<KeyLock> lock{};     // none for a receipt
    std::unique_ptr<ColdCommit> cold{};  // a Commit that waits for the disk
    bool is_receipt = false;
  };
  struct Prepared {
    SlotId home;
    TimePoint since;
    TimePoint ask_at;
    std::map<SlotId, Record> slots{};
  };

  Record* find(const AttemptId& attempt, SlotId slot);
  bool load_pages(Intent& intent, const Record& record, DiskWait& disk);
  void apply(const TransactionStep& commit, Intent& intent, Record& record, TimePoint now, Effects& out);
  void remove(const AttemptId& attempt, TimePoint now, Effects& out);
  void unlock(Record& record);
  void ask(const AttemptId& attempt, const Prepared& prepared, Effects& out);

  TransactionContext& context_;
  std::map<AttemptId, Prepared> attempts_;
  std::vector<AttemptId> obsolete_;
};

}  // namespace dkv
