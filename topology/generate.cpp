#include "topology/generate.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <set>
#include <vector>

#include "topology/check.hpp"
#include "topology/endpoint.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

constexpr std::uint32_t kHostBits = 0x00ffffff;  // of an address within its /8 network
constexpr std::uint32_t kSoundReplicas = 2;
/// A forming node asks all listed hosts at once, each from a thread of its own.
constexpr std::size_t kMaxListedHosts = 64;
constexpr std::size_t kMaxNodeNameBytes = 63;

Error refused(const std::string& reason) { return Error{Errc::bad_request, reason}; }

/// The base address as a number, when `nodes` addresses from there on are fit for nodes.
Result<std::uint32_t> first_address(const std::string& base, std::uint64_t nodes) {
  in_addr parsed{};
  if (inet_pton(AF_INET, base.c_str(), &parsed) != 1 || !parse_address(base)) {
    return refused("base: \"" + base + "\" is not an IPv4 address that a node can have, such as 127.0.0.2");
  }
  const std::uint32_t first = ntohl(parsed.s_addr);
  const std::uint64_t last_host = (first & kHostBits) + nodes - 1;
  if ((first & kHostBits) == 0 || last_host >= kHostBits) {
    return refused("base: " + std::to_string(nodes) + " nodes from " + base +
                   " do not fit into its /8 network; choose a lower base above the network's first address");
  }
  return first;
}

std::string address_text(std::uint32_t address) {
  const in_addr raw{htonl(address)};
  std::array<char, INET_ADDRSTRLEN> text{};
  inet_ntop(AF_INET, &raw, text.data(), text.size());
  return text.data();
}

std::string shard_name(std::uint32_t number, std::uint32_t shards) {
  const std::string digits = std::to_string(number);
  return "shard-" + std::string(std::to_string(shards).size() - digits.size(), '0') + digits;
}

/// `number` is 0 for the primary, and 1 and up for the replicas.
std::string member_name(const std::string& shard, std::uint32_t number) {
  if (number == 0) return shard;
  return shard + "-replica" + (number == 1 ? "" : "-" + std::to_string(number));
}

std::string quoted_list(const std::vector<std::string>& names) {
  std::string out;
  for (const std::string& name : names) out += (out.empty() ? "\"" : ", \"") + name + "\"";
  return "[" + out + "]";
}

/// Only the nodes' ids, names and zones.
Topology generated_nodes(const GenerateOptions& options) {
  Topology topology;
  for (std::uint32_t number = 0; number <= options.replicas; ++number) {
    for (std::uint32_t shard = 1; shard <= options.shards; ++shard) {
      NodeInfo& node = topology.nodes.emplace_back();
      node.id = NodeId{static_cast<std::uint32_t>(topology.nodes.size())};
      node.name = member_name(shard_name(shard, options.shards), number);
      if (!options.zones.empty()) node.zone = options.zones[(shard - 1 + number) % options.zones.size()];
    }
  }
  return topology;
}

/// The same for `hosts`, which are ordered by node name.
Topology nodes_of_hosts(const std::vector<GenerateHost>& hosts) {
  Topology topology;
  for (const GenerateHost& host : hosts) {
    NodeInfo& node = topology.nodes.emplace_back();
    node.id = NodeId{static_cast<std::uint32_t>(topology.nodes.size())};
    node.name = node_name_for(host.host, hosts);
    node.zone = host.zone;
  }
  return topology;
}

