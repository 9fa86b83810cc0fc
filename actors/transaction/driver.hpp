// Drives the transactions whose home is this shard up to their commit point: the coordinator of two-phase
// commit. An undecided attempt exists only here, in memory, so losing it aborts it. Decisions takes over from
// the commit point.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/transaction/decisions.hpp"
#include "actors/transaction/shard_probes.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv {

class TransactionDriver {
 public:
  TransactionDriver(TransactionContext& context, Decisions& decisions)
      : context_(context), decisions_(decisions) {}

  /// Takes an atomic batch over several shards, and answers it sooner or later. Requires that this shard owns
  /// its home, and that no other transaction has claimed its idempotency key.
  void begin(ShardCall&& call, TimePoint now, Effects& out);

  void on_vote(const TransactionStep& message, TimePoint now, Effects& out);
  void on_confirmed(const TransactionStep& message, TimePoint now, Effects& out);
  /// Ask or Wound.
  void on_ask(const Address& from, const TransactionStep& message, Effects& out);
  void on_notice(const AttemptId& attempt, TimePoint now, Effects& out);
  void sweep(TimePoint now, Effects& out);

  /// Ends all attempts, and begins new ones.
  void restart_all(Effects& out);
  /// Answers all transactions with `unavailable`.
  void refuse_all(const std::string& reason, Effects& out);
  /// Redirects those whose home has moved.
  void forget_lost_slots(Effects& out);

  std::size_t size() const { return running_.size(); }

 private:
  struct Part : BatchPart {
    std::vector<OperationResult> results{};  // empty until it has voted
    Position unconfirmed{};                  // the id of its memory lock
    bool is_done() const { return !results.empty() && unconfirmed == Position{}; }
  };
  /// What a restart discards.
  struct Attempt {
    std::vector<Part> parts{};  // this shard's is the first; none while it pauses
    std::uint64_t ownership = 0;
    std::unique_ptr<KeyLock> lock{};
    DiskWait disk{};
    std::vector<PlannedWrite> writes{};  // this shard's
    Seq depends_on{};                    // of this shard's results
    std::vector<IntentVersion> intents{};
    std::size_t written_bytes = 0;
    bool has_failed = false;  // in one part, and it waits for the votes of others
    Session session{};
    TimePoint repeat_at = kNever;  // set once Prepare has been sent
    TimePoint probe_at = kNever;   // likewise
  };
  struct Transaction {
    ShardCall call;
    SlotId home;
    OnceId id;  // zero unless it leaves an outcome
    LockTicket ticket;
    TimePoint began_at;
    Reservation charge;
    Attempt attempt{};
    // T15: while it pauses.
    ShardId obstacle{};  // silent, or with a stuck intent
    TimePoint resume_at{};
    bool has_met_silence = false;  // only one attempt ends for that, so a distant shard can still take part
  };
  using Running = std::map<AttemptId, Transaction>;
  using At = Running::iterator;

  AttemptId new_attempt();
  bool recall(ShardCall& call, TimePoint now);
  void start(At at, TimePoint now, Effects& out);
  bool take_results(At at, Part& part, std::vector<OperationResult> results, TimePoint now, Effects& out);
  static bool may_have_run_elsewhere(const Transaction& transaction);
  void send_steps(At at, TimePoint now, Effects& out);
  Part* part_of(At at, ShardId shard);
  void decide_if_ready(At at, TimePoint now, Effects& out);
  void commit(At at, std::vector<OperationResult> results, TimePoint now, Effects& out);
  void fail(At at, MergedResults merged, TimePoint now, Effects& out);
  void answer(At at, std::vector<OperationResult> results, Seq depends_on, bool has_logged, TimePoint now);
  void refuse(At at, rpc::Reply reply, Effects& out);
  void refuse(At at, Error error, Effects& out);
  void abort(At at, Effects& out);
  At restart(At at, bool pauses, Effects& out);
  static void pause(Transaction& transaction, ShardId obstacle, TimePoint now);
  std::optional<ShardId> silent_shard(const Attempt& attempt, TimePoint now) const;
  void on_reply(ShardId shard, TimePoint now);
  void tend(At at, TimePoint now, Effects& out);
  void erase(At at);
  std::vector<AttemptId> attempts() const;
  static MergedResults merge(Transaction& transaction);
  std::string describe_wait(const Transaction& transaction) const;

  TransactionContext& context_;
  Decisions& decisions_;
  ShardProbes probes_{context_};
  Running running_;
  std::uint64_t last_number_ = 0;
};

}  // namespace dkv
