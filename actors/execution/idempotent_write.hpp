// A write, or an atomic batch, that carries an idempotency key (R19). Its results are stored as an outcome
// record in the same frame as its writes, and a retry is answered from that record.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/execution/plan.hpp"
#include "actors/execution/working_set.hpp"
#include "messages/once.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

class IdempotentWrite {
 public:
  using Results = std::vector<OperationResult>;

  /// `operations` must not be empty, and must outlive this object. The outcome is in their home slot.
  IdempotentWrite(PrimaryState& state, OnceId id, std::span<const Operation> operations, TimePoint now);

  /// Whether an earlier attempt left an outcome, or one that cannot be read.
  bool has_outcome() const;
  /// The results of the first attempt, or nothing if the write must be executed. If the outcome is unreadable
  /// or belongs to different operations, or the shard lacks copies, every result is an error.
  std::optional<Results> recall(WorkingSet& records) const;

  /// Adds the outcome to the pending writes, encoded in `buffer`. The buffer and this object must outlive
  /// their flush. Each put must report whether it created its key, as a retry may ask for that.
  void record(std::span<const OperationResult> results, Duration retention, std::string& buffer,
              WorkingSet& records) const;

 private:
  PrimaryState& state_;
  std::span<const Operation> operations_;
  TimePoint now_;
  OnceUse use_;
  OutcomeKey key_;
  bool may_exist_;  // the outcome
};

/// Refuses a batch whose idempotency key has been used with another home, in a slot of this shard that the
/// batch writes. So it does not run again with its operations in another order.
/// Errors: reused; unknown_outcome if the shard lacks copies; those of the store.
std::optional<Error> refuse_reuse(PrimaryState& state, const OnceUse& use,
                                  std::span<const Operation> operations, WorkingSet& records, TimePoint now);

/// When an outcome that is recorded now expires, on the shard's clock.
std::uint64_t outcome_expiry(const PrimaryState& state, Duration retention, TimePoint now);

/// Removes from `results` what the operations did not ask for.
void hide_unrequested(std::span<const Operation> operations, std::span<OperationResult> results);

}  // namespace dkv
