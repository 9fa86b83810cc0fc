// Checks a key's way through the records before LMDB looks it up. It reuses the search of the prefetch, so a
// lookup needs no third one.
//
// A key that is found needs a leaf that the tree still uses, because a free page may hold an old record with
// a valid checksum. A miss needs more: see TreePath::check_neighbors().
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/checks/tree_checker.hpp"

namespace dkv::lmdb {

/// The reader's thread only.
class LookupGuard {
 public:
  /// `memo` must outlive it.
  explicit LookupGuard(CheckMemo& memo) : memo_(memo) {}

  /// As prefetch_records(). With `check` it also lists the pages that the checks will read.
  std::size_t prefetch(const MappedTree& tree, std::span<const std::string_view> keys,
                       const CacheCheck* check);
  /// Whether LMDB can look `key` up, and whether a miss would be true. The caller verifies a record that is
  /// found. Errors: corrupt.
  Result<void> before_get(const MappedTree& tree, std::string_view key);
  /// Call it before the tree changes.
  void forget() { landings_.clear(); }

 private:
  const Landing* recall(std::string_view key);
  bool prepare_miss(const MappedTree& tree, std::string_view key, const Landing& landing,
                    const CacheCheck* check);

  CheckMemo& memo_;
  // Of the last prefetch. Its keys are copied, because their memory may be reused.
  std::vector<Landing> landings_;
  std::string keys_;
  std::vector<std::size_t> key_starts_;  // and the end of the last one
  std::size_t last_recalled_ = 0;
};

}  // namespace dkv::lmdb
