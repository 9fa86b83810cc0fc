#include "actors/execution/operations.hpp"

#include <cstdint>
#include <optional>
#include <string>

#include "actors/execution/lease_operations.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv {

namespace {

bool is_conditional(const Operation& operation) { return operation.condition.kind != Condition::Kind::none; }

bool is_met(const Condition& condition, const std::optional<Position>& current) {
  switch (condition.kind) {
    case Condition::Kind::none:
      return true;
    case Condition::Kind::version:
      return current == condition.version;
    case Condition::Kind::exists:
    case Condition::Kind::value:  // test_condition() compares it
      return current.has_value();
    case Condition::Kind::missing:
      return !current.has_value();
  }
  return false;
}

OperationResult condition_failed(const CopyRecords::Presence& current, WorkingSet& records) {
  records.depend_on(current.changed);
  const Position version = current.version.value_or(Position{});
  auto result = OperationResult::failed(
      Errc::condition_failed,
      current.version ? "the key has a record of version " + to_string(version) : "no such key");
  result.version = version;
  return result;
}

/// A function with one return statement builds its result in place.
OperationResult written_result(Position version, bool created = false) {
  OperationResult result;
  result.created = created;
  result.version = version;
  return result;
}

OperationResult key_missing(const CopyRecords::Presence& current, WorkingSet& records) {
  records.depend_on(current.changed);
  return no_such_key();
}

/// The result of the operation if its condition fails or cannot be checked.
std::optional<OperationResult> test_condition(const Operation& operation,
                                              const CopyRecords::Presence& current, WorkingSet& records) {
  const Condition& condition = operation.condition;
  if (!is_met(condition, current.version)) return condition_failed(current, records);
  if (condition.kind != Condition::Kind::value) return std::nullopt;
  const auto found = records.find(operation.key, condition.value.size());
  if (!found) return failed_result(found.error());
  if (*found && (*found)->size == condition.value.size() && (*found)->value == condition.value)
    return std::nullopt;
  OperationResult result = condition_failed(current, records);
  result.message = "the key has another value";
  return result;
}

std::optional<OperationResult> check_condition(const Operation& operation, WorkingSet& records) {
  if (!is_conditional(operation)) return std::nullopt;
  const auto current = records.look_up(operation.key, Store::Check::record);
  if (!current) return failed_result(current.error());
  return test_condition(operation, *current, records);
}

OperationResult run_check(const Operation& operation, WorkingSet& records) {
  const auto current = records.look_up(operation.key, Store::Check::record);
  if (!current) return failed_result(current.error());
  if (auto failure = test_condition(operation, *current, records)) return std::move(*failure);
  records.depend_on(current->changed);
  OperationResult result;
  result.version = current->version.value_or(Position{});
  return result;
}

/// A write that ignores the old record does not need its value.
Result<CopyRecords::Presence> look_up_replaced(const Operation& operation, WorkingSet& records) {
  return records.look_up(operation.key,
                         ignores_old_record(operation) ? Store::Check::header : Store::Check::record);
}

LeaseId new_lease_of(const Operation& operation) {
  return operation.attaches() ? operation.lease() : LeaseId{};
}

OperationResult run_put(const Operation& operation, WorkingSet& records, bool is_part) {
  RecordWrite record{operation.key, operation.value, records.expiry_of(operation.ttl), operation.content_type,
                     new_lease_of(operation)};
  bool created = false;
  if (!is_blind_put(operation)) {
    const auto current = look_up_replaced(operation, records);
    if (!current) return failed_result(current.error());
    if (auto failure = test_condition(operation, *current, records)) return std::move(*failure);
    created = operation.report_created && !current->version;
    if (operation.ttl.kind == Ttl::Kind::keep && current->version) {
      record.expires_ms = current->expires_ms;
      record.lease = records.lease_of(operation.key, *current->version);
    }
  }
  if (const auto error = records.quota_refusal(operation, record.value.size(), is_part))
    return failed_result(*error);
  return written_result(records.put(record), created);
}

OperationResult run_remove(const Operation& operation, WorkingSet& records) {
  const auto current = look_up_replaced(operation, records);
  if (!current) return failed_result(current.error());
  if (auto failure = test_condition(operation, *current, records)) return std::move(*failure);
  if (!current->version) return key_missing(*current, records);
  return written_result(records.remove(operation.key));
}

/// The bound that a sum violates, as a message; else empty. A sum beyond 64 bits violates any on its side.
std::string violated_bound(const Operation& increment, std::int64_t sum, bool overflows) {
  const Bounds& bounds = increment.bounds;
  if (overflows ? increment.amount < 0 && bounds.min != Bounds{}.min : sum < bounds.min)
    return "the sum would be less than min, " + std::to_string(bounds.min);
  if (overflows ? increment.amount > 0 && bounds.max != Bounds{}.max : sum > bounds.max)
    return "the sum would be greater than max, " + std::to_string(bounds.max);
  return {};
}

/// Keeps the record's expiry time and lease, and drops its content type.
OperationResult run_increment(const Operation& operation, WorkingSet& records, bool is_part) {
  if (auto failure = check_condition(operation, records)) return std::move(*failure);
  const auto found = records.find(operation.key, kMaxCounterBytes);
  if (!found) return failed_result(found.error());
  const std::optional<StoredRecord>& current = *found;
  // A longer value is left out, and the empty string is not a number.
  const auto number = current ? parse_counter(current->value) : std::optional<std::int64_t>(0);
  std::int64_t sum = 0;
  const bool overflows = number && __builtin_add_overflow(*number, operation.amount, &sum);
  if (number && operation.bounds != Bounds{}) {
    if (std::string violated = violated_bound(operation, sum, overflows); !violated.empty()) {
      const auto presence = records.look_up(operation.key, Store::Check::header);
      if (!presence) return failed_result(presence.error());
      OperationResult result = condition_failed(*presence, records);
      result.message = std::move(violated);
      return result;
    }
  }
  if (!number || overflows) {
    records.depend_on(current->version);
    return OperationResult::failed(Errc::not_a_counter,
                                   number ? "the sum would not fit into a signed 64-bit integer"
                                          : "the value is not a signed 64-bit integer in decimal");
  }
  OperationResult result;
  result.value = std::to_string(sum);
  if (const auto error = records.quota_refusal(operation, result.value.size(), is_part))
    return failed_result(*error);
  result.version = records.put({operation.key,
                                records.copy(result.value),
                                current ? current->expires_ms : records.expiry_of(operation.ttl),
                                {},
                                current ? records.lease_of(operation.key, current->version) : LeaseId{}});
  return result;
}

/// Rewrites the record with a new expiry time or lease.
OperationResult run_touch(const Operation& operation, WorkingSet& records) {
  if (auto failure = check_condition(operation, records)) return std::move(*failure);
  auto found = records.find_typed(operation.key);
  if (!found) return failed_result(found.error());
  std::optional<TypedRecord>& current = *found;
  if (!current) {
    const auto missing = records.look_up(operation.key, Store::Check::header);
    return missing ? key_missing(*missing, records) : failed_result(missing.error());
  }
  if (const auto error = records.refusal(true, current->size)) return failed_result(*error);
  const auto type = current->content_type ? *current->content_type : std::string_view();
  return written_result(records.put({operation.key, records.keep(std::move(current->value)),
                                     records.expiry_of(operation.ttl), type, new_lease_of(operation)}));
}

}  // namespace

