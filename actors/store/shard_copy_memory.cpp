// The part of ShardCopy that releases memory: when the shard is idle, and when its share of the budget
// changes.
#include <memory>
#include <utility>

#include "actors/store/shard_copy.hpp"

namespace dkv {

/// Freeing takes a while, so the checkpoint actor does it.
void ShardCopy::release_memory(bool with_cache, Effects& out) {
  spare_->close();
  auto emptying = std::make_shared<Memtable>(std::exchange(spare_, new_spare()));
  out.send(checkpoint_, DiscardMemtable{std::move(emptying)});
  // An empty memtable still has its predecessor's hash table.
  if (active_->empty())
    out.send(checkpoint_, DiscardMemtable{std::exchange(active_, std::make_unique<Memtable>(spare_))});
  if (with_cache && written_) out.send(checkpoint_, DiscardMemtable{std::exchange(written_, nullptr)});
  ++options_.share->releases;
}

std::shared_ptr<SpareMemory> ShardCopy::new_spare() const {
  return std::make_shared<SpareMemory>(share().memtable.cap(options_.freeze_bytes * options_.most_growth));
}

void ShardCopy::tend_memory(TimePoint now, Effects& out) {
  const bool is_unused = idle_.tick(now);
  const std::size_t before = std::exchange(memtable_share_, share().memtable.bytes());
  if (memtable_share_ != before || (is_unused && written_))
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
