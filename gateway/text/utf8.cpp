#include "gateway/text/utf8.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unistr.h>

namespace dkv {

// Most text is ASCII, which a search skips faster than u8_check() does.
bool is_utf8(std::string_view text) {
  const auto is_ascii = [](std::uint8_t byte) { return byte < 0x80; };
  const auto* next = reinterpret_cast<const std::uint8_t*>(text.data());
  const auto* const end = next + text.size();
  while (next != end) {
    const auto* const first = std::find_if_not(next, end, is_ascii);
    next = std::find_if(first, end, is_ascii);
    if (u8_check(first, static_cast<std::size_t>(next - first)) != nullptr) return false;
  }
  return true;
}

}  // namespace dkv
