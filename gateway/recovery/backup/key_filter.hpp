// A set of keys in 1 MiB, which may also report keys that were never added: a Bloom filter with one hash.
// Each million keys in it let through about an eighth of the others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "messages/codec/little_endian.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv::backup {

class KeyFilter {
 public:
  void add(const KeyHash& key) {
    if (bits_.empty()) bits_.resize(kBits);
    bits_[bit_of(key)] = true;
  }
  bool may_contain(const KeyHash& key) const { return !bits_.empty() && bits_[bit_of(key)]; }

 private:
  static constexpr std::size_t kBits = std::size_t{8} << 20;

  static std::size_t bit_of(const KeyHash& key) {
    return get_little_endian<std::uint32_t>(std::string_view(key.data(), key.size())) % kBits;
  }

  std::vector<bool> bits_;
};

}  // namespace dkv::backup
