// The one table that divides --memory, and a node's budgets for its rows. The metrics, the status and the
// manual's table come from it. The shards get what the table leaves.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "actors/flow/budget.hpp"
#include "actors/flow/sender.hpp"
#include "messages/limits.hpp"

namespace dkv {

/// Each has a row in memory_plan.cpp.
enum class MemoryUse : std::uint8_t {
  program,
  overhead,
  http_bodies,
  http_answers,
  http_streams,
  rpc_replies,
  replication,
  watch_events,
  rpc_requests,
  http_small_bodies,
  http_waiting_bodies,
  http_running,
  cluster_reads,
  cluster_writes,
  cluster_waits,
  read_values,
  large_writes,
  shard_backlog,
  replica_work,
  eviction_queues,
  watch_subscriptions,
};

struct PlanRow {
  enum class Kind : std::uint8_t {
    estimated,  ///< set aside, and its use is not counted
    reserved,   ///< set aside, but what only its floor allows is borrowed
    borrowed,   ///< the shards' memtables have it while it is not in use
  };

  MemoryUse use;
  std::string_view name;  // in metrics
  Kind kind;
  std::uint64_t divisor;  // of --memory
  std::uint64_t floor;
  std::uint64_t cap;
  std::string_view contents;  // for people

  /// In bytes, like `memory`. The floor of a reserved row lets the largest value pass, so it follows
  /// `max_value`.
  std::uint64_t limit(std::uint64_t memory, std::uint64_t max_value = kMaxValueBytes) const;
  /// The part of the limit that the shards never have.
  std::uint64_t set_aside(std::uint64_t memory) const;
};

/// How far the senders that hold little may together exceed a full budget, until its largest holder has given
/// way.
constexpr std::uint64_t overdraft_of(std::uint64_t limit) { return limit / 8; }

/// In the order of MemoryUse.
std::span<const PlanRow> memory_plan();

/// Of all rows.
std::uint64_t memory_set_aside(std::uint64_t memory);

/// A budget for each row. Copies share the budgets and the names. Thread-safe.
class NodeBudgets {
 public:
  /// Only the caps apply.
  NodeBudgets() : NodeBudgets(Budget::kUnlimited) {}
  explicit NodeBudgets(std::uint64_t memory, std::uint64_t max_value = kMaxValueBytes);

  const BudgetPtr& operator[](MemoryUse use) const { return budgets_[static_cast<std::size_t>(use)]; }
  SenderNames& senders() const { return *senders_; }
  /// What the rows use now, beyond what is set aside for them.
  std::uint64_t borrowed() const;

 private:
  std::uint64_t memory_;
  std::vector<BudgetPtr> budgets_;
  std::shared_ptr<SenderNames> senders_;
};

}  // namespace dkv
