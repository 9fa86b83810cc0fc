// The keys of a page with Scan::packs_keys, as the value of its only item. That item's key is empty. A count
// needs the keys only to see where the shards' pages overlap, and an item for each costs several times as
// much.
//
//   keys = (length:2 key)*        little-endian, in the order of the scan
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/codec/little_endian.hpp"

namespace dkv {

/// Requires at most kMaxKeyBytes.
inline void append_packed_key(std::string& packed, std::string_view key) {
  append_little_endian(packed, static_cast<std::uint16_t>(key.size()));
  packed += key;
}

/// Calls `visit` with each key. Returns false if the bytes are malformed.
template <class Visit>
[[nodiscard]] bool for_each_packed_key(std::string_view packed, const Visit& visit) {
  while (packed.size() >= sizeof(std::uint16_t)) {
    const auto length = get_little_endian<std::uint16_t>(packed);
    packed.remove_prefix(sizeof length);
    if (length > packed.size()) return false;
    visit(packed.substr(0, length));
    packed.remove_prefix(length);
  }
  return packed.empty();
}

}  // namespace dkv
