// Has the processor fetch what LMDB will read for many keys. LMDB looks for one key at a time, and in a large
// store it waits for memory at most steps. This takes one step for each key in turn, so the waits overlap.
//
// The same search finds the pages that LMDB would have to read from the disk.
//
// No answer depends on it: LMDB still finds each record itself. On a damaged page it gives that key up.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "actors/store/page_cache.hpp"
#include "actors/store/uncached.hpp"

namespace dkv {

/// A tree in LMDB's map, as a live read transaction sees it.
struct MappedTree {
  std::string_view file;  // nothing outside it is read
  std::size_t page_bytes = 0;
  std::uint32_t root = 0;  // 32 bits number all pages of the map
  std::size_t depth = 0;

  /// Empty if the file has no such page.
  ByteRange range_of(std::uint32_t page) const {
    const std::uint64_t offset = std::uint64_t{page} * page_bytes;
    return offset + page_bytes <= file.size() ? ByteRange{offset, page_bytes} : ByteRange{};
  }
  /// The value of a leaf's node, if it lies on overflow pages. Otherwise empty.
  ByteRange large_value_of(std::string_view node) const;
};

/// Keeps a search off the pages that `cache` lacks, and adds them to `missing`.
struct CacheCheck {
  PageCache& cache;
  Uncached& missing;
  std::size_t whole_records = 0;  // so many keys, the first, need their value as well as its header
};

/// Returns how many of the keys it has found.
std::size_t prefetch_records(const MappedTree& tree, std::span<const std::string_view> keys,
                             const CacheCheck* check = nullptr);

}  // namespace dkv
