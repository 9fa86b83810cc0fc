// Checks the committed pages of a tree that a write transaction is about to use. LMDB would crash on a
// damaged page, or copy it and so hide the damage. A new key beside a damaged one would hide it too.
//
// The transaction's own pages are out of sight. They hold only what has been checked.
#pragma once

#include <compare>
#include <cstddef>
#include <memory_resource>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "actors/store/lmdb/checks/tree_path.hpp"

namespace dkv::lmdb {

/// For one tree in one transaction. Each function returns false if it finds damage: see error(). `path` is
/// the caller's, from new_path(), so that each of several cursors keeps its place.
class WriteGuard {
 public:
  /// `tree` is as last committed, and must outlive it.
  explicit WriteGuard(const MappedTree& tree);
  WriteGuard(const WriteGuard&) = delete;
  WriteGuard& operator=(const WriteGuard&) = delete;

  TreePath new_path() { return TreePath(checker_); }

  bool before_get(TreePath& path, std::string_view key);
  /// Before a cursor goes to the first key at or after `key`, or on from `key`.
  bool before_step(TreePath& path, std::string_view key);
  bool before_put(TreePath& path, std::string_view key, std::size_t value_bytes);
  bool before_erase(TreePath& path, std::string_view key);
  /// Before mdb_drop(), which reads the leaves only if there are large values.
  bool before_drop(bool has_large_values);

  /// How many committed pages the transaction changes, about.
  std::size_t changed_pages() const { return changes_.size(); }
  const Error& error() const { return checker_.error(); }

 private:
  /// What the transaction has done to a page, at most.
  struct Changes {
    std::size_t added_bytes = 0;
    std::size_t removed_bytes = 0;
    bool is_sibling = false;  // it may have lost nodes to a page beside it
    bool has_checked_siblings = false;
  };

  /// At a node, or in the gap on one side of it.
  using Place = std::pair<const char*, std::strong_ordering>;

  Changes& changes_of(const TreePath& path);
  std::size_t bytes_left(const TreePath& leaf);
  std::size_t least_bytes() const;
  bool check_siblings(const TreePath& path);
  bool check_side(TreePath path, bool is_up);
  bool check_above_and_below(const TreePath& path);

  CheckMemo memo_;
  TreeChecker checker_;
  std::pmr::monotonic_buffer_resource arena_;  // random writes add an entry each
  std::pmr::unordered_map<const char*, Changes> changes_{&arena_};
  const char* changed_page_ = nullptr;  // the last one looked up
  Changes* page_changes_ = nullptr;
  std::optional<Place> checked_place_;  // the last one whose neighbors were checked
};

}  // namespace dkv::lmdb
