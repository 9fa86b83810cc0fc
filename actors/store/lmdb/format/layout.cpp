#include "actors/store/lmdb/format/layout.hpp"

namespace dkv::lmdb_layout {

namespace {

// In a meta page.
constexpr std::size_t kFreeTreeAt = 40;
constexpr std::size_t kNamesTreeAt = 88;

constexpr const char* kOutOfOrder = "a key is out of order";

bool is_before(std::string_view a, std::string_view b, KeyOrder order) {
  constexpr std::size_t kNumberBytes = sizeof(std::uint64_t);
  if (order == KeyOrder::bytes || a.size() != kNumberBytes || b.size() != kNumberBytes) return a < b;
  return u64(a, 0) < u64(b, 0);
}

/// The first key of a branch stands for all that are lower, whatever it is.
std::size_t first_with_key(std::string_view page) { return u16(page, kFlagsAt) == kLeafPage ? 0 : 1; }

std::size_t offset_of_node(std::string_view page, std::size_t index) {
  return u16(page, kPageHeaderBytes + 2 * index);
}

}  // namespace

Tree decode_tree(std::string_view bytes, std::uint64_t offset) {
  return {.described_at = offset,
          .flags = u16(bytes, 4),
          .depth = u16(bytes, 6),
          .branch_pages = u64(bytes, 8),
          .leaf_pages = u64(bytes, 16),
          .overflow_pages = u64(bytes, 24),
          .entries = u64(bytes, 32),
          .root = u64(bytes, 40)};
}

Meta decode_meta(std::string_view bytes, std::uint64_t offset) {
  const auto tree_at = [&](std::size_t at) { return decode_tree(bytes.substr(at), offset + at); };
  return {tree_at(kFreeTreeAt), tree_at(kNamesTreeAt), u64(bytes, kLastPageAt), u64(bytes, kTransactionAt)};
}

std::optional<Place> search(std::string_view page, std::string_view key) {
  std::size_t low = first_with_key(page);
  for (std::size_t end = node_count(page); low < end;) {
    const std::size_t middle = (low + end - 1) / 2;
    const std::string_view node = node_at(page, middle);
    if (node.empty() || node_bytes(node, false) > node.size()) return std::nullopt;
    const int order = key.compare(key_of(node));
    if (order == 0) return Place{middle, true};
    if (order > 0) {
      low = middle + 1;
    } else {
      end = middle;
    }
  }
  return Place{low, false};
}

std::optional<PageFault> check_header(std::string_view page, std::uint64_t number, bool is_leaf) {
  if (u64(page, 0) != number) {
    const bool is_blank = page.find_first_not_of('\0') == std::string_view::npos;
    return PageFault{0, is_blank ? "it is all zeros" : "its header identifies it as another page"};
  }
  if (u16(page, kFlagsAt) != (is_leaf ? kLeafPage : kBranchPage)) return PageFault{0, "wrong page type"};
  const std::size_t lower = u16(page, kLowerAt);
  const std::size_t upper = u16(page, kUpperAt);
  const std::size_t least = kPageHeaderBytes + (is_leaf ? 2 : 4);
  if (lower < least || lower % 2 != 0 || upper < lower || upper > page.size())
    return PageFault{0, "invalid bounds"};
  return std::nullopt;
}

std::optional<PageFault> check_nodes(std::string_view page, KeyOrder order) {
  const std::size_t first = first_with_key(page);
  const bool is_leaf = first == 0;
  const std::size_t upper = u16(page, kUpperAt);
  const std::size_t count = node_count(page);
  std::size_t used = 0;
  std::string_view previous;
  for (std::size_t index = 0; index < count; ++index) {
    const std::size_t at = offset_of_node(page, index);
    const std::string_view node = node_at(page, index);
    // In a branch, the flags are the highest bits of a page number.
    if (node.empty() || at < upper || at % 2 != 0 || u16(node, kNodeFlagsAt) > (is_leaf ? kValueIsTree : 0) ||
        node_bytes(node, is_leaf) > node.size())
      return PageFault{kPageHeaderBytes + 2 * index, "an entry is unreadable"};
    used += (node_bytes(node, is_leaf) + 1) & ~std::size_t{1};
    const std::string_view key(node.data() + kNodeHeaderBytes, u16(node, kKeySizeAt));
    if (index > first && !is_before(previous, key, order)) return PageFault{at, kOutOfOrder};
    previous = key;
  }
  if (used != page.size() - upper) return PageFault{kUpperAt, "the entry sizes do not match the used space"};
  return std::nullopt;
}

std::optional<PageFault> check_range(std::string_view page, const KeyBounds& range, KeyOrder order) {
  const std::size_t first = first_with_key(page);
  const std::size_t last = node_count(page) - 1;
  if (range.low && is_before(key_of(node_at(page, first)), *range.low, order))
    return PageFault{offset_of_node(page, first), kOutOfOrder};
  if (range.high && !is_before(key_of(node_at(page, last)), *range.high, order))
    return PageFault{offset_of_node(page, last), kOutOfOrder};
  return std::nullopt;
}

std::optional<PageFault> check_page(std::string_view page, std::uint64_t number, bool is_leaf,
                                    const KeyBounds& range, KeyOrder order) {
  auto fault = check_header(page, number, is_leaf);
  if (!fault) fault = check_nodes(page, order);
  return fault ? fault : check_range(page, range, order);
}

KeyBounds range_of_child(std::string_view page, std::size_t index, const KeyBounds& range) {
  return {index == 0 ? range.low : key_of(node_at(page, index)),
          index + 1 < node_count(page) ? key_of(node_at(page, index + 1)) : range.high};
}

}  // namespace dkv::lmdb_layout
