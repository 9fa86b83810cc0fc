// Fixed-width little-endian numbers, as the frame header, the log segment and the stored record have them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace dkv {

/// Writes sizeof(Int) bytes at `out`.
template <class Int>
void put_little_endian(char* out, Int value) {
  // Unrolled, the loops here become one store or load.
#pragma GCC unroll 8
  for (std::size_t i = 0; i < sizeof(Int); ++i) out[i] = static_cast<char>((value >> (8 * i)) & 0xff);
}

template <class Int>
void append_little_endian(std::string& out, Int value) {
  std::array<char, sizeof(Int)> bytes{};
  put_little_endian(bytes.data(), value);
  out.append(bytes.data(), bytes.size());
}

/// Reads sizeof(Int) bytes from `at` on, which must be there.
template <class Int>
Int get_little_endian(std::string_view bytes, std::size_t at = 0) {
  Int value = 0;
  const char* const first = &bytes[at];
#pragma GCC unroll 8
  for (std::size_t i = 0; i < sizeof(Int); ++i) {
    value |= static_cast<Int>(static_cast<unsigned char>(first[i])) << (8 * i);
  }
  return value;
}

}  // namespace dkv
