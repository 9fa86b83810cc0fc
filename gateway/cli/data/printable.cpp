#include "gateway/cli/data/printable.hpp"

#include <algorithm>

#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

constexpr std::string_view kQuoteOpens = "$'";

}  // namespace

std::string printable(std::string_view bytes) {
  const bool is_plain = std::all_of(bytes.begin(), bytes.end(), [](char c) { return c >= ' ' && c <= '~'; });
  if (!bytes.starts_with(kQuoteOpens) && (is_plain || escape_controls(bytes) == bytes))
    return std::string(bytes);
  return bash_quoted(bytes);
}

std::string printable_field(std::string_view bytes) {
  if (bytes.empty()) return "-";
  return bytes == "-" || bytes.front() == ' ' || bytes.back() == ' ' ? bash_quoted(bytes) : printable(bytes);
}

}  // namespace dkv::cli
