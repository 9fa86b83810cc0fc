// Where things stand in a page of LMDB's file. The top of lmdb_pages.hpp has the grammar.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace dkv::lmdb_layout {

inline constexpr std::uint16_t kMaxDepth = 32;  // LMDB's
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
inline constexpr std::size_t kPageBytesAt = 40;  // the first word of the tree of free pages
// In a node.
inline constexpr std::size_t kKeySizeAt = 6;
inline constexpr std::size_t kNodeHeaderBytes = 8;
// In the description of a tree.
inline constexpr std::size_t kRootAt = 40;
inline constexpr std::size_t kTreeBytes = 48;

inline std::uint16_t u16(std::string_view bytes, std::size_t at) {
  return static_cast<std::uint16_t>(static_cast<unsigned char>(bytes[at]) |
                                    static_cast<unsigned char>(bytes[at + 1]) << 8);
}

}  // namespace dkv::lmdb_layout
