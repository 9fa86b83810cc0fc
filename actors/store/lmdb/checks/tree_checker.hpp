// Checks the pages and records of a tree in LMDB's map, before LMDB uses them. LMDB trusts its pages: on a
// damaged one it crashes, misses a key, or returns an old record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/loading/page_cache.hpp"
#include "actors/store/lmdb/loading/prefetch.hpp"
#include "actors/store/store.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

/// Remembers the slow checks that have passed, by a hash of what a quick look sees. A page that LMDB rewrites
/// gets another hash, so nothing needs to be invalidated. Each thread needs its own.
class CheckMemo {
 public:
  /// Four bytes for each page, for up to `most_pages`, a power of two. Beyond that, pages share entries.
  explicit CheckMemo(std::size_t most_pages) : most_pages_(most_pages) {}

  bool has(std::uint64_t page, std::uint64_t hash) const { return entries_[place_of(page)] == mark_of(hash); }
  void add(std::uint64_t page, std::uint64_t hash);
  void prefetch(std::uint64_t page) const { __builtin_prefetch(&entries_[place_of(page)]); }

  /// See Store::checked_bytes().
  std::uint64_t checked_bytes() const { return checked_bytes_; }
  void count_checked(std::size_t bytes) { checked_bytes_ += bytes; }

 private:
  static std::uint32_t mark_of(std::uint64_t hash) { return static_cast<std::uint32_t>(hash) | 1; }
  std::size_t place_of(std::uint64_t page) const { return page & (entries_.size() - 1); }

  std::size_t most_pages_;
  std::uint64_t checked_bytes_ = 0;
  std::vector<std::uint32_t> entries_ = std::vector<std::uint32_t>(1);
};

/// The outcome of a check, or of a move through a tree.
enum class Reach : std::uint8_t {
  found,
  end,       ///< of the tree
  uncached,  ///< see TreeChecker::missing()
  damaged,   ///< see TreeChecker::error()
};

class TreeChecker {
 public:
  /// All must outlive it. With `cache`, it stops before a page that is not in the page cache.
  TreeChecker(const MappedTree& tree, CheckMemo& memo, PageCache* cache = nullptr)
      : tree_(tree), memo_(memo), cache_(cache) {}

  /// That the tree may use this page, and that its header and layout are sound. On success it sets `page`.
  Reach check_page(std::uint32_t number, bool is_leaf, const lmdb_layout::KeyBounds& range,
                   std::string_view& page);
  /// The first half of that, for a page that has been read already. It suffices for a key that is found.
  Reach check_header(std::string_view page, bool is_leaf);
  /// The second half.
  Reach check_layout(std::string_view page);
  /// That LMDB can read this node of a leaf with a sound header.
  Reach check_node(std::string_view leaf, std::size_t index);
  /// That a checked node's value can be read. It reads only the first page of a large one.
  Reach check_value(std::string_view node, std::string_view& value);
  /// That a checked node's key and record header are intact.
  Reach check_head(std::string_view node, Store::Check check = Store::Check::header);
  /// The same for a value that has passed check_value().
  Reach check_head(std::string_view key, std::string_view stored, Store::Check check);

  /// Notes the damage at the start of `place`, which lies in the map.
  Reach fail(std::string_view place, const char* what);

  const MappedTree& tree() const { return tree_; }
  /// After Reach::uncached.
  ByteRange missing() const { return missing_; }
  /// After Reach::damaged. Its code is corrupt.
  const Error& error() const { return error_; }

 private:
  std::uint64_t offset_of(std::string_view bytes) const {
    return static_cast<std::uint64_t>(bytes.data() - tree_.file.data());
  }
  Reach require(const ByteRange& range);
  Reach fail(std::uint64_t offset, const std::string& what);
  Reach fail_if(std::string_view page, const std::optional<lmdb_layout::PageFault>& fault);

  const MappedTree& tree_;
  CheckMemo& memo_;
  PageCache* cache_;
  const char* intact_node_ = nullptr;  // the last one, which is often the next key's lower neighbor
  ByteRange missing_;
  Error error_;
};

}  // namespace dkv::lmdb
