#include "gateway/cli/data/printable.hpp"

#include <algorithm>
#include <array>
#include <cstdio>

#include "gateway/utf8.hpp"

namespace dkv::cli {

namespace {

constexpr std::string_view kOpens = "$'";

bool is_plain(char c) { return c >= ' ' && c <= '~'; }

/// How many bytes the character takes that the text begins with, if it does something instead of being seen.
std::size_t unseen(std::string_view text) {
  const auto at = [&](std::size_t i) { return i < text.size() ? static_cast<unsigned char>(text[i]) : 0U; };
  if (at(0) < 0x20 || at(0) == 0x7F) return 1;
  if (at(0) == 0xC2 && at(1) < 0xA0) return 2;  // U+0080 to U+009F
  if (at(0) != 0xE2) return 0;
  // Line and paragraph separators, U+2028 and U+2029; embeddings, overrides and isolates behind them.
  if (at(1) == 0x80 && at(2) >= 0xA8 && at(2) <= 0xAE) return 3;
  return at(1) == 0x81 && at(2) >= 0xA6 && at(2) <= 0xA9 ? 3 : 0;
}

std::string escaped(char byte) {
  if (byte == '\n') return "\\n";
  if (byte == '\t') return "\\t";
  if (byte == '\r') return "\\r";
  std::array<char, 5> text{};
  std::snprintf(text.data(), text.size(), "\\x%02x", static_cast<unsigned>(static_cast<unsigned char>(byte)));
  return text.data();
}

}  // namespace

std::string printable(std::string_view bytes) {
  bool is_quoted = bytes.starts_with(kOpens);
  if (!is_quoted && std::all_of(bytes.begin(), bytes.end(), is_plain)) return std::string(bytes);
  const bool is_text = is_utf8(bytes);
  std::string text(kOpens);
  for (std::size_t i = 0; i < bytes.size();) {
    const std::size_t count = is_text ? unseen(bytes.substr(i)) : is_plain(bytes[i]) ? 0 : 1;
    is_quoted |= count > 0;
    for (const char byte : bytes.substr(i, count)) text += escaped(byte);
    i += count;
    if (count > 0) continue;
    if (bytes[i] == '\\' || bytes[i] == '\'') text += '\\';
    text += bytes[i++];
  }
  return is_quoted ? text + '\'' : std::string(bytes);
}

}  // namespace dkv::cli
