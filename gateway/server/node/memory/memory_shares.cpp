#include "gateway/server/node/memory/memory_shares.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "actors/flow/memory_plan.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "messages/limits.hpp"
#include "messages/text/list_text.hpp"

namespace dkv {

namespace {

constexpr std::uint64_t kShareMiB = std::uint64_t{1} << 20;
/// Of each further request thread: its stack, spare value buffers and decoders.
constexpr std::uint64_t kRequestThreadBytes = 2 * kShareMiB;
constexpr std::uint64_t kLeastCopyBytes = 6 * kShareMiB;
constexpr std::uint64_t kLeastMemtableBytes = kShareMiB / 4;
/// Beside the unwritten memtables, in units of one: the cache, spare blocks, and hash tables while they grow.
constexpr std::uint64_t kOtherMemtables = 3;

std::uint64_t left_of(std::uint64_t bytes, std::uint64_t taken) { return bytes - std::min(bytes, taken); }

std::uint64_t room_for_copies(std::uint64_t budget) { return left_of(budget, memory_set_aside(budget)); }

std::uint64_t total_of(const CopyShares& shares) {
  return kOtherMemtables * shares.memtable + shares.unwritten + shares.uncommitted + 2 * shares.waiting +
         shares.change_feed + shares.transaction;
}

void share_memtables(const MemoryOptions& memory, const CopyOptions& limits, std::uint64_t room,
                     CopyShares& shares) {
  shares.memtable = limits.freeze_bytes * limits.most_growth;
  shares.unwritten = limits.max_bytes * limits.most_growth;
  if (!memory.keeps_memtable) {
    const std::uint64_t fits = memory.keeps_memtable_max ? left_of(room, shares.unwritten) / kOtherMemtables
                                                         : room / (kOtherMemtables + 2);
    shares.memtable = std::min(shares.memtable, std::max(fits, kLeastMemtableBytes));
  }
  if (!memory.keeps_memtable_max) {
    const std::uint64_t fits = left_of(room, kOtherMemtables * shares.memtable);
    shares.unwritten = std::min(shares.unwritten, std::max(fits, 2 * shares.memtable));
  }
}

std::string kept_options(const MemoryOptions& memory) {
  std::string names;
  for (const auto& [is_kept, name] : {std::pair{memory.keeps_memtable, "--memtable"},
                                      {memory.keeps_memtable_max, "--memtable-max"},
                                      {memory.keeps_in_flight, "--in-flight"},
                                      {memory.keeps_owed_replies, "--owed-replies"}}) {
    if (is_kept) join_to(names, ", ", name);
  }
  return names;
}

}  // namespace

std::uint64_t default_memory_budget(std::uint64_t memory) {
  return std::max(kLeastMemoryBudget, memory / 2 / kShareMiB * kShareMiB);
}

std::uint64_t memtable_growth(std::uint64_t budget, std::uint64_t freeze_bytes) {
  return std::max<std::uint64_t>(1, budget / 5 / 3 / freeze_bytes);
}

std::size_t received_messages(std::uint64_t budget) {
  return std::clamp<std::uint64_t>(budget / (16 * kShareMiB), 4, 64);
}

CopyShares copy_shares(const MemoryOptions& memory, const NodeOptions& limits, std::size_t copies,
                       bool has_volatile, std::uint64_t borrowed) {
  const std::uint64_t for_threads = (limits.threads - 1) * kRequestThreadBytes;
  const std::uint64_t for_all = left_of(room_for_copies(memory.budget), for_threads) / (has_volatile ? 4 : 1);
  const std::uint64_t room = std::max(kLeastCopyBytes, for_all / std::max<std::size_t>(1, copies));
  const PrimaryOptions& primary = limits.primary;
  CopyShares shares;
  shares.uncommitted = std::min(primary.max_in_flight_bytes, memory.keeps_in_flight ? SIZE_MAX : room / 5);
  const std::uint64_t waiting = std::max(room / 10, kScanPageBytes);
  shares.waiting = std::min(primary.max_owed_bytes, memory.keeps_owed_replies ? SIZE_MAX : waiting);
  // These two cannot shrink when copies are added, so they stay small relative to the whole budget.
  shares.change_feed = std::min({primary.max_recent_bytes, room / 32, memory.budget / 256});
  shares.transaction = std::min({LmdbOptions{}.transaction_bytes, room / 8, memory.budget / 64});
  const std::uint64_t kept =
      std::max(kLeastCopyBytes, left_of(room, borrowed / std::max<std::size_t>(1, copies)));
  share_memtables(memory, limits.copy, left_of(kept, total_of(shares)), shares);
  return shares;
}

std::uint64_t volatile_data_limit(const MemoryOptions& memory, const CopyShares& shares, std::size_t copies) {
  // The kernel, and large values in transit, need some of the machine too.
  const std::uint64_t safe =
      std::max(kLeastMemoryBudget, left_of(memory.machine, std::max(memory.machine / 8, kLeastMemoryBudget)));
  const std::uint64_t all = memory.is_explicit ? std::min(memory.budget, safe) : safe;
  // A volatile copy has a log in memory, in place of a transaction.
  const std::uint64_t copy = total_of(shares) + left_of(shares.unwritten, shares.transaction);
  return std::max(all / 8, left_of(all, memory.budget - room_for_copies(memory.budget) + copies * copy));
}

Result<void> check_memory_budget(const MemoryOptions& memory, const NodeOptions& limits, std::size_t copies) {
  const std::uint64_t needed = copies * total_of(copy_shares(memory, limits, copies));
  const std::uint64_t room = room_for_copies(memory.budget);
  if (needed <= room) return {};
  const std::string kept = kept_options(memory);
  return Error{Errc::bad_request,
               "--memory is too small: " + std::to_string(memory.budget / kShareMiB) + " MiB leaves " +
                   std::to_string(room / kShareMiB) + " MiB for shards, but " +
                   counted(copies, "shard needs ", "shards need ") +
                   std::to_string((needed + kShareMiB - 1) / kShareMiB) + " MiB; raise --memory, or " +
                   (kept.empty() ? "move shards to other nodes" : "lower " + kept + " or --memtable-growth")};
}

}  // namespace dkv
