// Replaces operator new in distrikvd, to ask for huge pages for large blocks.
//
// A large block is mapped anew each time (see configure_allocator()). With small pages, filling it takes
// several times as long as copying the bytes, and one large value fills several such blocks in one turn.
// glibc can do the same, but only if an environment variable says so.
#include <cstddef>
#include <cstdlib>
#include <new>

#include "actors/runtime/huge_pages.hpp"

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers have their own

void* operator new(std::size_t bytes) {
  void* const block = std::malloc(bytes);  // glibc returns a block for 0 bytes too
  if (block == nullptr) throw std::bad_alloc();
  if (bytes >= 2 * dkv::kHugePageBytes) dkv::ask_for_huge_pages(block, bytes);
  return block;
}

void operator delete(void* block) noexcept { std::free(block); }
void operator delete(void* block, std::size_t /*bytes*/) noexcept { std::free(block); }

#endif
