// The decided transactions of a primary's home slots. It repeats Commit until every slot has applied its
// intent, then answers the client, logs the outcome and removes the decision (T7).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/transaction/transaction_context.hpp"
#include "messages/reserved/transactions.hpp"

namespace dkv {

/// A client that waits for the versions of its writes.
struct DecidedCall {
  ShardCall call;
  std::vector<OperationResult> results;  // with planned versions
  Session session;
  TimePoint deadline;
  Reservation charge;
};

class Decisions {
 public:
  explicit Decisions(TransactionContext& context) : context_(context) {}

  /// Takes over a logged decision, unless it is known, and sends its Commits.
  void adopt(const AttemptId& attempt, SlotId home, Decision decision, std::optional<DecidedCall> client,
             TimePoint now);
  void forget_lost_slots(Effects& out);

  void on_applied(const TransactionStep& message, TimePoint now);
  void sweep(TimePoint now, Effects& out);
  /// Ends the decisions that all slots have applied. They wait for this, so that they can share a sync.
  void clean_up(TimePoint now, Effects& out);
  /// Clients get unknown_outcome by then at the latest.
  void limit_deadlines(TimePoint deadline);
  /// They get it now.
  void fail_clients(const std::string& reason, Effects& out);

  bool has(const AttemptId& attempt) const { return decided_.contains(attempt); }
  /// For Executor::plan(), of a transaction with this idempotency key and home.
  OnceUse use_of(OnceId id, SlotId home) const;
  bool has_clients() const { return clients_ != 0; }
  bool needs_cleanup() const { return !finished_.empty(); }
  std::size_t size() const { return decided_.size(); }

 private:
  struct Decided {
    SlotId home;
    Decision decision;
    std::optional<DecidedCall> client;
    Reservation charge;
    std::map<SlotId, Position> unapplied{};
    std::vector<WrittenVersion> versions{};
    TimePoint repeat_at{};
  };

  void send_commits(const AttemptId& attempt, Decided& decided, TimePoint now);
  void fail_client(Decided& decided, const std::string& reason, Effects& out);
  void finish(const AttemptId& attempt, const Decided& decided, TimePoint now, Effects& out);

  TransactionContext& context_;
  std::map<AttemptId, Decided> decided_;
  std::vector<AttemptId> finished_;
  std::size_t clients_ = 0;
};

}  // namespace dkv
