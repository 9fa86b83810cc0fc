// A shard's side of another shard's attempts, from Prepare to Confirm: it waits for locks, plans, votes, and
// keeps the memory lock on what it has read. All of this may be dropped at any time; what must last is in
// Intents.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "actors/transaction/decisions.hpp"
#include "actors/transaction/intents.hpp"
#include "messages/peer/transaction.hpp"

namespace dkv {

class Participant {
 public:
  Participant(TransactionContext& context, Intents& intents, const Decisions& decisions)
      : context_(context), intents_(intents), decisions_(decisions) {}

  void on_prepare(const Address& from, TransactionStep&& message, TimePoint now, Effects& out);
  /// Tells the driver to restart the attempt. With the attempt's `ticket`, the cause is a stuck intent.
  void refuse(const Address& driver, const AttemptId& attempt, SlotId home, Effects& out,
              LockTicket ticket = {});
  void on_confirm(const Address& from, const TransactionStep& message);
  /// The attempt has been decided or aborted.
  void forget(const AttemptId& attempt) { parts_.erase(attempt); }
  void on_notice(const AttemptId& attempt, TimePoint now, Effects& out);
  void sweep(TimePoint now, Effects& out);
  /// Drops all memory locks, and refuses the parts that wait.
  void drop_all(Effects& out);

  std::size_t size() const { return parts_.size(); }

 private:
  struct Work {
    Address driver;
    TransactionStep prepare;
    TimePoint lapses_at;
    TimePoint ask_at;
    Reservation charge;
    peer::Part part{};  // views into `prepare`
    std::unique_ptr<KeyLock> lock{};
    DiskWait disk{};
    std::optional<TransactionStep> vote{};  // kept for repeats
    Seq depends_on{};                       // of the vote
    bool has_intents = false;
    TimePoint may_repeat_at{};
  };
  using Parts = std::map<AttemptId, Work>;

  bool admits(LockTicket ticket) const;
  void run(Parts::iterator at, TimePoint now, Effects& out);
  void vote(Parts::iterator at, Plan plan, Seq depends_on, TimePoint now, Effects& out);
  void post_vote(Work& work, TimePoint now);

  TransactionContext& context_;
  Intents& intents_;
  const Decisions& decisions_;
  Parts parts_;
};

}  // namespace dkv