[[gnu::noinline]] OperationResult run_operation(const Operation& operation, WorkingSet& records,
                                                std::size_t max_value_bytes, std::size_t& room,
                                                bool is_part) {
  if (const auto valid = check_alone(operation, max_value_bytes); !valid) return failed_result(valid.error());
  if (writes(operation)) {
    if (const auto error = records.refusal(adds_data(operation), operation.value.size()))
      return failed_result(*error);
  }
  if (operation.attaches()) {
    if (auto failure = refuse_attachment(operation, is_part, records)) return std::move(*failure);
  }
  switch (operation.code) {  // no default, so that the compiler reports a missing operation
    case OpCode::get:
      return records.get(operation, room);
    case OpCode::put:
      return run_put(operation, records, is_part);
    case OpCode::remove:
      return run_remove(operation, records);
    case OpCode::increment:
      return run_increment(operation, records, is_part);
    case OpCode::touch:
      return run_touch(operation, records);
    case OpCode::check:
      return run_check(operation, records);
    case OpCode::lease_grant:
    case OpCode::lease_renew:
    case OpCode::lease_revoke:
    case OpCode::lease_check:
      return run_on_lease(operation, records);
  }
  return OperationResult::failed(Errc::bad_request, "unknown operation");
}

}  // namespace dkv
