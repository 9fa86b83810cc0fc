#include "actors/store/lmdb/format/pages.hpp"

#include <algorithm>
#include <utility>
#include <xxhash.h>

#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {

using namespace lmdb_layout;

constexpr std::uint16_t kKeysAreNumbers = 8;

std::string page_text(std::uint64_t number) { return "page " + std::to_string(number); }

}  // namespace

struct LmdbPages::Walk {
  const Tree& tree;
  const std::string& what;
  const Visit& visit;
  Walked& walked;
  const std::string from = walked.next_key;
  std::uint64_t ends_at = 0;       // of bytes_read_
  std::uint64_t new_branches = 0;  // entered at their start, with no entry visited since
  bool has_visited = false;
  bool is_paused = false;
};

LmdbPages::LmdbPages(const File& file, std::string name, Problems& problems, const CheckProgress& progress)
    : file_(file), name_(std::move(name)), problems_(problems), progress_(progress) {}

void LmdbPages::add(std::uint64_t offset, const std::string& what) { problems_.add({name_, offset, what}); }

std::optional<std::string> LmdbPages::read(std::uint64_t offset, std::uint64_t bytes) {
  auto read = file_.read(offset, static_cast<std::size_t>(bytes));
  if (!read) {
    add(offset, read.error().message);
    return std::nullopt;
  }
  if (read->size() < bytes) {
    add(offset, "the file is truncated at " + std::to_string(offset + read->size()) + " bytes");
    return std::nullopt;
  }
  progress_(bytes);
  bytes_read_ += bytes;
  return std::move(*read);
}

std::optional<LmdbPages::Meta> LmdbPages::read_meta(std::uint64_t page, std::uint64_t page_bytes) {
  const std::uint64_t at = page * page_bytes;
  const auto bytes = read(at, kMetaBytes);
  if (!bytes) return std::nullopt;
  const auto refuse = [&](const std::string& what) {
    add(at, "the meta page is damaged: " + what);
    return std::nullopt;
  };
  const auto unknown = [&](const std::string& why) {
    add(at, "the meta page is damaged, or its format is unsupported: " + why);
    return std::nullopt;
  };
  if (get_little_endian<std::uint32_t>(*bytes, kMagicAt) != kMagic)
    return unknown("not a 64-bit little-endian LMDB file");
  if (const auto version = get_little_endian<std::uint32_t>(*bytes, kVersionAt); version != kDataVersion)
    return unknown("LMDB data version " + std::to_string(version) + ", expected 1");
  if (u64(*bytes, 0) != page || u16(*bytes, kFlagsAt) != kMetaPage) return refuse("invalid header");
  const std::uint64_t size = get_little_endian<std::uint32_t>(*bytes, kPageBytesAt);
  if (!is_page_size(size) || (page_bytes != 0 && size != page_bytes)) {
    return refuse("invalid page size " + std::to_string(size));
  }
  page_bytes_ = size;
  const Meta meta = decode_meta(*bytes, at);
  if (meta.free.flags != kKeysAreNumbers || meta.names.flags != 0) return refuse("invalid flags");
  return meta;
}

bool LmdbPages::open() {
  const auto first = read_meta(0, 0);
  if (!first) return false;
  const auto second = read_meta(1, page_bytes_);
  if (!second) return false;
  // The first transaction writes page 1; until then both are of none.
  const auto [older, newer] = std::minmax(first->transaction, second->transaction);
  const bool follow = newer - older == 1 && first->transaction % 2 == 0;
  if (!follow && newer != 0) {
    add(kTransactionAt, "the meta pages are damaged: transactions " + std::to_string(first->transaction) +
                            " and " + std::to_string(second->transaction) + " cannot be the two most recent");
    return false;
  }
  meta_ = first->transaction < second->transaction ? *second : *first;
  // So that no sum of page numbers overflows.
  if (meta_.last_page > UINT64_MAX / page_bytes_ / 2) {
    add(kLastPageAt, "the meta page is damaged: invalid page count " + std::to_string(meta_.last_page));
    return false;
  }
  claimed_.assign(file_.size() / page_bytes_, false);
  if (claimed_.size() < 2) {
    add(file_.size(), "the file is truncated within its second page");
    return false;
  }
  claimed_[0] = claimed_[1] = true;
  walk_free();
  return true;
}

/// Whether the pages may be read: each belongs to one place only. `named_at`: who says that they are here.
bool LmdbPages::claim(std::uint64_t first, std::uint64_t count, std::uint64_t named_at) {
  if (first > meta_.last_page || count > meta_.last_page - first + 1) {
    add(named_at,
        "invalid reference to " + page_text(first) + ": the last page is " + std::to_string(meta_.last_page));
    return false;
  }
  if (first + count > claimed_.size()) {
    add(first * page_bytes_, page_text(first) + " is missing: the file is truncated at " +
                                 std::to_string(file_.size()) + " bytes");
    return false;
  }
  const auto begin = claimed_.begin() + static_cast<std::ptrdiff_t>(first);
  const auto end = begin + static_cast<std::ptrdiff_t>(count);
  if (std::find(begin, end, true) != end) {
    has_shared_page_ = true;
    add(named_at, "invalid reference to " + page_text(first) + ", which is free or in use elsewhere");
    return false;
  }
  std::fill(begin, end, true);
  return true;
}

