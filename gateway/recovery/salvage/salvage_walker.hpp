// Walks one committed state of a damaged LMDB file, as one of its two meta pages describes it. LmdbPages
// stops at what is wrong; this class reads around it. The top of actors/store/lmdb/format/pages.hpp has the
// format.
//
// Free pages hold old records with valid checksums, so nothing is taken from them. A page that an intact free
// list lacks is in use, even if no readable branch leads to it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/disk.hpp"
#include "actors/store/lmdb/format/layout.hpp"

namespace dkv {

class SalvageWalker {
 public:
  using Tree = lmdb_layout::Tree;
  struct Visitor {
    /// Returns whether the entry is intact.
    std::function<bool(std::string_view key, std::string_view value)> accepts;
    /// Gets each intact entry once. `is_placed`: in key order, and no entry is missing since the last call,
    /// unless `gap` was called.
    std::function<void(std::string_view key, std::string_view value, bool is_placed)> take;
    std::function<void()> gap;
  };

  /// Nothing if meta page `number` is unreadable. `file` must outlive the result.
  static std::optional<SalvageWalker> open(const File& file, std::uint64_t number);

  std::uint64_t transaction() const { return meta_.transaction; }
  /// Nothing if the list of databases is damaged.
  std::optional<Tree> find_tree(std::string_view name);
  void walk(const Tree& tree, const Visitor& visitor);
  /// Whether walk_unvisited() can tell the pages in use from the free ones.
  bool knows_free_pages() const { return knows_free_pages_; }
  /// Visits the leaves of all trees that are in use, and that walk() has not visited.
  void walk_unvisited(const Visitor& visitor);

 private:
  struct Slot {
    bool is_leaf = false;
    lmdb_layout::KeyBounds range;
    lmdb_layout::KeyOrder order = lmdb_layout::KeyOrder::bytes;
  };

  SalvageWalker(const File& file, std::uint64_t page_bytes);
  void read_free_pages(const Tree& tree);
  std::string read_at(std::uint64_t number) const;
  std::string read_page(std::uint64_t number) const;
  std::string read_large_value(std::uint64_t first_page, std::uint64_t bytes) const;
  static bool fits(const std::string& page, std::uint64_t number, const Slot& slot);
  bool is_free(std::uint64_t number) const { return number < free_.size() && free_[number]; }
  bool is_in_use_after_all(const std::string& page, std::uint64_t number, const Slot& slot);
  void walk_page(std::uint64_t number, std::uint16_t levels, const Slot& slot, const Visitor& visitor);
  void walk_leaf(const std::string& page, bool is_sound, const Slot& slot, const Visitor& visitor);
  std::optional<std::string> intact_value(const std::string& page, std::size_t index, const Visitor& visitor);

  const File* file_;
  std::uint64_t page_bytes_;
  std::uint64_t pages_;  // that the file has
  lmdb_layout::Meta meta_;
  std::vector<bool> free_;
  std::vector<bool> visited_;  // of leaves
  bool knows_free_pages_ = false;
};

}  // namespace dkv
