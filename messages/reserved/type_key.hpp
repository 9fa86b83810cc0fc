// The key of a content type's record, built without an allocation. keys.hpp has its format.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "messages/reserved/keys.hpp"

namespace dkv {

inline constexpr std::size_t kTypeKeyBytes = kReservedPrefix.size() + 2 + 8 + sizeof(KeyHash);

class TypeKey {
 public:
  /// `slot` is that of the user key `key`.
  TypeKey(std::uint16_t slot, std::string_view key) {
    std::memcpy(bytes_.data(), kReservedPrefix.data(), kReservedPrefix.size());
    bytes_[kReservedPrefix.size()] = static_cast<char>(slot >> 8);
    bytes_[kReservedPrefix.size() + 1] = static_cast<char>(slot);
    const KeyHash hash = hash_of_key(key);
    std::memcpy(&bytes_[kTypeKeyBytes - hash.size()], hash.data(), hash.size());
  }

  /// Valid as long as this object.
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  std::array<char, kTypeKeyBytes> bytes_{};
};

}  // namespace dkv