void LmdbPages::walk(const Tree& tree, const std::string& what, const Visit& visit) {
  Walked walked;
  walk_some(tree, what, walked, UINT64_MAX - bytes_read_, visit);
}

bool LmdbPages::walk_some(const Tree& tree, const std::string& what, Walked& walked, std::uint64_t bytes,
                          const Visit& visit) {
  const std::uint64_t problems_before = problems_.count;
  Walk walk{.tree = tree, .what = what, .visit = visit, .walked = walked, .ends_at = bytes_read_ + bytes};
  if (tree.root != kNoPage && (tree.depth == 0 || tree.depth > kMaxDepth)) {
    add(tree.described_at,
        "the root of " + what + " is damaged: invalid depth " + std::to_string(tree.depth));
  } else if (tree.root != kNoPage) {
    walk_page(walk, tree.root, tree.described_at, 1, {});
  }
  if (!walk.is_paused && walked.is_countable && !claims_only_ && problems_.count == problems_before)
    check_counts(walk);
  return !walk.is_paused;
}

void LmdbPages::check_counts(const Walk& walk) {
  const Tree& tree = walk.tree;
  const Tree& found = walk.walked.found;
  if (tree.entries == found.entries && tree.branch_pages == found.branch_pages &&
      tree.leaf_pages == found.leaf_pages && tree.overflow_pages == found.overflow_pages &&
      (tree.root != kNoPage || tree.depth == 0)) {
    return;
  }
  const auto text = [](const Tree& of) {
    return std::to_string(of.entries) + " entries in " + std::to_string(of.branch_pages) + " branch, " +
           std::to_string(of.leaf_pages) + " leaf and " + std::to_string(of.overflow_pages) +
           " overflow pages";
  };
  add(tree.described_at, "the root of " + walk.what + " has wrong counts: it records " + text(tree) +
                             ", but there are " + text(found));
}

std::optional<LmdbPages::Page> LmdbPages::read_page(const Tree& tree, const std::string& what,
                                                    std::uint64_t number, std::uint16_t depth,
                                                    const Range& range) {
  auto bytes = read(number * page_bytes_, page_bytes_);
  if (!bytes) return std::nullopt;
  const KeyOrder order = tree.flags == kKeysAreNumbers ? KeyOrder::numbers : KeyOrder::bytes;
  const auto fault = check_page(*bytes, number, depth == tree.depth, range, order);
  if (!fault) return Page{number, std::move(*bytes)};
  add(number * page_bytes_ + fault->at, page_text(number) + " of " + what + " is damaged: " + fault->what);
  return std::nullopt;
}

void LmdbPages::walk_page(Walk& walk, std::uint64_t number, std::uint64_t named_at, std::uint16_t depth,
                          const Range& range) {
  if (!claim(number, 1, named_at)) return;
  if (claims_only_ && depth == walk.tree.depth && walk.tree.overflow_pages == 0) {
    walk.has_visited = true;
    return;
  }
  const auto page = read_page(walk.tree, walk.what, number, depth, range);
  if (!page) return;
  depth == walk.tree.depth ? walk_leaf(walk, *page) : walk_branch(walk, *page, depth, range);
}

/// A page counts in the step that visits its first entry.
void LmdbPages::walk_branch(Walk& walk, const Page& page, std::uint16_t depth, const Range& range) {
  const std::size_t count = node_count(page.bytes);
  ++walk.new_branches;
  for (std::size_t i = 0; i < count && !walk.is_paused; ++i) {
    const std::string_view node = node_at(page.bytes, i);
    const Range below = range_of_child(page.bytes, i, range);
    if (!walk.from.empty() && i + 1 < count && *below.high <= walk.from) {
      walk.new_branches = 0;
      continue;
    }
    if (claims_only_ && i > 0 && walk.has_visited && bytes_read_ >= walk.ends_at) {
      walk.walked.next_key = key_of(node);
      walk.is_paused = true;
      return;
    }
    walk_page(walk, child_of(node), page.number * page_bytes_, static_cast<std::uint16_t>(depth + 1), below);
  }
}

void LmdbPages::walk_leaf(Walk& walk, const Page& page) {
  const std::size_t count = node_count(page.bytes);
  for (std::size_t i = 0; i < count; ++i) {
    const std::string_view node = node_at(page.bytes, i);
    const std::uint64_t new_branches = std::exchange(walk.new_branches, 0);
    if (key_of(node) < walk.from) continue;
    if (walk.has_visited && bytes_read_ >= walk.ends_at) {
      walk.walked.next_key = key_of(node);
      walk.is_paused = true;
      return;
    }
    walk.has_visited = true;
    walk.walked.found.branch_pages += new_branches;
    walk.walked.found.leaf_pages += i == 0 ? 1 : 0;
    visit_value(walk, page, node);
  }
}

