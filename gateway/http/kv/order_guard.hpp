// Keeps an idempotent batch that is not atomic from running again with its operations in another order. Each
// of its writes is identified by its position, so in another position it would count as a new one.
//
// Before the batch, each shard that it writes on gets a guard: an idempotent delete whose condition never
// holds. The guard's number depends on the writes but not on their order, and its condition on their order.
// So a reordered batch gets `reused`. Primaries of all releases understand this.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "gateway/http/kv/shard_names.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

class OrderGuard {
 public:
  /// Null if the batch needs no guard. The guard points into the batch's keys.
  static std::unique_ptr<OrderGuard> of(const rpc::Request& batch, ShardNames& shards);

  /// Turns a copy of the batch into the next request: the guards, and then the operations that may run.
  void adapt(rpc::Request& batch) const;
  /// Takes the reply to that request. Returns true if another follows. Otherwise `reply` is the batch's.
  bool take(rpc::Reply& reply);

 private:
  bool take_guards(std::span<const OperationResult> results, rpc::Reply& reply);

  static constexpr std::size_t kUnguarded = SIZE_MAX;

  std::vector<Operation> guards_;
  std::vector<std::size_t> guard_of_;         // for each operation
  std::vector<std::optional<Error>> errors_;  // for each guard; the operations of a failed one do not run
  bool is_pending_ = true;
};

}  // namespace dkv::http
