// The options that may appear before or after a command: which cluster to use, and how to print results.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "gateway/cli/usage.hpp"
#include "gateway/client/options.hpp"

namespace dkv::cli {

inline constexpr std::chrono::seconds kDefaultTimeout{5};
inline constexpr const char* kNoDefaultNode =
    "no node listens at the default addresses; name one with --node or DISTRIKV_NODES";

/// Which of the global options a command accepts.
enum class Globals { all, json, none };

struct GlobalOptions {
  std::vector<std::string> nodes;  // each entry is a comma-separated list of rpc endpoints
  std::string topology_file;
  std::optional<std::chrono::milliseconds> timeout;
  std::optional<std::string> credentials;
  bool allow_open = false;
  bool json = false;

  void declare(Usage& usage, Globals accepted);
};

/// From --credentials or DISTRIKV_CREDENTIALS. Empty: none.
std::string credentials_path(const GlobalOptions& options);

/// For an IPv4 loopback endpoint, which answers at once unless its backlog is full.
bool accepts_connections(const std::string& loopback);

/// False if no node is named, and none listens at the default addresses.
bool has_nodes_to_contact(const GlobalOptions& options);

/// Takes the seeds from --node, --topology, DISTRIKV_NODES or the sample cluster, in that order. Errors:
/// bad_request; unavailable if they belong to different clusters.
Result<ClientOptions> client_options(const GlobalOptions& options,
                                     std::chrono::milliseconds default_timeout = kDefaultTimeout);

inline ClientOptions with_deadline(ClientOptions options, std::chrono::milliseconds deadline) {
  options.deadline = deadline;
  return options;
}

}  // namespace dkv::cli
