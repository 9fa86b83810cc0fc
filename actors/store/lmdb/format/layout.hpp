// The layout of LMDB's pages, and the checks that it applies. The top of pages.hpp has the grammar.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

namespace dkv::lmdb_layout {

inline constexpr std::uint32_t kMagic = 0xBEEFC0DE;
inline constexpr std::uint32_t kDataVersion = 1;

inline constexpr std::uint16_t kMaxDepth = 32;  // LMDB's
inline constexpr std::uint64_t kMinPageBytes = 512;
inline constexpr std::uint64_t kMaxPageBytes = 32768;

inline constexpr std::uint64_t kNoPage = UINT64_MAX;  // the root of an empty tree

inline constexpr std::uint16_t kBranchPage = 1;
inline constexpr std::uint16_t kLeafPage = 2;
inline constexpr std::uint16_t kOverflowPage = 4;
inline constexpr std::uint16_t kMetaPage = 8;

// In a page.
inline constexpr std::size_t kFlagsAt = 10;
inline constexpr std::size_t kLowerAt = 12;
inline constexpr std::size_t kUpperAt = 14;
inline constexpr std::size_t kPageHeaderBytes = 16;
// In a meta page.
inline constexpr std::size_t kMagicAt = 16;
inline constexpr std::size_t kVersionAt = 20;
inline constexpr std::size_t kPageBytesAt = 40;  // the first word of the tree of free pages
inline constexpr std::size_t kFormatBytes = 44;  // enough to recognize the format
inline constexpr std::size_t kLastPageAt = 136;
inline constexpr std::size_t kTransactionAt = 144;
inline constexpr std::size_t kMetaBytes = 152;
// In a node.
inline constexpr std::size_t kNodeFlagsAt = 4;
inline constexpr std::uint16_t kOnOverflowPages = 1;  // a flag of a leaf's node
inline constexpr std::uint16_t kValueIsTree = 2;      // another one, only in the list of databases
inline constexpr std::size_t kKeySizeAt = 6;
inline constexpr std::size_t kNodeHeaderBytes = 8;
// In the description of a tree.
inline constexpr std::size_t kTreeBytes = 48;

/// In the machine's byte order, like all of LMDB's numbers.
template <class Number>
Number number_at(std::string_view bytes, std::size_t at) {
  Number number;
  std::memcpy(&number, &bytes[at], sizeof number);
  return number;
}
inline std::uint16_t u16(std::string_view bytes, std::size_t at) {
  return number_at<std::uint16_t>(bytes, at);
}
inline std::uint32_t u32(std::string_view bytes, std::size_t at) {
  return number_at<std::uint32_t>(bytes, at);
}
inline std::uint64_t u64(std::string_view bytes, std::size_t at) {
  return number_at<std::uint64_t>(bytes, at);
}

/// The description of a tree.
struct Tree {
  std::uint64_t described_at = 0;  // in the file
  std::uint16_t flags = 0;
  std::uint16_t depth = 0;
  std::uint64_t branch_pages = 0;
  std::uint64_t leaf_pages = 0;
  std::uint64_t overflow_pages = 0;
  std::uint64_t entries = 0;
  std::uint64_t root = kNoPage;
};
struct Meta {
  Tree free;
  Tree names;
  std::uint64_t last_page = 0;
  std::uint64_t transaction = 0;
};

/// They check nothing, and require kTreeBytes and kMetaBytes. `offset` is that of `bytes` in the file.
Tree decode_tree(std::string_view bytes, std::uint64_t offset = 0);
Meta decode_meta(std::string_view bytes, std::uint64_t offset = 0);

/// Of a branch or a leaf. 0 for any other page.
inline std::size_t node_count(std::string_view page) {
  const std::uint16_t flags = u16(page, kFlagsAt);
  const std::size_t lower = u16(page, kLowerAt);
  if ((flags != kLeafPage && flags != kBranchPage) || lower < kPageHeaderBytes || lower > page.size())
    return 0;
  return (lower - kPageHeaderBytes) / 2;
}

/// The node and the rest of its page; empty if its offset is damaged. Requires index < node_count(page).
inline std::string_view node_at(std::string_view page, std::size_t index) {
  const std::size_t at = u16(page, kPageHeaderBytes + 2 * index);
  return at + kNodeHeaderBytes > page.size() ? std::string_view()
                                             : std::string_view(&page[at], page.size() - at);
}

inline std::string_view key_of(std::string_view node) {
  return node.empty() ? node : node.substr(kNodeHeaderBytes, u16(node, kKeySizeAt));
}

/// The page below a branch's node, which must not be empty.
inline std::uint32_t child_of(std::string_view node) { return u32(node, 0); }

/// The length of a node with its key and what follows that in the page. `node` must not be empty.
inline std::size_t node_bytes(std::string_view node, bool is_leaf) {
  const std::size_t head = kNodeHeaderBytes + u16(node, kKeySizeAt);
  if (!is_leaf) return head;
  const bool is_large = u16(node, kNodeFlagsAt) == kOnOverflowPages;
  return head + (is_large ? sizeof(std::uint64_t) : u32(node, 0));
}

/// What follows the key in a leaf's node: its value, or the number of its first overflow page. Requires
/// node_bytes(node, true) <= node.size().
inline std::string_view payload_of(std::string_view node) {
  return node.substr(0, node_bytes(node, true)).substr(node_bytes(node, false));
}

/// Where a search ends in one page: at the first key that is not less, or behind the last one.
struct Place {
  std::size_t index = 0;
  bool is_exact = false;
};

/// Compares with the same nodes as LMDB does. Nothing if one of their keys lies outside the page.
std::optional<Place> search(std::string_view page, std::string_view key);

/// What is wrong with a page, and at which of its bytes.
struct PageFault {
  std::size_t at = 0;
  const char* what = "";
};

/// The keys that a page may hold, according to the branches above it: from `low` on, and below `high`.
struct KeyBounds {
  std::optional<std::string_view> low;
  std::optional<std::string_view> high;
};

/// Keys are bytes, except in the list of free pages.
enum class KeyOrder : std::uint8_t { bytes, numbers };

/// Checks the header of a branch or a leaf.
std::optional<PageFault> check_header(std::string_view page, std::uint64_t number, bool is_leaf);
/// Checks that its nodes fill its used space, and that their keys are in order. Requires a sound header.
std::optional<PageFault> check_nodes(std::string_view page, KeyOrder order = KeyOrder::bytes);
/// Checks its first and last key. Requires a sound header.
std::optional<PageFault> check_range(std::string_view page, const KeyBounds& range,
                                     KeyOrder order = KeyOrder::bytes);
/// All three checks.
std::optional<PageFault> check_page(std::string_view page, std::uint64_t number, bool is_leaf,
                                    const KeyBounds& range, KeyOrder order);
/// The range of the page below node `index` of a sound branch, whose own range is `range`.
KeyBounds range_of_child(std::string_view page, std::size_t index, const KeyBounds& range);

/// A build of LMDB. Its pages use the machine's word size and byte order.
struct Library {
  int major = 0;
  int minor = 0;
  std::size_t word_bytes = sizeof(std::size_t);
  std::endian byte_order = std::endian::native;
};

/// Whether this header describes the pages of `library`. Check the file too: development builds of 0.9 write
/// other data versions.
constexpr bool is_known(const Library& library) {
  return library.major == 0 && library.minor == 9 && library.word_bytes == 8 &&
         library.byte_order == std::endian::little;
}

constexpr bool is_page_size(std::uint64_t bytes) {
  return std::has_single_bit(bytes) && bytes >= kMinPageBytes && bytes <= kMaxPageBytes;
}

/// The page size of the file that starts with `head`, or nothing unless this header describes the file. With
/// another word size or byte order, the magic number is elsewhere or reversed.
inline std::optional<std::uint64_t> known_page_bytes(std::string_view head) {
  if (head.size() < kFormatBytes || u32(head, kMagicAt) != kMagic || u32(head, kVersionAt) != kDataVersion ||
      !is_page_size(u32(head, kPageBytesAt)))
    return std::nullopt;
  return u32(head, kPageBytesAt);
}

/// How many bytes at the start of the file cover both meta pages. An unknown format gets room for pages of
/// 64 KiB, the most that LMDB's 16-bit offsets can address.
inline std::uint64_t meta_pages_bytes(std::string_view head) {
  return 2 * known_page_bytes(head).value_or(std::uint64_t{64} << 10);
}

}  // namespace dkv::lmdb_layout
