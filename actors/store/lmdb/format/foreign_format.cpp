#include "actors/store/lmdb/format/foreign_format.hpp"

#include <bit>
#include <optional>
#include <string>

#include "actors/store/lmdb/format/layout.hpp"

namespace dkv {

namespace {

// The magic number and the data version follow the page header, whose size depends on the format.
constexpr std::size_t kSignatureBytes = 8;
constexpr std::size_t kMaxSignatureEnd = 64;
constexpr std::uint64_t kMaxForeignPageBytes = std::uint64_t{64} << 10;

std::optional<std::size_t> find_lmdb_signature(std::string_view head) {
  for (std::size_t at = 0; at + kSignatureBytes <= head.size(); at += sizeof(std::uint32_t)) {
    const std::uint32_t magic = lmdb_layout::u32(head, at);
    if (magic == lmdb_layout::kMagic || std::byteswap(magic) == lmdb_layout::kMagic) return at;
  }
  return std::nullopt;
}

}  // namespace

Result<void> refuse_foreign_format(const File& data_file) {
  const auto head = data_file.read(0, kMaxSignatureEnd);
  const auto at = head ? find_lmdb_signature(*head) : std::nullopt;
  if (!at) return {};
  if (*at == lmdb_layout::kMagicAt && lmdb_layout::u32(*head, *at) == lmdb_layout::kMagic &&
      lmdb_layout::u32(*head, lmdb_layout::kVersionAt) == lmdb_layout::kDataVersion)
    return {};
  for (std::uint64_t page = lmdb_layout::kMinPageBytes; page <= kMaxForeignPageBytes; page *= 2) {
    const auto second = data_file.read(page + *at, kSignatureBytes);
    if (!second || *second != head->substr(*at, kSignatureBytes)) continue;
    return Error{Errc::wrong_version,
                 "store: data.mdb has an unknown format: this program knows that of LMDB 0.9 on 64-bit "
                 "little-endian machines. This is not damage. To move the data, make a backup with the "
                 "program that wrote it"};
  }
  return {};
}

}  // namespace dkv
