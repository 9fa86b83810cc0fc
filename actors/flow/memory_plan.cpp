#include "actors/flow/memory_plan.hpp"

#include <algorithm>
#include <array>

namespace dkv {

std::span<const PlanRow> memory_plan() {
  using enum MemoryUse;
  using enum PlanRow::Kind;
  constexpr std::uint64_t mib = std::uint64_t{1} << 20;
  constexpr std::uint64_t none = Budget::kUnlimited;
  constexpr std::uint64_t one_request = kMaxRequestBytes;
  constexpr std::uint64_t in_base64 = one_request / 2 * 3;
  // clang-format off
  static constexpr auto kRows = std::to_array<PlanRow>({
      // use                name                   kind  divisor  floor        cap
      {program,             "program",             estimated,  1, 16 * mib,    16 * mib,   "stacks, libraries and the topology"},
      {overhead,            "overhead",            estimated,  8, 0,           none,       "malloc, connections, scans, snapshots and migrations"},
      {http_bodies,         "http_bodies",         reserved,  32, one_request, 256 * mib,  "large HTTP request bodies"},
      {http_answers,        "http_answers",        reserved,  32, in_base64,   256 * mib,  "large HTTP responses"},
      {http_streams,        "http_streams",        reserved,  64, in_base64,   256 * mib,  "unread events of HTTP watches"},
      {rpc_replies,         "rpc_replies",         reserved,  16, 0,           256 * mib,  "unread rpc replies"},
      // The cap is more than a full queue of ordinary frames, so one stalled replica does not affect the others.
      {replication,         "replication",         reserved,  32, 0,           80 * mib,   "writes that replicas have not read"},
      {watch_events,        "watch_events",        reserved,  64, 0,           64 * mib,   "unread events of the watch port"},
      {rpc_requests,        "rpc_requests",        borrowed,  32, 0,           128 * mib,  "queued rpc requests"},
      {http_small_bodies,   "http_small_bodies",   borrowed,  64, 0,           256 * mib,  "HTTP request bodies of 16 to 64 KiB"},
      {http_waiting_bodies, "http_waiting_bodies", borrowed,  32, one_request, 256 * mib,  "large HTTP puts that wait for a key"},
      // Small writes commit behind these, and shards refuse many more transactions.
      {http_running,        "http_running",        borrowed, 128, 0,           8 * mib,    "copies of large HTTP requests that are running"},
      {cluster_reads,       "cluster_reads",       borrowed,  32, 8 * mib,     none,       "HTTP batches and forwarded requests that read"},
      {cluster_writes,      "cluster_writes",      borrowed,  32, 8 * mib,     none,       "HTTP batches and forwarded requests that write"},
      {cluster_waits,       "cluster_waits",       borrowed,   8, 0,           none,       "HTTP requests that wait for a key"},
      {read_values,         "read_values",         borrowed,  32, one_request, none,       "values that shards have read for HTTP batches"},
      {large_writes,        "large_writes",        borrowed,  32, one_request, none,       "values that are larger than their shard's memtables"},
      {shard_backlog,       "shard_backlog",       borrowed,  16, one_request, none,       "transactions and waits beyond their shard's queue"},
      {replica_work,        "replica_work",        borrowed,   8, 0,           40 * mib,   "verify, read-ahead on a full disk, and excess uncommitted writes"},
      {eviction_queues,     "eviction_queues",     borrowed,  64, 0,           64 * mib,   "keys that evicting quotas will delete next"},
      {watch_subscriptions, "watch_subscriptions", borrowed,   4, 0,           4096 * mib, "subscriptions to the watch port"},
  });
  // clang-format on
  return kRows;
}

std::uint64_t PlanRow::limit(std::uint64_t memory, std::uint64_t max_value) const {
  const std::uint64_t largest_request = max_value + (kMaxRequestBytes - kMaxValueBytes);
  const std::uint64_t least = kind == Kind::reserved ? floor * largest_request / kMaxRequestBytes : floor;
  return std::clamp(memory / divisor, least, cap);
}

std::uint64_t PlanRow::set_aside(std::uint64_t memory) const {
  return kind == Kind::borrowed ? 0 : std::min(memory / divisor, cap);
}

std::uint64_t memory_set_aside(std::uint64_t memory) {
  std::uint64_t sum = 0;
  for (const PlanRow& row : memory_plan()) sum += row.set_aside(memory);
  return sum;
}

NodeBudgets::NodeBudgets(std::uint64_t memory, std::uint64_t max_value)
    : memory_(memory), senders_(std::make_shared<SenderNames>()) {
  for (const PlanRow& row : memory_plan()) budgets_.push_back(make_budget(row.limit(memory, max_value)));
}

std::uint64_t NodeBudgets::borrowed() const {
  std::uint64_t sum = 0;
  for (const PlanRow& row : memory_plan()) {
    const std::uint64_t used = (*this)[row.use]->used();
    sum += used - std::min(used, row.set_aside(memory_));
  }
  return sum;
}

}  // namespace dkv
