// What the parts of a primary's Transactions share: the shard, its locks, the memory budget, the Lamport
// clock, and the two ways to send a step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "actors/admission/admission_queue.hpp"
#include "actors/execution/executor.hpp"
#include "actors/flow/budget.hpp"
#include "actors/outbox.hpp"
#include "actors/transaction/lock_table.hpp"

namespace dkv {

using peer::TransactionStep;

/// How often an unanswered step is sent again, and an old lock asks its home.
inline constexpr Duration kStepRepeat = 200ms;
/// The further wait before a large step is sent again: kStepRepeat for each whole MiB. On a slow link,
/// repeats would queue behind the original and delay the steps that follow.
constexpr Duration transfer_allowance(std::size_t bytes) {
  return kStepRepeat * static_cast<int>(bytes >> 20);
}
/// The life of a memory lock, and of an undecided transaction with all its attempts.
inline constexpr Duration kAttemptLifetime = 2s;
/// An intent of this age is *stuck*: its home is probably down.
inline constexpr Duration kStuckAge = 1s;

/// What transactions need from their primary.
class TransactionHost {
 public:
  virtual ~TransactionHost() = default;

  /// M2: the slot is about to migrate. Without a slot: any is.
  virtual bool is_held(std::optional<SlotId> slot) const = 0;
  /// This copy is damaged, and a replica is about to take over.
  virtual bool awaits_successor() const = 0;
  /// Queues the reply until its conditions are met.
  virtual void answer(CallPtr&& call, Response&& response) = 0;
  /// Wakes requests in the AdmissionQueue.
  virtual void wake(WaitReason reason, std::uint64_t subject) = 0;
};

class TransactionContext {
 public:
  /// All references must outlive it. `max_bytes` is the primary's limit for unsent replies.
  TransactionContext(PrimaryState& primary, Executor& its_executor, Outbox& outbox, TransactionHost& its_host,
                     const TransactionRules& its_rules, std::size_t max_bytes)
      : state(primary),
        executor(its_executor),
        host(its_host),
        rules(its_rules),
        outbox_(outbox),
        max_bytes_(max_bytes) {}

  // Slots.

  bool owns(SlotId slot) const { return state.topology->slots[slot.value] == state.self.shard; }
  /// T5: it owns the slot, and does not hold it for a migration.
  bool serves(SlotId slot) const { return owns(slot) && !(rules.held_is_silent && host.is_held(slot)); }
  /// The same for all that the operations use. `ownership` is what ownership_for() gave their driver.
  bool serves(std::span<const Operation> operations, std::uint64_t ownership) const;
  /// T14: zero unless a prefix spans all slots. Then it differs between any two assignments of slots.
  std::uint64_t ownership_for(std::span<const Operation> operations) const;

  // Locks.

  LockTicket new_ticket() { return {++clock_, state.self.shard}; }
  void observe_clock(std::uint64_t clock) { clock_ = std::max(clock_, clock); }
  /// The memory lock that protects what has been planned with these keys. It leaves out `in_intents`.
  Footprint keys_to_hold(Footprint keys, std::span<const PlannedWrite> in_intents = {});
  /// The owner gets a notice when pages have been loaded.
  void await_pages(const LockOwner& owner) { cold_.push_back(owner); }
  void on_pages_loaded();

  // T10: the idempotency keys of the transactions that have no outcome yet. A zero id is ignored.

  void claim(OnceId id);
  void release(OnceId id);
  bool is_claimed(OnceId id) const { return claimed_.contains({id.client_id, id.number}); }

  // Memory. The home's side and the participant's have half of the budget each. Otherwise two shards whose
  // own transactions had filled their memory would wait for each other.

  enum class Side : std::uint8_t { home, participant };
  /// Whether a new transaction or part may begin. The last one may exceed the budget.
  bool has_room(Side side) const { return used_by(side)->used() < budget() / 2; }
  Reservation charge(Side side, std::size_t bytes) const;
  std::size_t used_bytes() const { return home_->used() + participant_->used(); }

  // Steps.

  TransactionStep step(TransactionStep::Kind kind, const AttemptId& attempt, SlotId home) const;
  /// The primary of a shard or a slot. Its node is zero if the shard is unknown; such a step is dropped.
  Address primary_of(ShardId shard) const;
  Address primary_of(SlotId slot) const { return primary_of(state.topology->slots[slot.value]); }
  /// Sends a step that promises nothing.
  void send(const Address& to, TransactionStep&& message, Effects& out) const;
  /// Sends a step once `depends_on` is committed (T1), with a lease (T2). If it `vouches_for_writes`, it is
  /// dropped while the shard lacks copies (R25). Any step is dropped if too many wait.
  void post(const Address& to, TransactionStep&& message, Seq depends_on, bool vouches_for_writes = false);
  /// Drops the steps that wait.
  void drop_posted(Effects& out) { outbox_.fail(Topic::transaction, {}, out); }
  /// The head, or nothing to wait for if the rule is disabled.
  Seq head_if(SafetyRule rule) const { return rule ? state.head.seq : Seq{}; }

  PrimaryState& state;
  Executor& executor;
  TransactionHost& host;
  const TransactionRules rules;
  LockTable locks{rules};

 private:
  std::size_t budget() const { return state.copy.share().waiting.cap(max_bytes_) / 2; }
  const BudgetPtr& used_by(Side side) const { return side == Side::home ? home_ : participant_; }

  Outbox& outbox_;
  std::size_t max_bytes_;
  std::uint64_t clock_ = 0;
  std::vector<LockOwner> cold_;
  std::multiset<std::pair<std::uint64_t, std::uint64_t>> claimed_;
  BudgetPtr home_ = make_budget();
  BudgetPtr participant_ = make_budget();
  BudgetPtr posted_ = make_budget();
};

/// The size of the keys and values.
std::size_t bytes_of_writes(std::span<const PlannedWrite> writes);

}  // namespace dkv
