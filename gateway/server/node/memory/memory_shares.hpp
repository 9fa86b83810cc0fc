// Divides what the memory plan (actors/flow/memory_plan.hpp) leaves of --memory equally among a node's
// copies. Only arithmetic: MemoryBudget applies the result. No share exceeds its consumer's default. On a
// node with a volatile shard they share only a quarter of the rest, and its records get what they leave.
#pragma once

#include <cstddef>
#include <cstdint>

#include "actors/assembly.hpp"
#include "messages/result.hpp"

namespace dkv {

inline constexpr std::uint64_t kLeastMemoryBudget = std::uint64_t{64} << 20;

struct MemoryOptions {
  std::uint64_t budget = 0;
  bool is_explicit = false;
  std::uint64_t machine = UINT64_MAX;  // see machine_memory()
  // Which limits the operator has set. The budget does not lower them.
  bool keeps_memtable = false;
  bool keeps_memtable_max = false;
  bool keeps_in_flight = false;
  bool keeps_owed_replies = false;
};

/// Half of `memory`. The other half is for the page cache.
std::uint64_t default_memory_budget(std::uint64_t memory);

/// The default of --memtable-growth: three memtables fit into a fifth of the budget.
std::uint64_t memtable_growth(std::uint64_t budget, std::uint64_t freeze_bytes);

/// For ZmqWorldOptions::received_messages.
std::size_t received_messages(std::uint64_t budget);

/// The first four are those of MemoryShare.
struct CopyShares {
  std::size_t memtable = 0;
  std::size_t unwritten = 0;
  std::size_t uncommitted = 0;
  std::size_t waiting = 0;
  std::size_t change_feed = 0;
  std::size_t transaction = 0;  // LMDB's dirty pages
};
/// For each of `copies`. A copy gets the least that it can work with, even if that exceeds the budget.
/// The memtables give up `borrowed` bytes: see NodeBudgets::borrowed().
CopyShares copy_shares(const MemoryOptions& memory, const NodeOptions& limits, std::size_t copies,
                       bool has_volatile = false, std::uint64_t borrowed = 0);

/// For MemoryShare::volatile_data, if each of `copies` has `shares`. Only a budget that the operator has set
/// limits it: the default leaves half of the machine to the page cache, which volatile shards do not use.
std::uint64_t volatile_data_limit(const MemoryOptions& memory, const CopyShares& shares, std::size_t copies);

/// bad_request if the shares exceed the budget. The message says what to change.
Result<void> check_memory_budget(const MemoryOptions& memory, const NodeOptions& limits, std::size_t copies);

}  // namespace dkv
