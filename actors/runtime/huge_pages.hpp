// Transparent huge pages, which need fewer page faults and fewer TLB entries.
#pragma once

#include <cstddef>
#include <memory>
#include <sys/mman.h>

namespace dkv {

inline constexpr std::size_t kHugePageBytes = std::size_t{2} << 20;

/// For the whole huge pages within the block. If the system has none, nothing changes.
inline void ask_for_huge_pages(void* block, std::size_t bytes) {
  if (std::align(kHugePageBytes, kHugePageBytes, block, bytes) != nullptr)
    static_cast<void>(::madvise(block, bytes - bytes % kHugePageBytes, MADV_HUGEPAGE));
}

}  // namespace dkv
