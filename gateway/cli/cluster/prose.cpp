#include "gateway/cli/cluster/prose.hpp"

#include <algorithm>
#include <unistd.h>
#include <utility>

#include "gateway/cli/console.hpp"

namespace dkv::cli {

std::vector<std::string> wrap_words(std::string_view text, std::size_t width) {
  std::vector<std::string> lines;
  while (!text.empty()) {
    std::size_t end = text.size() <= width ? text.size() : text.rfind(' ', width);
    if (end == std::string_view::npos) end = std::min(text.find(' '), text.size());
    lines.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

void print_prose(const std::string& text) {
  if (isatty(STDOUT_FILENO) == 0) return print_escaped(text);
  std::string indent;
  for (const std::string& line : wrap_words(text, kTerminalColumns - 2))
    print_escaped(std::exchange(indent, "  ") + line);
}

}  // namespace dkv::cli