/// For each shard, the names of its primary and its replicas.
std::vector<std::vector<std::string>> spread_copies(const Topology& topology,
                                                    const GenerateOptions& options) {
  std::vector<NodeId> nodes;
  nodes.reserve(topology.nodes.size());
  for (const NodeInfo& node : topology.nodes) nodes.push_back(node.id);
  CopyCounts load;
  for (std::uint32_t shard = 0; shard < options.shards; ++shard) ++load[nodes[shard % nodes.size()]];
  std::vector<std::vector<std::string>> shards(options.shards);
  for (std::vector<std::string>& names : shards) {
    std::vector<NodeId> group{nodes.front()};
    std::rotate(nodes.begin(), nodes.begin() + 1, nodes.end());
    while (group.size() <= options.replicas) {
      const auto next = pick_apart(topology, group, nodes, load);
      DKV_ASSERT(next.has_value());
      group.push_back(*next);
      ++load[*next];
    }
    // So zones change the cluster's id only where they change who has a copy.
    std::sort(group.begin() + 1, group.end());
    for (const NodeId node : group) names.push_back(topology.find_node(node)->name);
  }
  return shards;
}

Result<void> check_redundancy(const GenerateOptions& options) {
  for (const GenerateHost& host : options.hosts) {
    if (auto valid = check_zone_name(host.zone); !valid && !host.zone.empty())
      return refused("zones: " + valid.error().message);
  }
  for (const std::string& zone : options.zones) {
    if (auto valid = check_zone_name(zone); !valid) return refused("zones: " + valid.error().message);
    if (std::count(options.zones.begin(), options.zones.end(), zone) > 1)
      return refused("zones: \"" + zone + "\" appears twice");
  }
  const std::uint32_t minimum = options.min_in_sync.value_or(1);
  if (minimum >= 1 && minimum <= options.replicas + 1) return {};
  return refused("min-in-sync: must be 1 to " + std::to_string(options.replicas + 1) +
                 ", the copies of a shard, not " + std::to_string(minimum));
}

std::string cluster_table(const Topology& topology, const GenerateOptions& options) {
  std::vector<std::string> keepers;
  for (const NodeId node : default_keepers(topology)) keepers.push_back(topology.find_node(node)->name);
  std::string table = "[cluster]\nname = \"" + options.name + "\"\nkeepers = " + quoted_list(keepers) + "\n";
  if (options.failover != Failover::standard)
    table += "failover = \"" + std::string(name_of(options.failover)) + "\"\n";
  if (options.min_in_sync) table += "min_in_sync = " + std::to_string(*options.min_in_sync) + "\n";
  if (options.compression) table += "compression = true\n";
  return table;
}

std::string node_table(const NodeInfo& node, const GenerateHost& at, const GenerateOptions& options) {
  std::string table = "\n[[node]]\nname = \"" + node.name + "\"\nhost = \"" + at.host + "\"\n";
  if (!at.clients.empty()) table += "clients = \"" + at.clients + "\"\n";
  if (!node.zone.empty()) table += "zone = \"" + node.zone + "\"\n";
  return table + port_lines(options.ports);
}

/// `members` starts with the primary.
std::string shard_table(const std::string& name, const std::vector<std::string>& members,
                        const GenerateOptions& options) {
  return "\n[[shard]]\nname = \"" + name + "\"\nprimary = \"" + members.front() +
         "\"\nreplicas = " + quoted_list({members.begin() + 1, members.end()}) + "\n" +
         (options.store == StoreKind::lmdb ? ""
                                           : "store = \"" + std::string(name_of(options.store)) + "\"\n");
}

std::string heading(const GenerateOptions& options) {
  return "# " + std::to_string(options.shards) + " shards, each a primary and " +
         std::to_string(options.replicas) + " replicas. Format: gateway/docs/configuration.md\n\n";
}

Result<std::string> toml_for_hosts(GenerateOptions options) {
  if (options.replicas >= options.hosts.size()) {
    return refused("replicas: must be less than the " + std::to_string(options.hosts.size()) +
                   " hosts, not " + std::to_string(options.replicas));
  }
  if (auto valid = check_redundancy(options); !valid) return valid.error();
  std::ranges::sort(options.hosts, {},
                    [all = options.hosts](const GenerateHost& one) { return node_name_for(one.host, all); });
  const Topology topology = nodes_of_hosts(options.hosts);
  const auto twin = std::ranges::adjacent_find(topology.nodes, {}, &NodeInfo::name);
  if (twin != topology.nodes.end()) return refused("hosts: two of them give the node name " + twin->name);
  std::string toml = heading(options) + cluster_table(topology, options);
  for (std::size_t i = 0; i < options.hosts.size(); ++i)
    toml += node_table(topology.nodes[i], options.hosts[i], options);
  std::uint32_t number = 0;
  for (const auto& members : spread_copies(topology, options))
    toml += shard_table(shard_name(++number, options.shards), members, options);
  return toml;
}

