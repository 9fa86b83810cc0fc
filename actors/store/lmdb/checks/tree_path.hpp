// A position in a tree, like an LMDB cursor. It checks each page that it enters and each node that it stops
// on, so LMDB can safely make the same move afterwards.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "actors/store/lmdb/checks/tree_checker.hpp"

namespace dkv::lmdb {

/// A range without keys, within one leaf's range. Its views point into the tree.
struct TreeGap {
  std::optional<std::string_view> end{};  // exclusive; nothing at the end of the tree
  std::string_view ended_leaf{};          // the leaf, if none of its keys follows
};

/// After Reach::uncached the path ends above the page that it was to enter. After Reach::damaged it must not
/// be used again.
class TreePath {
 public:
  /// Starts above the root. `checker` must outlive it.
  explicit TreePath(TreeChecker& checker) : checker_(&checker) {}

  /// The number of pages from the root down.
  std::size_t size() const { return size_; }
  bool is_at_leaf() const { return size_ != 0 && size_ == checker_->tree().depth; }
  /// These require size() > 0.
  std::string_view page() const { return page_at(size_ - 1); }
  std::string_view node() const { return lmdb_layout::node_at(page(), levels_[size_ - 1].index); }
  bool is_at_last_node() const { return levels_[size_ - 1].index + 1 == levels_[size_ - 1].count; }
  TreePath parent() const;
  /// The root, or the child of node(). Empty if the file has no such page.
  ByteRange page_below() const { return checker_->tree().range_of(number_below()); }
  /// How much of the tree a scan in that direction has passed, from 0 to 1.
  double progress(bool is_up) const;

  /// Goes down to `depth`, along the first nodes in that direction.
  Reach descend(std::size_t depth, bool is_up);
  /// To the next node at `depth`, at most size(). After Reach::end the path is unchanged.
  Reach move(std::size_t depth, bool is_up);
  /// To the leaf in which LMDB's search ends: to its first key that is not less than `key`, or else to its
  /// last one. It is quick if that is at or after node(), in the same leaf.
  Reach find(std::string_view key);
  /// After find(): `key` compared with node()'s; only the sign counts.
  int order() const { return order_; }
  /// After find(): the gap that `key` is in. Nothing if the key exists.
  std::optional<TreeGap> gap() const {
    if (!is_at_leaf()) return TreeGap{};  // the tree is empty
    if (order_ == 0) return std::nullopt;
    return order_ < 0 ? TreeGap{lmdb_layout::key_of(node())} : TreeGap{leaf_high_, page()};
  }
  /// After find(): checks the key's record, or else those on both sides of it. Damage that hides a key makes
  /// one of them fail, or lie outside its page's range. The path is unchanged.
  Reach check_neighbors() const;

 private:
  struct Level {
    const char* page;
    std::uint16_t index;
    std::uint16_t count;
  };

  std::string_view page_at(std::size_t level) const {
    return {levels_[level].page, checker_->tree().page_bytes};
  }
  std::uint32_t number_below() const;
  lmdb_layout::KeyBounds range_below(std::size_t size) const;
  Reach enter(bool is_up);
  Reach check_stop() const;
  bool advance_in_leaf(std::string_view key);
  Reach check_neighbor(bool is_up) const;

  TreeChecker* checker_;
  std::array<Level, lmdb_layout::kMaxDepth> levels_{};
  std::size_t size_ = 0;
  std::optional<std::string_view> leaf_high_;  // the end of the range of the last leaf that was entered
  int order_ = 0;
};

}  // namespace dkv::lmdb
