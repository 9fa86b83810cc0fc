// Reads LMDB's file page by page and checks everything in it that LMDB takes on trust.
//
// LMDB has no checksums and believes what its pages say: on a damaged one it crashes, or reads and writes
// wherever that points. So a check does not use LMDB: this reads the format of LMDB 0.9 (data version 1,
// 64-bit little-endian machines), follows no number that it has not checked, and finds a disk that does not
// read back as an error, not as a signal. Nobody may write the file during its lifetime.
//
//   page     := number u64, pad u16, flags u16, lower u16, upper u16, the rest
//   meta     := page 0 and page 1: magic u32, version u32, address u64, map size u64, free pages: tree,
//               named trees: tree, last page u64, transaction u64. Transaction n writes page n mod 2.
//   tree     := pad u32, flags u16, depth u16, branch, leaf and overflow pages u64, entries u64, root u64
//   branch   := a page: offsets of nodes u16*, ending at lower; free space; nodes, from upper to the end
//   leaf     := likewise
//   node     := low u16, middle u16, high u16, key size u16, key, value; of an even length.
//               Branch: no value; low, middle and high are the number of the page below.
//               Leaf: low and middle are the value's size, high are flags; of a large one the value is the
//               number u64 of its overflow pages
//   overflow := as many pages as lower and upper together say; the value follows the first one's header
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/disk.hpp"
#include "actors/runtime/survey.hpp"
#include "actors/store/lmdb/format/layout.hpp"

namespace dkv {

class LmdbPages {
 public:
  using Tree = lmdb_layout::Tree;
  struct Value {
    std::string_view bytes;
    std::uint64_t offset = 0;  // in the file
    bool is_tree = false;
  };
  using Visit = std::function<void(std::string_view key, const Value& value)>;

  /// Adds what it finds to `problems`, under the name `name`. All must outlive this.
  LmdbPages(const File& file, std::string name, Problems& problems, const CheckProgress& progress);

  /// Reads the meta pages and the list of free pages. No walk enters a free page, which may hold old records.
  /// False: the rest cannot be found.
  bool open();
  /// The number of the last commit.
  std::uint64_t transaction() const { return meta_.transaction; }
  std::uint64_t page_bytes() const { return page_bytes_; }
  /// The file may end before it, if the rest is free.
  std::uint64_t last_page() const { return meta_.last_page; }
  std::uint64_t bytes_read() const { return bytes_read_; }
  /// For each page of the file: whether it is free, or a walk has come to it.
  const std::vector<bool>& claimed() const { return claimed_; }
  /// A hash of the list of free pages.
  std::uint64_t free_digest() const { return free_digest_; }
  /// A walk has come to a page that is free, or in use elsewhere.
  bool has_shared_page() const { return has_shared_page_; }
  /// From now on, walks read only what they need to claim all pages, and skip large values.
  void claim_only() { claims_only_ = true; }
  /// Calls `visit` with each entry of the tree of named trees, as far as that can be read.
  void walk_names(const Visit& visit) { walk(meta_.names, "the list of databases", visit); }
  /// Calls `visit` with each entry of `tree`, which problems call `what`, as far as that can be read. Each
  /// tree once.
  void walk(const Tree& tree, const std::string& what, const Visit& visit);
  /// What a value that is_tree says; also adds what is wrong with it, and then says nothing.
  std::optional<Tree> tree_in(const Value& value);

  /// How far a walk in steps has come.
  struct Walked {
    std::string next_key{};
    Tree found{};              // counted on the way
    bool is_countable = true;  // the tree has not changed since the first step
  };
  /// Continues a walk for about `bytes`. True when it has reached the end. Each step needs a new LmdbPages.
  bool walk_some(const Tree& tree, const std::string& what, Walked& walked, std::uint64_t bytes,
                 const Visit& visit);
  /// Whether `tree` has the key. False also after a problem. It claims no pages.
  bool contains(const Tree& tree, const std::string& what, std::string_view key);

 private:
  using Meta = lmdb_layout::Meta;
  struct Page {
    std::uint64_t number = 0;
    std::string bytes;
  };
  using Range = lmdb_layout::KeyBounds;
  struct Walk;

  std::optional<Meta> read_meta(std::uint64_t page, std::uint64_t page_bytes);
  bool claim(std::uint64_t first, std::uint64_t count, std::uint64_t named_at);
  std::optional<std::string> read(std::uint64_t offset, std::uint64_t bytes);
  void walk_page(Walk& walk, std::uint64_t number, std::uint64_t named_at, std::uint16_t depth,
                 const Range& range);
  std::optional<Page> read_page(const Tree& tree, const std::string& what, std::uint64_t number,
                                std::uint16_t depth, const Range& range);
  void walk_branch(Walk& walk, const Page& page, std::uint16_t depth, const Range& range);
  void walk_leaf(Walk& walk, const Page& page);
  void visit_value(Walk& walk, const Page& page, std::string_view node);
  void check_counts(const Walk& walk);
  void walk_free();
  void take_free(std::string_view key, const Value& value);
  void add(std::uint64_t offset, const std::string& what);

  const File& file_;
  std::string name_;
  Problems& problems_;
  const CheckProgress& progress_;
  std::uint64_t page_bytes_ = 0;
  std::uint64_t bytes_read_ = 0;
  Meta meta_;                               // of the last commit
  std::vector<bool> claimed_;               // of the pages in the file: what each is used for is known
  std::uint64_t free_beyond_end_ = 0;       // free pages that have never been written
  std::map<std::uint64_t, Page> searched_;  // by contains()
  std::uint64_t free_digest_ = 0;
  bool has_shared_page_ = false;
  bool claims_only_ = false;
};

}  // namespace dkv
