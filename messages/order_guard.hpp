// Keeps an idempotent batch that is not atomic from running again with its operations in another order. Each
// of its writes is identified by its position, so in another position it would count as a new one.
//
// Before the batch, each key that it writes gets a guard: an idempotent delete whose condition never holds.
// The guard's number depends on the writes but not on their order, and its condition on their order. So each
// key is written by the order that reached it first, and any other gets `reused` for that key. Primaries of
// all releases understand this.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "messages/rpc.hpp"

namespace dkv {

/// The sender of an idempotency key with this prefix never changes the order, and needs no guard.
inline constexpr std::string_view kFixedOrderPrefix = "fixed-order:";

struct OrderGuard {
  /// For a batch that is not atomic, and whose first operation has `number`. Empty if it needs no guard.
  static OrderGuard of(std::span<const Operation> operations, std::uint64_t number);
  /// The result of a write that must not run, given the result of its guard.
  static std::optional<OperationResult> refusal(const OperationResult& of_guard);

  /// They point into the batch's keys.
  std::vector<Operation> guards;
  /// For each operation, the index of its guard, if it has one.
  std::vector<std::optional<std::uint32_t>> guard_of;
};

}  // namespace dkv
