// The part of ShardCopy that keeps it within the memory budget. It refuses writes that do not fit, and
// releases memory when the shard is idle or its share changes.
#include <algorithm>
#include <memory>
#include <utility>

#include "actors/store/shard_copy.hpp"

namespace dkv {

namespace {
// Every write needs this much room in a volatile store, so that it is full for all ordinary writes at once.
constexpr std::uint64_t kLeastVolatileRoom = std::uint64_t{256} << 10;
}  // namespace

/// A copy whose checkpoints fail must not stop large writes to the others.
void ShardCopy::charge_overdraft() {
  overdraft_.set(awaits_memory() ? unwritten_bytes() - share().unwritten.bytes() : 0);
}

std::optional<Error> ShardCopy::no_memory_to_add(std::size_t bytes) const {
  if (bytes > share().unwritten.bytes() && overdraft_.quota().room() == 0)
    return Error{Errc::overloaded, "too many large values are waiting for a checkpoint; retry shortly"};
  if (!options_.is_volatile) return std::nullopt;
  const std::uint64_t room = store_->room();
  const bool fits_here = unwritten_bytes() + std::max<std::uint64_t>(bytes, kLeastVolatileRoom) <= room;
  if (fits_here && bytes / 2 < replica_room_) return std::nullopt;  // a replica reports half of its room
  const bool will_freeze = last_ > store_applied_ && (has_removals_ || unwritten_bytes() >= room / 2);
  if (frozen_ || will_freeze || has_just_checkpointed_)
    return Error{Errc::overloaded,
                 "the volatile shard is nearly full, and memory is being reclaimed; retry shortly"};
  if (const std::uint64_t outcomes = store_->outcome_bytes(); outcomes >= kLeastVolatileRoom) {
    return Error{Errc::disk_full,
                 "the volatile shard is full, and stored results of idempotent writes take " +
                     std::to_string(outcomes >> 10) +
                     " KiB of it. Deleting keys does not free them: wait about ten minutes until they "
                     "expire, or raise --memory on all its nodes"};
  }
  return Error{Errc::disk_full,
               "the volatile shard is full: delete keys, or raise --memory on all its nodes"};
}

/// Freeing takes a while, so the checkpoint actor does it.
void ShardCopy::release_memory(bool with_cache, Effects& out) {
  spare_->close();
  auto emptying = std::make_shared<Memtable>(std::exchange(spare_, new_spare()));
  out.send(checkpoint_, DiscardMemtable{std::move(emptying)});
  // An empty memtable still has its predecessor's hash table.
  if (active_->empty())
    out.send(checkpoint_, DiscardMemtable{std::exchange(active_, std::make_unique<Memtable>(spare_))});
  if (with_cache) cache_.clear(out);
  ++options_.share->releases;
}

std::shared_ptr<SpareMemory> ShardCopy::new_spare() const {
  return std::make_shared<SpareMemory>(share().memtable.cap(options_.freeze_bytes * options_.most_growth));
}

void ShardCopy::tend_memory(TimePoint now, Effects& out) {
  charge_overdraft();
  const bool is_unused = idle_.tick(now);
  const std::size_t before = std::exchange(memtable_share_, share().memtable.bytes());
  if (memtable_share_ != before || (is_unused && cache_.table() != nullptr))
    release_memory(is_unused || memtable_share_ < before, out);
  is_cache_unused_ = is_unused || (is_cache_unused_ && idle_.is_due());
}

bool ShardCopy::settle_if_idle(TimePoint now, Effects& out) {
  if (dropped_ || !idle_.is_due() || frozen_ || last_ > store_applied_) return false;
  idle_.settle(now);
  release_memory(is_cache_unused_, out);
  out.send(checkpoint_, ShardIdle{});
  return true;
}

}  // namespace dkv
