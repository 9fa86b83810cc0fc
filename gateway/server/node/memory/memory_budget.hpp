// Keeps a running node within --memory: gives its copies their shares, and returns free memory to the system.
// Not thread-safe, and not for an actor's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "actors/assembly.hpp"
#include "actors/flow/memory_plan.hpp"
#include "actors/store/memory_share.hpp"
#include "gateway/server/node/memory/memory_shares.hpp"

namespace dkv {

/// Configures malloc for the budget. Call it before the first thread starts.
void configure_allocator(std::uint64_t budget);

class MemoryBudget {
 public:
  /// Connects `limits` to the budget, and keeps it up to date. It must outlive this.
  MemoryBudget(const MemoryOptions& memory, NodeOptions& limits);

  /// For the rows of the memory plan. Any thread.
  const NodeBudgets& budgets() const { return budgets_; }

  /// Before a copy opens. The shares of the others shrink.
  void add_copy(const ShardInfo& shard);
  void remove_copy(ShardId shard);
  /// The error message of check_memory_budget(), or an empty string. Any thread.
  std::string shortage() const;
  /// For a store that opens now.
  std::size_t transaction_bytes() const { return shares_.transaction; }
  /// For the log.
  std::string description() const;

  /// Call about once a second. Shrinks the memtables by what others have borrowed. Trims the heap after a
  /// copy has released memory, and when little is left.
  void tend();

 private:
  void divide();
  void lend();
  void size_memtables();

  MemoryOptions memory_;
  const NodeBudgets budgets_;
  NodeOptions configured_;
  NodeOptions& limits_;
  std::set<ShardId> copies_;
  std::set<ShardId> volatile_copies_;  // some of copies_
  CopyShares shares_;
  std::uint64_t lent_ = 0;  // by the memtables
  int calls_since_needed_ = 0;
  std::uint64_t releases_ = 0;
  bool trims_again_ = false;
  mutable std::mutex mutex_;  // guards shortage_
  std::string shortage_;
};

}  // namespace dkv
