// The layout of LMDB's pages, and the checks that it applies. The top of lmdb_pages.hpp has the grammar.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "messages/codec/little_endian.hpp"

namespace dkv::lmdb_layout {

inline constexpr std::uint32_t kMagic = 0xBEEFC0DE;
inline constexpr std::uint32_t kDataVersion = 1;

inline constexpr std::uint16_t kMaxDepth = 32;  // LMDB's
inline constexpr std::uint64_t kMinPageBytes = 512;
inline constexpr std::uint64_t kMaxPageBytes = 32768;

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
// In a node.
inline constexpr std::size_t kNodeFlagsAt = 4;
inline constexpr std::uint16_t kOnOverflowPages = 1;  // a flag of a leaf's node
inline constexpr std::size_t kKeySizeAt = 6;
inline constexpr std::size_t kNodeHeaderBytes = 8;
// In the description of a tree.
inline constexpr std::size_t kDepthAt = 6;
inline constexpr std::size_t kRootAt = 40;
inline constexpr std::size_t kTreeBytes = 48;

inline std::uint16_t u16(std::string_view bytes, std::size_t at) {
  return static_cast<std::uint16_t>(static_cast<unsigned char>(bytes[at]) |
                                    static_cast<unsigned char>(bytes[at + 1]) << 8);
}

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
  return at + kNodeHeaderBytes > page.size() ? std::string_view() : page.substr(at);
}

inline std::string_view key_of(std::string_view node) {
  return node.empty() ? node : node.substr(kNodeHeaderBytes, u16(node, kKeySizeAt));
}

/// The page below a branch's node, which must not be empty.
inline std::uint32_t child_of(std::string_view node) {
  return u16(node, 0) | std::uint32_t{u16(node, 2)} << 16;
}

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
  const auto u32 = [&](std::size_t at) { return get_little_endian<std::uint32_t>(head, at); };
  if (head.size() < kFormatBytes || u32(kMagicAt) != kMagic || u32(kVersionAt) != kDataVersion ||
      !is_page_size(u32(kPageBytesAt)))
    return std::nullopt;
  return u32(kPageBytesAt);
}

/// How many bytes at the start of the file cover both meta pages. An unknown format gets room for pages of
/// 64 KiB, the most that LMDB's 16-bit offsets can address.
inline std::uint64_t meta_pages_bytes(std::string_view head) {
  return 2 * known_page_bytes(head).value_or(std::uint64_t{64} << 10);
}

}  // namespace dkv::lmdb_layout
