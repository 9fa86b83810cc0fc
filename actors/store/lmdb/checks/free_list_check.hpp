// Proves that no page in LMDB's free list is in use. The list has no checksum, and may have been damaged
// while the store was closed. Damage after that shows when two views of one commit differ (CommitView).
#pragma once

#include <cstddef>

#include "actors/store/lmdb/format/pages.hpp"
#include "actors/store/lmdb/trees.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

/// Reads the branches of each tree, and its leaves if it has large values. The store may be written between
/// two steps.
class FreeListCheck {
 public:
  /// Reads the next part of the open file `descriptor`, unless the check is complete. Errors: corrupt.
  Result<void> step(int descriptor);
  bool is_complete() const { return checked_trees_ == kTreeCount; }
  /// The last step has found a page that a write could take for free, although it is in use.
  bool has_shared_page() const { return has_shared_page_; }

 private:
  std::size_t checked_trees_ = 0;
  LmdbPages::Walked walked_;
  bool has_shared_page_ = false;
};

}  // namespace dkv::lmdb
