// Replaces operator new in distrikvd, to reuse large blocks, and to ask for huge pages for them.
//
// A large block is otherwise mapped anew (see configure_allocator()). With small pages, filling it takes
// several times as long as copying the bytes, and one large value fills several such blocks in one turn.
// glibc can do the same, but only if an environment variable says so.
#include <cstddef>
#include <cstdlib>
#include <new>

#include "actors/runtime/huge_pages.hpp"
#include "gateway/node/memory/block_cache.hpp"

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers have their own

namespace {
[[gnu::noinline]] void* allocate_large(std::size_t bytes) {
  if (void* const kept = dkv::large_block_cache().take(bytes)) return kept;
  void* const block = std::malloc(bytes);
  if (block != nullptr && bytes >= 2 * dkv::kHugePageBytes) dkv::ask_for_huge_pages(block, bytes);
  return block;
}

[[gnu::noinline]] void free_large(void* block) noexcept { dkv::large_block_cache().give(block); }
}  // namespace

void* operator new(std::size_t bytes) {
  // glibc returns a block for 0 bytes too.
  void* const block = bytes < dkv::BlockCache::kLeastBytes ? std::malloc(bytes) : allocate_large(bytes);
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

void operator delete(void* block) noexcept { std::free(block); }
void operator delete(void* block, std::size_t bytes) noexcept {
  bytes < dkv::BlockCache::kLeastBytes ? std::free(block) : free_large(block);
}

#endif
