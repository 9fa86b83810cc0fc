#include "gateway/node/memory/block_cache.hpp"

#include <cstdlib>
#include <malloc.h>
#include <utility>

namespace dkv {

void* BlockCache::take(std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  for (Block& kept : blocks_) {
    if (kept.bytes < bytes || kept.bytes - bytes > bytes / 8) continue;
    available_bytes_ += kept.bytes;
    return std::exchange(kept, {}).start;
  }
  return nullptr;
}

void BlockCache::give(void* block) {
  const std::size_t bytes = ::malloc_usable_size(block);
  if (const std::lock_guard lock(mutex_); bytes <= available_bytes_) {
    for (Block& kept : blocks_) {
      if (kept.start != nullptr) continue;
      kept = {block, bytes};
      available_bytes_ -= bytes;
      return;
    }
  }
  std::free(block);
}

void BlockCache::reset(std::size_t limit_bytes) {
  std::unique_lock lock(mutex_);
  const auto freed = std::exchange(blocks_, {});
  available_bytes_ = limit_bytes;
  lock.unlock();
  for (const Block& block : freed) std::free(block.start);
}

BlockCache& large_block_cache() {
  static constinit BlockCache cache;
  return cache;
}

}  // namespace dkv
