#include "gateway/cli/global_options.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <cstdlib>
#include <sstream>
#include <sys/socket.h>
#include <unistd.h>

#include "gateway/cli/console.hpp"
#include "gateway/cli/seed_check.hpp"
#include "topology/access/credentials.hpp"
#include "topology/endpoint.hpp"
#include "topology/toml.hpp"

namespace dkv::cli {

namespace {

constexpr DurationRange kTimeoutRange{std::chrono::milliseconds(1), std::chrono::days(1), "from 1ms to 24h"};

// The primaries of topology/india.toml, which scripts/run-multi starts.
constexpr const char* kDefaultNodes = "127.0.0.2:7001,127.0.0.3:7001,127.0.0.4:7001,127.0.0.5:7001";
// What `distrikvd --data DIR` starts.
constexpr const char* kOneNodeStore = "127.0.0.1:7001";

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> parts;
  std::istringstream in(list);
  for (std::string part; std::getline(in, part, ',');) {
    if (!part.empty()) parts.push_back(part);
  }
  return parts;
}

/// Empty if none listens. Never both: a client asks any of its seeds, so it would reach either cluster by chance.
std::vector<std::string> listening_default_nodes() {
  std::vector<std::string> cities = split(kDefaultNodes);
  if (std::any_of(cities.begin(), cities.end(), accepts_connections)) return cities;
  if (accepts_connections(kOneNodeStore)) return {kOneNodeStore};
  return {};
}

std::vector<std::string> default_nodes() {
  if (auto nodes = listening_default_nodes(); !nodes.empty()) return nodes;
  warn(kNoDefaultNode);
  return split(kDefaultNodes);
}

std::string nodes_variable() {
  const char* named = std::getenv("DISTRIKV_NODES");
  return named != nullptr ? named : "";
}

/// Node endpoints that a person wrote in `place`, in their canonical spelling.
Result<std::vector<std::string>> read_endpoints(const std::vector<std::string>& texts,
                                                const std::string& place) {
  std::vector<std::string> endpoints;
  for (const std::string& text : texts) {
    const Result<Endpoint> endpoint = read_endpoint(text);
    if (!endpoint) {
      return Error{Errc::bad_request,
                   place + ": \"" + text + "\" is not HOST:PORT, such as 127.0.0.2:7001 or [::1]:7001"};
    }
    endpoints.push_back(to_string(*endpoint));
  }
  return endpoints;
}

Result<std::string> parse_path(const std::string& text) {
  if (text.empty()) return Error{Errc::bad_request, "the value is empty"};
  return text;
}

}  // namespace

void GlobalOptions::declare(Usage& usage, Globals accepted) {
  if (accepted == Globals::all) {
    usage.option("--node", "HOST:PORT", nodes,
                 "Nodes to contact (rpc endpoints; comma-separated or repeated). Default: $DISTRIKV_NODES, "
                 "or 127.0.0.2:7001 to 127.0.0.5:7001, or 127.0.0.1:7001 if only that listens");
    usage.option("--topology", "FILE", topology_file, "Contact the nodes in this topology file instead")
        .not_empty();
    usage.duration("--timeout", timeout, kTimeoutRange, "Time limit (default: 5s)");
    usage.parsed("--credentials", "PATH", credentials, parse_path,
                 "A credentials file, or a node's credentials folder. Default: $DISTRIKV_CREDENTIALS");
    usage.flag("--allow-open", allow_open, "With credentials, also use nodes that are not secured yet");
  }
  if (accepted != Globals::none) usage.flag("--json", json, "Print the result as JSON");
}

std::string credentials_path(const GlobalOptions& options) {
  const char* named = std::getenv(kCredentialsVariable);
  return options.credentials.value_or(named != nullptr ? named : "");
}

bool accepts_connections(const std::string& loopback) {
  const Endpoint endpoint = *parse_endpoint(loopback);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(endpoint.port);
  inet_pton(AF_INET, endpoint.host.c_str(), &address.sin_addr);
  const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  const timeval limit{1, 0};
  ::setsockopt(probe, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
  const bool is_connected = ::connect(probe, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
  ::close(probe);
  return is_connected;
}

bool has_nodes_to_contact(const GlobalOptions& options) {
  return !options.nodes.empty() || !options.topology_file.empty() || !nodes_variable().empty() ||
         !listening_default_nodes().empty();
}

Result<ClientOptions> client_options(const GlobalOptions& options,
                                     std::chrono::milliseconds default_timeout) {
  ClientOptions made;
  made.deadline = options.timeout.value_or(default_timeout);
  made.waits_for_transfers = true;
  made.asks_all_seeds = true;
  made.credentials = options.credentials;
  made.allow_open = options.allow_open;
  if (!options.nodes.empty()) {
    std::vector<std::string> nodes;
    for (const std::string& list : options.nodes) {
      auto parts = split(list);
      if (parts.empty()) parts.push_back(list);  // so that it is refused
      nodes.insert(nodes.end(), parts.begin(), parts.end());
    }
    auto seeds = read_endpoints(nodes, "--node");
    if (!seeds) return seeds.error();
    made.seeds = *std::move(seeds);
  } else if (!options.topology_file.empty()) {
    const auto topology = load_topology(options.topology_file);
    // The file was named on the command line: whatever is wrong with it is a matter of usage.
    if (!topology) return Error{Errc::bad_request, topology.error().message};
    for (const NodeInfo& node : topology->nodes) made.seeds.push_back(node.rpc);
  } else {
    const std::string named = nodes_variable();
    auto seeds = read_endpoints(named.empty() ? default_nodes() : split(named), "DISTRIKV_NODES");
    if (!seeds) return seeds.error();
    made.seeds = *std::move(seeds);
  }
  // The nodes of another cluster would refuse the credentials.
  if (credentials_path(options).empty()) {
    if (const auto checked = check_seeds(made); !checked) return checked.error();
  }
  return made;
}

}  // namespace dkv::cli