std::string first_label(const std::string& host) { return host.substr(0, host.find('.')); }

}  // namespace

Result<GenerateOptions> options_for_hosts(const std::vector<std::string>& hosts) {
  if (hosts.empty() || hosts.size() > kMaxListedHosts)
    return refused("must be 1 to " + std::to_string(kMaxListedHosts) + " hosts; add further nodes later");
  GenerateOptions options;
  std::set<std::string> seen;
  for (const std::string& text : hosts) {
    // Its error quotes the text safely.
    if (const auto valid = node_addresses(text); !valid)
      return refused(valid.error().message + (read_endpoint(text) ? "; leave out the port" : ""));
    const std::string host = *parse_host(text);
    if (!seen.insert(host).second) return refused(host + " appears twice");
    options.hosts.push_back({host});
  }
  options.shards = static_cast<std::uint32_t>(hosts.size());
  options.replicas = std::min(kSoundReplicas, options.shards - 1);
  return options;
}

std::string node_name_for(const std::string& host, const std::vector<GenerateHost>& hosts) {
  std::set<std::string> labels;
  const bool are_labels_unique = std::ranges::all_of(hosts, [&](const GenerateHost& one) {
    return parse_address(one.host) || labels.insert(first_label(one.host)).second;
  });
  std::string name = parse_address(host) ? "node-" + host : are_labels_unique ? first_label(host) : host;
  std::ranges::replace_if(
      name, [](char c) { return c == '.' || c == ':' || c == '_'; }, '-');
  name.erase(0, name.find_first_not_of('-'));
  return name.substr(0, kMaxNodeNameBytes);
}

std::string port_lines(const ServicePorts& ports) {
  std::string lines;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    if (ports[i] != 0) lines += std::string(kPortNames[i]) + " = " + std::to_string(ports[i]) + "\n";
  }
  return lines;
}

Result<std::string> generate_toml(const GenerateOptions& options) {
  if (!is_name(options.name))
    return refused("name: must have 1 to 63 characters of a-z, 0-9 and -, and not start with -");
  if (options.shards < 1 || options.shards > kMaxShards) {
    return refused("shards: must be 1 to " + std::to_string(kMaxShards) + ", not " +
                   std::to_string(options.shards));
  }
  if (options.replicas > kMaxReplicas) {
    return refused("replicas: must be 0 to " + std::to_string(kMaxReplicas) + ", not " +
                   std::to_string(options.replicas));
  }
  if (!options.hosts.empty()) return toml_for_hosts(options);
  const std::uint64_t count = std::uint64_t{options.shards} * (options.replicas + 1);
  if (count > kMaxNodes) {
    return refused(std::to_string(count) + " nodes are too many; a cluster has at most " +
                   std::to_string(kMaxNodes));
  }
  const Result<std::uint32_t> first = first_address(options.base, count);
  if (!first) return first.error();
  if (auto valid = check_redundancy(options); !valid) return valid.error();

  const Topology topology = generated_nodes(options);
  std::string toml = heading(options) + cluster_table(topology, options);
  std::uint32_t address = *first;
  for (const NodeInfo& node : topology.nodes) toml += node_table(node, {address_text(address++)}, options);
  for (std::uint32_t shard = 1; shard <= options.shards; ++shard) {
    const std::string name = shard_name(shard, options.shards);
    std::vector<std::string> members;
    for (std::uint32_t number = 0; number <= options.replicas; ++number)
      members.push_back(member_name(name, number));
    toml += shard_table(name, members, options);
  }
  return toml;
}

}  // namespace dkv
