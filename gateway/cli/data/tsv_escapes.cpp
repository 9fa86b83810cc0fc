#include "gateway/cli/data/tsv_escapes.hpp"

#include <charconv>

namespace dkv::cli {

namespace {

constexpr std::string_view kEscapeLetters = "bfnrtv\\0";
constexpr std::string_view kEscapedControls = "\b\f\n\r\t\v";

/// Removes the escape that begins `text`, which is not empty and lacks the backslash. Returns its byte.
char take_escape(std::string_view& text) {
  const char first = text.front();
  const std::string_view digits = first == 'x' ? text.substr(1, 2) : text.substr(0, 3);
  unsigned byte = 0;
  const auto [end, failure] =
      std::from_chars(digits.data(), digits.data() + digits.size(), byte, first == 'x' ? 16 : 8);
  if (failure == std::errc()) {
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return static_cast<char>(byte);
  }
  text.remove_prefix(1);
  const std::size_t letter = kEscapeLetters.find(first);
  return letter < kEscapedControls.size() ? kEscapedControls[letter] : first;
}

}  // namespace

bool has_tsv_escape(std::string_view cell) {
  for (std::size_t at = cell.find('\\'); at != std::string_view::npos; at = cell.find('\\', at + 1)) {
    // MySQL puts a backslash before a real tab or line break, which ends the cell.
    if (at + 1 == cell.size() || kEscapeLetters.find(cell[at + 1]) != std::string_view::npos) return true;
  }
  return cell == kTsvNull;
}

bool has_ambiguous_tsv_escape(std::string_view cell) {
  for (std::size_t at = cell.find('\\'); at != std::string_view::npos; at = cell.find('\\', at + 2)) {
    if (at + 2 < cell.size() && cell[at + 1] == '0' && cell[at + 2] >= '0' && cell[at + 2] <= '7')
      return true;
  }
  return false;
}

std::optional<std::string> unescape_tsv_cell(std::string_view cell) {
  if (cell == kTsvNull) return std::nullopt;
  std::string bytes;
  while (!cell.empty()) {
    const char next = cell.front();
    cell.remove_prefix(1);
    bytes += next == '\\' && !cell.empty() ? take_escape(cell) : next;
  }
  return bytes;
}

}  // namespace dkv::cli
