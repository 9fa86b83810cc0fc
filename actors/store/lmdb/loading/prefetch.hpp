// Has the processor fetch what LMDB will read for many keys. LMDB looks for one key at a time, and in a large
// store it waits for memory at most steps. This takes one step for each key in turn, so the waits overlap.
//
// The same search finds the pages that LMDB would have to read from the disk.
//
// LMDB still finds each record itself. If the search reaches a leaf, LMDB can safely go the same way. Where
// it could not, the search gives that key up.
#pragma once

#include <bit>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/loading/page_cache.hpp"
#include "actors/store/uncached.hpp"

namespace dkv {

/// A tree in LMDB's map, as a live read transaction sees it.
struct MappedTree {
  std::string_view file;  // nothing outside it is read
  std::size_t page_bytes = 0;
  std::uint32_t root = 0;                            // 32 bits number all pages of the map
  std::size_t depth = 0;                             // 0: it is empty
  bool has_records = true;                           // otherwise its values are empty
  const std::vector<bool>* foreign_pages = nullptr;  // free, or part of LMDB's own trees

  /// Requires a page of the file.
  bool is_foreign(std::uint64_t page) const { return foreign_pages != nullptr && (*foreign_pages)[page]; }
  /// The page in which `bytes` of the file start.
  std::uint64_t number_of(std::string_view bytes) const {
    return static_cast<std::uint64_t>(bytes.data() - file.data()) >> std::countr_zero(page_bytes);
  }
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
  bool are_heads_strict = false;  // the others are for Store::Check::record
};

/// Where the search for a key has ended.
struct Landing {
  std::string_view leaf;  // empty: the search gave up, or the tree is empty
  std::size_t index = 0;  // of the first key that is not less
  bool is_hit = false;
  bool is_true_miss = false;  // for the caller, once it has checked the neighbors
};

/// Returns how many of the keys it has found. `landings` is empty, or gets an element for each key.
std::size_t prefetch_records(const MappedTree& tree, std::span<const std::string_view> keys,
                             const CacheCheck* check = nullptr, std::span<Landing> landings = {});

/// Has the processor fetch the start of `bytes`.
void fetch_bytes(std::string_view bytes);

}  // namespace dkv
