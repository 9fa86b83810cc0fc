// The rules for names and values of HTTP headers that the server and the client share.
#pragma once

#include <cstddef>
#include <string_view>

namespace dkv {

/// Whether they are equal apart from the case of ASCII letters.
inline bool same_name(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
#pragma GCC unroll 32  // a constant `b` then takes one comparison for each character
  for (std::size_t i = 0; i < b.size(); ++i) {
    const int capital_bit = (b[i] | 0x20) >= 'a' && (b[i] | 0x20) <= 'z' ? 0x20 : 0;
    if ((a[i] | capital_bit) != (b[i] | capital_bit)) return false;
  }
  return true;
}

/// Without the spaces and tabs at both ends.
inline std::string_view trim_blanks(std::string_view text) {
  const auto is_space = [](char c) { return c == ' ' || c == '\t'; };
  while (!text.empty() && is_space(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_space(text.back())) text.remove_suffix(1);
  return text;
}

}  // namespace dkv
