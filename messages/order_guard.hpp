// Keeps an idempotent batch that is not atomic from running again with its operations in another order. Each
// of its writes is identified by its position, so in another position it would count as a new one.
//
// Before the batch, each key that it writes gets a guard: an idempotent delete whose condition never holds.
// The guard's number depends on the writes but not on their order, and its condition on their order. So each
// key is written by the order that reached it first, and any other gets `reused` for that key. Primaries of
// all releases understand this.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "messages/rpc.hpp"

namespace dkv {

/// The sender of an idempotency key with this prefix never changes the order, and needs no guard.
inline constexpr std::string_view kFixedOrderPrefix = "fixed-order:";

class OrderGuard {
 public:
  /// Null if the batch needs no guard. The guard points into the batch's keys.
  static std::unique_ptr<OrderGuard> of(const rpc::Request& batch);
  /// For a batch that is not atomic, and whose first operation has `number`.
  static std::unique_ptr<OrderGuard> of(std::span<const Operation> operations, std::uint64_t number);

  /// Turns a copy of the batch into the next request: the guards, and then the operations that may run.
  void adapt(rpc::Request& batch) const;
  /// Takes the reply to that request. Returns true if another follows. Otherwise `reply` is the batch's.
  bool take(rpc::Reply& reply);

  /// The same steps for a client. The guards have consecutive numbers.
  std::span<const Operation> guards() const { return guards_; }
  void take_guards(std::span<const OperationResult> results);
  /// Why the operation at this position must not run, or null. Call take_guards() first.
  const Error* refusal(std::size_t position) const;

 private:
  static constexpr std::size_t kUnguarded = SIZE_MAX;

  std::vector<Operation> guards_;
  std::vector<std::size_t> guard_of_;         // for each operation
  std::vector<std::optional<Error>> errors_;  // for each guard; the operations of a failed one do not run
  bool is_pending_ = true;
};

}  // namespace dkv
