#include "actors/execution/idempotent_write.hpp"

#include <algorithm>

#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

IdempotentWrite::IdempotentWrite(PrimaryState& state, OnceId id, std::span<const Operation> operations,
                                 TimePoint now)
    : state_(state),
      operations_(operations),
      now_(now),
      key_(outcome_key(slot_of(operations.front().key).value, id)) {}

bool IdempotentWrite::has_outcome() const {
  const auto found = state_.copy.look_up(key_, Store::Check::header);
  return found && found->version && !state_.copy.is_over(found->expires_ms, now_);
}

std::optional<IdempotentWrite::Results> IdempotentWrite::recall(WorkingSet& records) const {
  const auto fail_all = [&](const Error& error) { return Results(operations_.size(), failed_result(error)); };
  const auto found = state_.copy.get(key_);
  if (!found) return fail_all(found.error());
  // An expired outcome needs no delete, because the new one replaces it.
  if (!*found || state_.copy.is_over((*found)->expires_ms, now_)) return std::nullopt;
  // R25: the first attempt may be on too few disks. A refusal would claim that it had no effect.
  if (state_.lacks_copies()) {
    return fail_all({Errc::unknown_outcome, "an earlier attempt of this write cannot be confirmed: " +
                                                describe_shortage(*state_.topology, *state_.shard)});
  }
  records.depend_on((*found)->version);
  auto outcome = decode_outcome((*found)->value);
  if (!outcome)
    return fail_all({Errc::corrupt,
                     "the stored result of this idempotent write is damaged; read the key to see whether it "
                     "was applied"});
  if (outcome->fingerprint != fingerprint(operations_) || outcome->results.size() != operations_.size()) {
    return fail_all({Errc::reused,
                     "this Idempotency-Key (or client id and number) was already used for a different write; "
                     "use a new one"});
  }
  return as_requested(std::move(outcome->results));
}

std::vector<Operation> IdempotentWrite::operations_to_run() const {
  std::vector<Operation> operations(operations_.begin(), operations_.end());
  for (Operation& operation : operations) operation.report_created = operation.code == OpCode::put;
  return operations;
}

void IdempotentWrite::record(const Results& results, Duration retention, WorkingSet& records) const {
  const std::uint64_t expires_ms = std::min(state_.copy.wall_ms(now_) + in_ms(retention), kMaxTimeMs);
  records.put_reserved(key_, encode(Outcome{fingerprint(operations_), results}), expires_ms);
}

IdempotentWrite::Results IdempotentWrite::as_requested(Results results) const {
  for (std::size_t i = 0; i < results.size(); ++i)
    results[i].created = results[i].created && operations_[i].report_created;
  return results;
}

}  // namespace dkv
