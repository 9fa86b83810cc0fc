#include "actors/execution/idempotent_write.hpp"

#include <algorithm>

#include "messages/limits.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv {

namespace {
// Expiry times are rounded up to this part of the retention time: a second of ten minutes. Outcomes with the
// same time are neighbours in the expiry index, which makes them cheap to write, skip and delete.
constexpr std::uint64_t kExpiryStepsPerRetention = 600;

Error reused_error() {
  return {Errc::reused,
          "this Idempotency-Key (or client id and number) was already used for a different write, or for "
          "these operations in another order; nothing was written now"};
}

/// R25: the first attempt may be on too few disks. A refusal would claim that it had no effect.
Error unconfirmed_error(const PrimaryState& state) {
  return {Errc::unknown_outcome, "an earlier attempt of this write cannot be confirmed: " +
                                     describe_shortage(*state.topology, *state.shard)};
}
}  // namespace

IdempotentWrite::IdempotentWrite(PrimaryState& state, OnceId id, std::span<const Operation> operations,
                                 TimePoint now)
    : state_(state),
      operations_(operations),
      now_(now),
      use_{id,
           operations.size() == 1 ? slot_of(operations.front().key) : home_slot(*state.topology, operations)},
      key_(use_.home.value, id),
      may_exist_(state.copy.reserved().highest_numbers().may_have(id)) {}

bool IdempotentWrite::has_outcome() const {
  if (!may_exist_) return false;
  const auto found = state_.copy.records().get_outcome(key_.view());
  return !found || (*found && !state_.copy.clock().is_over((*found)->expires_ms, now_));
}

std::optional<IdempotentWrite::Results> IdempotentWrite::recall(WorkingSet& records) const {
  if (!may_exist_) return std::nullopt;
  const auto fail_all = [&](const Error& error) { return Results(operations_.size(), failed_result(error)); };
  const auto found = state_.copy.records().get_outcome(key_.view());
  if (!found) return fail_all(found.error());
  // An expired outcome needs no delete, because the new one replaces it.
  if (!*found || state_.copy.clock().is_over((*found)->expires_ms, now_)) {
    const auto error =
        operations_.size() == 1 ? std::nullopt : refuse_reuse(state_, use_, operations_, records, now_);
    return error ? std::optional(fail_all(*error)) : std::nullopt;
  }
  if (records.lacks_copies()) return fail_all(unconfirmed_error(state_));
  records.depend_on((*found)->version);
  auto outcome = decode_outcome((*found)->value);
  if (!outcome)
    return fail_all({Errc::corrupt,
                     "the stored result of this idempotent write is damaged; read the key to see whether it "
                     "was applied"});
  if (outcome->fingerprint != fingerprint(operations_) || outcome->results.size() != operations_.size())
    return fail_all(reused_error());
  hide_unrequested(operations_, outcome->results);
  return std::move(outcome->results);
}

void IdempotentWrite::record(std::span<const OperationResult> results, Duration retention,
                             std::string& buffer, WorkingSet& records) const {
  buffer.clear();
  append_outcome(buffer, fingerprint(operations_), results);
  records.put_reserved(key_.view(), buffer, outcome_expiry(state_, retention, now_));
}

std::optional<Error> refuse_reuse(PrimaryState& state, const OnceUse& use,
                                  std::span<const Operation> operations, WorkingSet& records, TimePoint now) {
  if (!use.id) return std::nullopt;
  bool is_reused = use.is_decided_elsewhere;
  const bool may_exist = state.copy.reserved().highest_numbers().may_have(use.id);
  for (std::size_t i = 0; i < operations.size() && may_exist && !is_reused; ++i) {
    if (!writes(operations[i])) continue;
    const SlotId slot = slot_of(operations[i].key);
    if (slot == use.home || !state.owns(operations[i].key)) continue;
    const auto found = state.copy.records().get_outcome(OutcomeKey(slot.value, use.id).view());
    if (!found) return found.error();
    is_reused = *found && !state.copy.clock().is_over((*found)->expires_ms, now);
  }
  if (!is_reused) return std::nullopt;
  if (records.lacks_copies()) return unconfirmed_error(state);
  records.depend_on(state.head.seq);
  return reused_error();
}

std::uint64_t outcome_expiry(const PrimaryState& state, Duration retention, TimePoint now) {
  const std::uint64_t step_ms = std::max<std::uint64_t>(1, in_ms(retention) / kExpiryStepsPerRetention);
  const std::uint64_t steps = (state.copy.wall_ms(now) + in_ms(retention) + step_ms - 1) / step_ms;
  return std::min(steps * step_ms, kMaxTimeMs);
}

void hide_unrequested(std::span<const Operation> operations, std::span<OperationResult> results) {
  for (std::size_t i = 0; i < results.size(); ++i)
    results[i].created = results[i].created && operations[i].report_created;
}

}  // namespace dkv
