#include "actors/store/lmdb/checks/write_guard.hpp"

#include <algorithm>
#include <utility>

namespace dkv::lmdb {

namespace {

// As many as one transaction changes.
constexpr std::size_t kPagesPerWriteGuard = std::size_t{1} << 14;
// After a delete, LMDB rebalances a leaf that is less than a quarter full.
constexpr std::size_t kLeastFillShare = 4;
// Its offset, and a byte to make its length even.
constexpr std::size_t kNodeOverheadBytes = 3;

std::size_t free_bytes_in(std::string_view page) {
  return std::size_t{lmdb_layout::u16(page, lmdb_layout::kUpperAt)} -
         lmdb_layout::u16(page, lmdb_layout::kLowerAt);
}

}  // namespace

WriteGuard::WriteGuard(const MappedTree& tree) : memo_(kPagesPerWriteGuard), checker_(tree, memo_) {}

bool WriteGuard::before_get(TreePath& path, std::string_view key) {
  const Reach reach = path.find(key);
  if (reach != Reach::found) return reach == Reach::end;
  const Place place{path.node().data(), path.order() <=> 0};
  if (place == checked_place_) return true;
  if (path.check_neighbors() != Reach::found) return false;
  checked_place_ = place;
  return true;
}

bool WriteGuard::before_step(TreePath& path, std::string_view key) {
  if (!before_get(path, key)) return false;
  return !path.is_at_leaf() || !path.is_at_last_node() ||
         TreePath(path).move(path.size(), true) != Reach::damaged;
}

bool WriteGuard::before_put(TreePath& path, std::string_view key, std::size_t value_bytes) {
  if (!before_get(path, key)) return false;
  if (!path.is_at_leaf()) return true;
  Changes& changes = changes_of(path);
  changes.added_bytes += lmdb_layout::kNodeHeaderBytes + key.size() + value_bytes + kNodeOverheadBytes;
  if (path.order() == 0)
    changes.removed_bytes += lmdb_layout::node_bytes(path.node(), true) + kNodeOverheadBytes;
  return true;
}

/// The cursor of a delete moves on to the next key.
bool WriteGuard::before_erase(TreePath& path, std::string_view key) {
  if (!before_step(path, key)) return false;
  if (!path.is_at_leaf()) return true;
  Changes& changes = changes_of(path);
  const bool was_split = changes.added_bytes > free_bytes_in(path.page());
  if (path.order() == 0) {
    changes.removed_bytes += lmdb_layout::node_bytes(path.node(), true) + kNodeOverheadBytes;
  } else if (changes.added_bytes == 0) {
    return true;  // there is nothing to delete
  }
  const bool may_rebalance = was_split || changes.is_sibling || bytes_left(path) < least_bytes();
  return !may_rebalance || check_siblings(path);
}

WriteGuard::Changes& WriteGuard::changes_of(const TreePath& path) {
  const char* const page = path.page().data();
  if (std::exchange(changed_page_, page) != page) page_changes_ = &changes_[page];
  return *page_changes_;
}

/// Of the leaf's committed nodes, at least.
std::size_t WriteGuard::bytes_left(const TreePath& leaf) {
  const std::size_t used = leaf.page().size() - lmdb_layout::kPageHeaderBytes - free_bytes_in(leaf.page());
  return used - std::min(used, changes_of(leaf).removed_bytes);
}

std::size_t WriteGuard::least_bytes() const { return checker_.tree().page_bytes / kLeastFillShare; }

/// A page that is rebalanced takes a node from a sibling, or merges with it. A merge may in turn rebalance
/// the parent.
bool WriteGuard::check_siblings(const TreePath& path) {
  if (path.size() < 2 || std::exchange(changes_of(path).has_checked_siblings, true)) return true;
  return check_above_and_below(path) && check_side(path, false) && check_side(path, true);
}

/// Merges can go on until the merged page is full enough to stay. The page after that may still be read.
bool WriteGuard::check_side(TreePath path, bool is_up) {
  const std::size_t depth = path.size();
  for (std::size_t needed = least_bytes();;) {
    Reach reach = path.move(depth - 1, is_up);
    if (reach == Reach::found) reach = path.descend(depth, is_up);
    if (reach != Reach::found) return reach == Reach::end;
    changes_of(path).is_sibling = true;
    if (changes_of(path).has_checked_siblings) return true;
    if (!check_above_and_below(path)) return false;
    if (needed == 0) return true;
    needed -= path.is_at_leaf() ? std::min(needed, bytes_left(path)) : needed;
  }
}

/// When a branch's first node moves, LMDB takes its key from the lowest leaf below it.
bool WriteGuard::check_above_and_below(const TreePath& path) {
  const TreePath parent = path.parent();
  if (!path.is_at_leaf() && TreePath(parent).descend(checker_.tree().depth, true) == Reach::damaged)
    return false;
  return check_siblings(parent);
}

bool WriteGuard::before_drop(bool has_large_values) {
  const std::size_t leaves = checker_.tree().depth;
  const std::size_t depth = has_large_values || leaves == 0 ? leaves : leaves - 1;
  TreePath path(checker_);
  std::string_view value;
  Reach reach = path.descend(leaves, true);
  while (reach == Reach::found) {
    if (has_large_values) reach = checker_.check_value(path.node(), value);
    if (reach == Reach::found) reach = path.move(depth, true);
  }
  return reach == Reach::end;
}

}  // namespace dkv::lmdb