bool LmdbPages::contains(const Tree& tree, const std::string& what, std::string_view key) {
  std::uint64_t number = tree.root;
  for (std::uint16_t depth = 1; depth <= std::min(tree.depth, kMaxDepth) && number <= meta_.last_page;
       ++depth) {
    auto known = searched_.find(number);
    if (known == searched_.end()) {
      auto page = read_page(tree, what, number, depth, {});
      if (!page) return false;
      known = searched_.emplace(number, std::move(*page)).first;
    }
    const std::string_view page = known->second.bytes;
    const auto found = search(page, key);
    if (!found || u16(page, kFlagsAt) == kLeafPage) return found && found->is_exact;
    number = child_of(node_at(page, found->index - (found->is_exact ? 0 : 1)));
  }
  return false;
}

void LmdbPages::visit_value(Walk& walk, const Page& page, std::string_view node) {
  const std::string_view key = key_of(node);
  const std::uint16_t flags = u16(node, kNodeFlagsAt);
  const std::uint64_t size = get_little_endian<std::uint32_t>(node);
  const std::string_view inlined = payload_of(node);
  const auto in_page = static_cast<std::uint64_t>(inlined.data() - page.bytes.data());
  Value value{inlined, page.number * page_bytes_ + in_page, flags == kValueIsTree};
  ++walk.walked.found.entries;
  if (value.is_tree && &walk.tree != &meta_.names) {
    return add(value.offset,
               page_text(page.number) + " of " + walk.what + " is damaged: an entry has the wrong type");
  }
  if (flags != kOnOverflowPages) return walk.visit(key, value);

  const std::uint64_t first = u64(inlined, 0);
  const std::uint64_t count = (kPageHeaderBytes + size + page_bytes_ - 1) / page_bytes_;
  if (!claim(first, count, value.offset) || claims_only_) return;
  const auto bytes = read(first * page_bytes_, kPageHeaderBytes + size);
  if (!bytes) return;
  const std::uint64_t reserved = get_little_endian<std::uint32_t>(*bytes, kLowerAt);
  if (u64(*bytes, 0) != first || u16(*bytes, kFlagsAt) != kOverflowPage || reserved < count) {
    return add(first * page_bytes_, page_text(first) + " of " + walk.what +
                                        " is damaged: it is not the first page of a large value");
  }
  // A value that was written over a larger one may have pages to spare.
  if (reserved > count && !claim(first + count, reserved - count, first * page_bytes_ + kLowerAt)) return;
  walk.walked.found.overflow_pages += reserved;
  value.bytes = std::string_view(*bytes).substr(kPageHeaderBytes);
  value.offset = first * page_bytes_ + kPageHeaderBytes;
  walk.visit(key, value);
}

std::optional<LmdbPages::Tree> LmdbPages::tree_in(const Value& value) {
  if (value.is_tree && value.bytes.size() == kTreeBytes) {
    const Tree tree = decode_tree(value.bytes, value.offset);
    if (tree.flags == 0) return tree;
  }
  add(value.offset, "an entry of the list of databases is damaged");
  return std::nullopt;
}

void LmdbPages::walk_free() {
  const std::uint64_t problems_before = problems_.count;
  walk(meta_.free, "the list of free pages",
       [this](std::string_view key, const Value& value) { take_free(key, value); });
  if (problems_.count != problems_before || meta_.last_page < claimed_.size()) return;
  // LMDB makes its file longer only by what it writes there.
  if (free_beyond_end_ < meta_.last_page + 1 - claimed_.size()) {
    add(kLastPageAt, "pages up to number " + std::to_string(meta_.last_page) +
                         " are expected, but the file ends at " + std::to_string(file_.size()) +
                         " bytes: it is truncated, or the page count is damaged");
  }
}

/// Pages that a transaction freed: their count and numbers, falling.
void LmdbPages::take_free(std::string_view key, const Value& value) {
  const std::uint64_t room = value.bytes.size() / sizeof(std::uint64_t);
  const std::uint64_t count = room == 0 ? UINT64_MAX : u64(value.bytes, 0);
  if (key.size() != sizeof(std::uint64_t) || u64(key, 0) == 0 || u64(key, 0) > meta_.transaction ||
      count >= room) {
    return add(value.offset, "an entry of the list of free pages is damaged");
  }
  free_digest_ += XXH3_64bits_withSeed(value.bytes.data(), (count + 1) * sizeof count, u64(key, 0));
  std::uint64_t last = UINT64_MAX;
  for (std::uint64_t i = 1; i <= count; ++i) {
    const std::uint64_t at = i * sizeof(std::uint64_t);
    const std::uint64_t page = u64(value.bytes, at);
    if (page >= std::exchange(last, page) || page > meta_.last_page) {
      return add(value.offset + at, "the list of free pages is damaged: " + page_text(page) +
                                        " is out of order or out of range");
    }
    if (page >= claimed_.size()) {
      ++free_beyond_end_;
    } else if (claimed_[page]) {
      return add(value.offset + at, "the list of free pages holds " + page_text(page) + ", which is in use");
    } else {
      claimed_[page] = true;
    }
  }
}

}  // namespace dkv
