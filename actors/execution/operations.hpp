// What each operation does. Every write is expressed as plain puts and deletes, so replaying the log needs no
// knowledge of operations or of earlier values.
#pragma once

#include <cstddef>

#include "actors/execution/working_set.hpp"
#include "messages/operation.hpp"

namespace dkv {

/// True for a write that still takes space after the next checkpoint.
inline bool adds_data(const Operation& operation) {
  return writes(operation) && operation.code != OpCode::remove && operation.code != OpCode::lease_renew &&
         operation.code != OpCode::lease_revoke;
}

/// The write changed nothing, but its failure says something about the key, as a read does.
inline bool reveals_state(Errc code) {
  return code == Errc::not_found || code == Errc::condition_failed || code == Errc::not_a_counter ||
         code == Errc::reused || code == Errc::lease_ended;
}

/// Validates and runs one operation on a key. Its writes stay pending in `records`; a failed operation may
/// still have deleted an expired record. `room` is the space left for values in the reply, and is reduced.
/// If it `is_part` of a batch over several shards, another operation checks its lease.
OperationResult run_operation(const Operation& operation, WorkingSet& records, std::size_t max_value_bytes,
                              std::size_t& room, bool is_part = false);

}  // namespace dkv
