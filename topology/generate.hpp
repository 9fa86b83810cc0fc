// Writes topology files: what `distrikv topology new` prints. What comes out is a start for a person to
// edit, and always loads with load_topology().
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "messages/result.hpp"
#include "topology/toml.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// The keys of ServicePorts in a topology file.
inline constexpr std::array<const char*, 5> kPortNames{"http", "rpc", "events", "peer", "watch"};

struct GenerateHost {
  std::string host;       // from parse_host()
  std::string zone{};     // may be empty
  std::string clients{};  // empty: `host`
};

struct GenerateOptions {
  std::uint32_t shards = 1;
  std::uint32_t replicas = 0;  // of each shard
  std::string base;            // the IPv4 address of the first node
  StoreKind store = StoreKind::lmdb;
  Failover failover = Failover::standard;
  std::vector<std::string> zones{};
  std::optional<std::uint32_t> min_in_sync{};
  std::string name = "cluster";
  std::vector<GenerateHost> hosts{};  // instead of `base` and `zones`
  ServicePorts ports{};
  bool compression = false;
};

/// One shard per host, each with three copies if there are that many hosts. Errors: bad_request, for no host,
/// an invalid one, or one that appears twice.
Result<GenerateOptions> options_for_hosts(const std::vector<std::string>& hosts);

/// The first label of a host name, such as kv-0 for kv-0.kv.example. The whole name with "-" for "." if two
/// of `hosts` share a first label. node-10-0-0-1 for an address. `host` need not be one of `hosts`.
std::string node_name_for(const std::string& host, const std::vector<GenerateHost>& hosts);

/// The lines of a [[node]] table for the ports that are set.
std::string port_lines(const ServicePorts& ports);

/// Shards are shard-1, shard-2, … (padded with zeros to one width). Each has nodes of its own: its primary
/// has the shard's name, its replicas are shard-1-replica, shard-1-replica-2, … The first node gets the
/// base address and each following one the next, counted as a 32-bit number: all primaries first, then
/// every shard's first replica, and so on. All use the default ports. The members of a shard take the
/// zones in turn, and each shard starts at the next zone. The keepers are the first 5, 3 or 1 nodes in this
/// order that are spread evenly over the zones.
///
/// With `hosts`, there is one node per host, and the nodes share the shards. They take the primaries in turn,
/// and a replica goes to the least loaded node of another zone. The order of `hosts` does not matter.
///
/// Errors: bad_request when shards, replicas or nodes are out of range (1 to kMaxShards, 0 to kMaxReplicas,
/// at most kMaxNodes), when the base is not an IPv4 address that a node can have, and when the addresses
/// would leave its /8 network or reach that network's last address; also for an invalid or
/// repeated zone, and a min_in_sync above the copies of a shard.
Result<std::string> generate_toml(const GenerateOptions& options);

}  // namespace dkv
