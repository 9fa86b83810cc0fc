#include "gateway/cli/cluster/prose.hpp"

#include <algorithm>
#include <string_view>
#include <unistd.h>

#include "gateway/cli/console.hpp"

namespace dkv::cli {

namespace {

/// The length of the first word, or of the command that begins there.
std::size_t unbroken_length(std::string_view text) {
  if (!text.starts_with("distrikv ")) return std::min(text.find(' '), text.size());
  const std::size_t end = std::min({text.find(". "), text.find(", "), text.find(" (")});
  return std::min(text.find(' ', end), text.size());
}

}  // namespace

void print_prose(const std::string& text) {
  if (isatty(STDOUT_FILENO) == 0) return print_escaped(text);
  std::string line;
  for (std::string_view rest = text; !rest.empty();) {
    const std::size_t length = unbroken_length(rest);
    if (!line.empty() && line.size() + 1 + length > kTerminalColumns) {
      print_escaped(line);
      line.assign(1, ' ');
    }
    if (!line.empty()) line += ' ';
    line += rest.substr(0, length);
    rest.remove_prefix(std::min(length + 1, rest.size()));
  }
  print_escaped(line);
}

}  // namespace dkv::cli
