// The allocator's settings for commands that stream much data.
#pragma once

#include <malloc.h>

namespace dkv::cli {

/// Buffers of ordinary chunks are reused, since new memory costs a page fault for each page. Those of large
/// values go back to the system, or each thread's heap would keep them.
inline void configure_allocator_for_streams() {
  ::mallopt(M_MMAP_THRESHOLD, 2 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 8 << 20);
}

}  // namespace dkv::cli
