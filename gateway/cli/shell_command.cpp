#include "gateway/cli/shell_command.hpp"

#include <cstdlib>
#include <filesystem>
#include <vector>

#include "messages/text/list_text.hpp"

namespace dkv::cli {

namespace {

std::string path_for_shell(const std::string& path) {
  std::error_code failure;
  const auto absolute = std::filesystem::absolute(path, failure);
  return quoted_for_shell(failure ? path : absolute.string());
}

/// The values of --node that select what `options` selects in this environment.
std::vector<std::string> nodes_to_name(const GlobalOptions& options) {
  if (!options.nodes.empty() || !options.topology_file.empty()) return options.nodes;
  if (const char* const named = std::getenv("DISTRIKV_NODES"); named != nullptr && *named != '\0')
    return {named};
  const auto defaults = client_options(options);
  if (!defaults) return {};
  return {join(defaults->seeds, ",")};
}

}  // namespace

std::string cluster_command(const std::string& words, const GlobalOptions& options) {
  std::string line = "distrikv " + words;
  for (const std::string& nodes : nodes_to_name(options)) line += " --node " + quoted_for_shell(nodes);
  if (!options.topology_file.empty()) line += " --topology " + path_for_shell(options.topology_file);
  if (const std::string path = credentials_path(options); !path.empty())
    line += " --credentials " + path_for_shell(path);
  if (options.allow_open) line += " --allow-open";
  return line;
}

}  // namespace dkv::cli
