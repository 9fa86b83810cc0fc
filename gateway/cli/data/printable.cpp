#include "gateway/cli/data/printable.hpp"

#include <algorithm>

#include "gateway/escaping.hpp"

namespace dkv::cli {

std::string printable(std::string_view bytes) {
  constexpr std::string_view kOpens = "$'";
  const bool is_plain = std::all_of(bytes.begin(), bytes.end(), [](char c) { return c >= ' ' && c <= '~'; });
  if (!bytes.starts_with(kOpens) && (is_plain || escape_controls(bytes) == bytes)) return std::string(bytes);
  std::string quoted;
  for (const char byte : bytes) {
    if (byte == '\\' || byte == '\'') quoted += '\\';
    quoted += byte;
  }
  return std::string(kOpens) + escape_controls(quoted) + '\'';
}

}  // namespace dkv::cli
