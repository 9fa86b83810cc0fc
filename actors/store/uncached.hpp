// The parts of a store's file that a read lacks in the page cache.
#pragma once

#include <memory>
#include <vector>

#include "actors/runtime/cached_file.hpp"

namespace dkv {

struct Uncached {
  std::shared_ptr<CachedFile> file;   // set if there are any ranges
  std::vector<ByteRange> needed;      // the read cannot go on without them; it may then find more
  std::vector<ByteRange> ahead;       // a scan will probably need them next
  bool has_unchecked_values = false;  // they exceed what one request can read

  bool empty() const { return needed.empty(); }
  /// Loads `needed`, and starts to load `ahead`. For threads that may block. False after a disk error.
  bool load();
};

/// Sorts the ranges and joins those that touch, so that the disk gets few, large requests.
void merge_ranges(std::vector<ByteRange>& ranges);

}  // namespace dkv
