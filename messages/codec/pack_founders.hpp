// The founders of a cluster (topology/identity.hpp) on the wire: [incarnation*].
#pragma once

#include <cstdint>
#include <vector>

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/limits.hpp"

namespace dkv {

inline void pack_founders(Packer& out, const std::vector<std::uint64_t>& founders) {
  out.array(founders.size());
  for (const std::uint64_t founder : founders) out.uint(founder);
}

inline std::vector<std::uint64_t> read_founders(Unpacker& in) {
  const std::size_t count = in.array();
  if (count > kMaxFounders) in.fail();
  std::vector<std::uint64_t> founders;
  for (std::size_t i = 0; i < count && in.ok(); ++i) founders.push_back(in.uint());
  return founders;
}

}  // namespace dkv
