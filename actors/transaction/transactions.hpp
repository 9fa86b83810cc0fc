// A primary's part in transactions over several shards (README.md). It dispatches steps and notices to the
// driver, the decisions, the participant and the intents, and makes other requests wait for their locks.
#pragma once

#include <optional>
#include <string>

#include "actors/transaction/driver.hpp"
#include "actors/transaction/participant.hpp"

namespace dkv {

class Transactions {
 public:
  /// See TransactionContext.
  Transactions(PrimaryState& state, Executor& executor, Outbox& outbox, TransactionHost& host,
               const TransactionRules& rules, std::size_t max_bytes)
      : context_(state, executor, outbox, host, rules, max_bytes) {}

  /// T4: takes over the records of the owned slots, and forgets all others. Call it before the primary
  /// serves, and when slots have migrated. Errors: those of the store; then the primary must not serve.
  Result<void> recover(TimePoint now, Effects& out);

  // Requests of clients.

  /// T10: set if a transaction with this idempotency key has no outcome yet.
  std::optional<WaitFor> wait_for_first_attempt(OnceId id) const;
  /// Whether another transaction may begin.
  bool has_room() const { return context_.has_room(TransactionContext::Side::home); }
  /// See TransactionDriver::begin().
  void begin(ShardCall&& call, TimePoint now, Effects& out);
  LockTable& locks() { return context_.locks; }
  /// T3: Executor::execute() for a shard that has locks. Nothing if the call must wait_for_lock().
  std::optional<Response> execute(ShardCall& call, TimePoint now, Effects& out);
  static WaitFor wait_for_lock(const ShardCall& call) {
    return {WaitReason::lock, call.lock->ticket().counter, kNever, call.lock->meets_stuck_lock()};
  }

  // Events of a serving primary.

  void on_step(NodeId node, TransactionStep&& message, TimePoint now, Effects& out);
  void on_pages_loaded() { context_.on_pages_loaded(); }
  /// T5: a migration has begun to hold slots.
  void on_hold(Effects& out);
  /// Call at the end of each turn, before its frame is sealed.
  void tick(bool is_handing_over, TimePoint now, Effects& out);
  TimePoint wake_at() const;
  /// Fails all clients. Nothing may be called afterwards but status().
  void abandon(const std::string& reason, Effects& out);

  /// The memory of transactions, parts and records, without unsent steps.
  std::size_t bytes() const { return context_.used_bytes(); }
  bool has_clients() const { return driver_.size() != 0 || decisions_.has_clients(); }
  /// What this primary holds now. The counters are the member's.
  TransactionStatus status(TimePoint now) const {
    return {.pending = size(), .locked = intents_.locked_keys(now)};
  }

 private:
  std::size_t size() const {
    return driver_.size() + decisions_.size() + participant_.size() + intents_.size();
  }
  /// The successor may begin at any moment, so this primary must neither write nor promise anything.
  bool is_paused() const { return is_handing_over_ && !has_clients(); }
  bool must_wait(const rpc::Request& request, std::string_view key, bool writes, TimePoint now);
  bool is_blocked(const rpc::Request& request, const Operation& operation, TimePoint now);
  const KeyLock* stuck_lock_of(const rpc::Request& request, const Operation& operation, TimePoint now);
  std::optional<Response> pass_stuck_keys(ShardCall& call, TimePoint now, Effects& out);
  OperationResult refusal_for(const KeyLock& stuck) const;
  void enqueue(ShardCall& call, Footprint keys);
  std::optional<Response> scan(ShardCall& call, TimePoint now, Effects& out);
  void deliver(const LockOwner& owner, TimePoint now, Effects& out);
  void clean_up(TimePoint now, Effects& out);

  TransactionContext context_;
  Intents intents_{context_};
  Decisions decisions_{context_};
  Participant participant_{context_, intents_, decisions_};
  TransactionDriver driver_{context_, decisions_};
  bool has_recovered_ = false;
  bool is_handing_over_ = false;
  TimePoint sweep_at_{};
  TimePoint clean_up_at_ = kNever;
  Seq last_head_;  // at the end of the last tick
};

}  // namespace dkv
