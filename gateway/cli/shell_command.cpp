#include "gateway/cli/shell_command.hpp"

#include <string_view>

#include "gateway/text/escaping.hpp"

namespace dkv::cli {

std::string quoted_for_shell(const std::string& word) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/";
  if (!word.empty() && word.find_first_not_of(kPlain) == std::string::npos) return word;
  if (escape_controls(word) != word) return bash_quoted(word);
  std::string quoted = "'";
  for (const char letter : word) quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
  return quoted + '\'';
}

std::string cluster_command(const std::string& words, const GlobalOptions& options) {
  std::string line = "distrikv " + words;
  for (const std::string& nodes : options.nodes) line += " --node " + quoted_for_shell(nodes);
  if (!options.topology_file.empty()) line += " --topology " + quoted_for_shell(options.topology_file);
  if (options.credentials) line += " --credentials " + quoted_for_shell(*options.credentials);
  if (options.allow_open) line += " --allow-open";
  return line;
}

}  // namespace dkv::cli
