#include "gateway/server/node/memory/memory_budget.hpp"

#include <algorithm>
#include <malloc.h>
#include <sys/prctl.h>
#include <utility>

#include "actors/runtime/node_usage.hpp"
#include "messages/limits.hpp"

namespace dkv {

void configure_allocator(std::uint64_t budget) {
  // Large values go back to the system when they are freed. Otherwise glibc raises this threshold with the
  // first large block, and keeps what the threads have freed: 60 answers of 16 MiB held 750 MB.
  // A page of a scan stays below both limits, or each would cost 500 page faults.
  constexpr int kLargeBlockBytes = kScanPageBytes / 2 * 3;
  static_assert(kLargeBlockBytes < SpareMemory::kBlockBytes);
  mallopt(M_MMAP_THRESHOLD, kLargeBlockBytes);
  mallopt(M_TRIM_THRESHOLD, 2 * kLargeBlockBytes);
  // Each arena keeps free memory of its own, and glibc allows eight per core.
  constexpr std::uint64_t kBudgetPerArena = std::uint64_t{64} << 20;
  constexpr std::uint64_t kAmpleArenas = 32;
  if (const std::uint64_t arenas = budget / kBudgetPerArena; arenas < kAmpleArenas)
    mallopt(M_ARENA_MAX, static_cast<int>(arenas));
}

MemoryBudget::MemoryBudget(const MemoryOptions& memory, NodeOptions& limits)
    : memory_(memory),
      budgets_(memory.budget, limits.primary.max_value_bytes),
      configured_(limits),
      limits_(limits) {
  limits_.copy.share = std::make_shared<MemoryShare>();
  limits_.copy.share->overdraft = budgets_[MemoryUse::large_writes];
  limits_.copy.share->backlog = budgets_[MemoryUse::shard_backlog];
  limits_.copy.share->replica_work = budgets_[MemoryUse::replica_work];
  limits_.primary.quotas.memory = budgets_[MemoryUse::eviction_queues];
  limits_.measures->memory_budget.set(memory.budget);
  divide();
}

void MemoryBudget::add_copy(const ShardInfo& shard) {
  copies_.insert(shard.id);
  if (shard.store == StoreKind::memory) volatile_copies_.insert(shard.id);
  divide();
}

void MemoryBudget::remove_copy(ShardId shard) {
  copies_.erase(shard);
  volatile_copies_.erase(shard);
  divide();
  ++limits_.copy.share->releases;
}

std::string MemoryBudget::shortage() const {
  const std::lock_guard lock(mutex_);
  return shortage_;
}

void MemoryBudget::divide() {
  {
    const auto fits = check_memory_budget(memory_, configured_, copies_.size());
    const std::lock_guard lock(mutex_);
    shortage_ = fits ? "" : fits.error().message;
  }
  shares_ = copy_shares(memory_, configured_, copies_.size(), !volatile_copies_.empty());
  MemoryShare& share = *limits_.copy.share;
  size_memtables();
  share.uncommitted.set(shares_.uncommitted);
  share.waiting.set(shares_.waiting);
  share.volatile_data->set_limit(volatile_data_limit(memory_, shares_, copies_.size()));
  limits_.primary.max_recent_bytes = shares_.change_feed;
  // A huge page is resident as a whole, however little of it a small memtable uses.
  constexpr std::size_t kLeastForHugePages = 8 * SpareMemory::kBlockBytes;
  if (shares_.memtable < kLeastForHugePages) ::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
}

/// A copy drops its read cache when its share shrinks. So the loan grows in large steps, and is returned
/// late.
void MemoryBudget::lend() {
  constexpr std::uint64_t kSteps = 16;
  constexpr int kCallsUntilReturn = 60;
  std::uint64_t needed = budgets_.borrowed();
  // Those are in the memtables, and would grow with the loan.
  needed -= std::min(needed, budgets_[MemoryUse::large_writes]->used());
  needed -= needed % std::max<std::uint64_t>(1, memory_.budget / kSteps);
  if (needed < lent_ && ++calls_since_needed_ < kCallsUntilReturn) return;
  calls_since_needed_ = 0;
  if (std::exchange(lent_, needed) != needed) size_memtables();
}

void MemoryBudget::size_memtables() {
  const CopyShares left = copy_shares(memory_, configured_, copies_.size(), !volatile_copies_.empty(), lent_);
  limits_.copy.share->memtable.set(left.memtable);
  limits_.copy.share->unwritten.set(left.unwritten);
}

std::string MemoryBudget::description() const {
  const std::size_t memtable = shares_.memtable;
  const std::string volatile_mib = std::to_string(limits_.copy.share->volatile_data->limit() >> 20);
  return "memory budget: " + std::to_string(memory_.budget >> 20) + " MiB (" +
         (memory_.is_explicit ? "--memory" : "default for this machine or cgroup; see --memory") +
         "); memtables of up to " +
         (memtable >> 20 > 0 ? std::to_string(memtable >> 20) + " MiB"
                             : std::to_string(memtable >> 10) + " KiB") +
         " per shard" +
         (volatile_copies_.empty() ? "" : "; " + volatile_mib + " MiB for the records of volatile shards");
}

void MemoryBudget::tend() {
  lend();
  const std::uint64_t releases = limits_.copy.share->releases;
  const bool has_released = std::exchange(releases_, releases) != releases;
  // Another thread frees what a copy releases, and may not have finished yet.
  const bool is_repeat = std::exchange(trims_again_, has_released);
  if (has_released || is_repeat || memory_in_use() > memory_.budget / 4 * 3) ::malloc_trim(0);
}

}  // namespace dkv
