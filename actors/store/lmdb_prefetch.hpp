// Has the processor fetch what LMDB will read for many keys. LMDB looks for one key at a time, and in a large
// store it waits for memory at most steps. This takes one step for each key in turn, so the waits overlap.
//
// No answer depends on it: LMDB still finds each record itself. On a damaged page it gives that key up.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace dkv {

/// A tree in LMDB's map, as a live read transaction sees it.
struct MappedTree {
  std::string_view file;  // nothing outside it is read
  std::size_t page_bytes = 0;
  std::uint32_t root = 0;  // 32 bits number all pages of the map
};

/// Returns how many of the keys it has found.
std::size_t prefetch_records(const MappedTree& tree, std::span<const std::string_view> keys);

}  // namespace dkv
