// A check stops the writes of its batch only if the batch is atomic. So the APIs refuse any other that has
// both.
#pragma once

#include <algorithm>
#include <span>

#include "messages/operation.hpp"

namespace dkv {

inline bool has_check_and_write(std::span<const Operation> operations) {
  return operations.size() > 1 &&
         std::ranges::find(operations, OpCode::check, &Operation::code) != operations.end() &&
         std::ranges::any_of(operations, [](const Operation& operation) { return writes(operation); });
}

}  // namespace dkv
