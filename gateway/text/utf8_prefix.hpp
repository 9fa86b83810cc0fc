// Cuts UTF-8 between characters, so that it stays text.
#pragma once

#include <cstddef>
#include <string_view>

namespace dkv {

/// The longest start of `text` that has at most `bytes` bytes, and does not end inside a character.
inline std::string_view utf8_prefix(std::string_view text, std::size_t bytes) {
  while (bytes > 0 && bytes < text.size() && (static_cast<unsigned char>(text[bytes]) & 0xC0) == 0x80)
    --bytes;
  return text.substr(0, bytes);
}

}  // namespace dkv
