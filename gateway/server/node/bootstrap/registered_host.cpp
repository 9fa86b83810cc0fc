#include "gateway/server/node/bootstrap/registered_host.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "gateway/client/client.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "gateway/server/node/bootstrap/initial_hosts.hpp"
#include "gateway/server/node/bootstrap/own_addresses.hpp"
#include "gateway/server/node/bootstrap/waiting_ports.hpp"
#include "topology/endpoint.hpp"
#include "topology/inner.hpp"
#include "topology/resolver.hpp"
#include "topology/toml.hpp"

namespace dkv {

namespace {

constexpr std::chrono::seconds kDisplacedPause{1};
constexpr std::chrono::seconds kHostLookupTimeout{2};
/// Every start behind NAT waits this long for its twin.
constexpr std::chrono::milliseconds kTwinTimeout{500};
/// A node that moves often forgets its oldest hosts.
constexpr std::size_t kMaxFormerHostsBytes = 4096;

std::string host_file_of(const DaemonOptions& options) { return options.data + "/host"; }

/// A second file, because 0.3.0 expects a single line in the first.
std::string former_hosts_file_of(const DaemonOptions& options) { return options.data + "/former-hosts"; }

/// One per line, newest first. An operator who deletes the host file clears them all.
std::string recorded_hosts(const DaemonOptions& options) {
  const std::string latest = text_or_empty(host_file_of(options));
  return latest.empty() ? "" : latest + text_or_empty(former_hosts_file_of(options));
}

/// Whether the folder has run on the machine at `registered`, and is now on another. A name that does not
/// resolve is no evidence.
bool has_left_host(const DaemonOptions& options, const std::string& registered) {
  return has_run_at(options, registered) &&
         !resolve_host(registered, std::chrono::steady_clock::now() + kTwinTimeout).addresses.empty() &&
         !leads_here(registered);
}

/// The host at which the options put this node. `registered` if they name no other.
std::string configured_host(const DaemonOptions& options, const std::string& registered) {
  if (options.new_hosts.contains(options.node)) return registered;
  if (const auto host = parse_host(options.host)) return *host;
  // These keep their first hosts after a move, so a host counts only if it leads here.
  std::vector<std::string> listed;
  if (options.initial) {
    for (const GenerateHost& one : options.initial->hosts) listed.push_back(one.host);
  } else if (const auto file = load_topology(options.topology)) {
    if (const NodeInfo* node = file->find_node(options.node)) listed.push_back(registered_host_of(*node));
  }
  if (std::ranges::find(listed, registered) != listed.end()) return registered;
  const auto here = std::ranges::find_if(listed, leads_here);
  return here == listed.end() ? registered : *here;
}

/// Whether callers of the registered host would reach this process.
bool can_listen_as_registered(const NodeInfo& self, const std::string& listen) {
  const auto addresses_of = [](const std::string& host) {
    return resolve_host(host, std::chrono::steady_clock::now() + kHostLookupTimeout).addresses;
  };
  return std::ranges::any_of(addresses_of(registered_host_of(self)), [&](const std::string& address) {
    const bool is_covered =
        listen.empty() || is_any_address(listen) || std::ranges::count(addresses_of(listen), address) > 0;
    return is_covered && is_own_address(address) && check_addresses(self, address);
  });
}

/// The host of a node that must wait: the registered one, if the options name no other. Empty if it may
/// start.
std::string displaced_to(const DaemonOptions& options, const Topology& topology) {
  const NodeInfo* self = topology.find_node(options.node);
  if (self == nullptr) return {};
  // The only keeper must run to register its move: see ListenOptions::fallback_host.
  const bool falls_back = topology.keepers.size() == 1 && topology.keepers.front().node == self->id &&
                          options.listen.empty() && !options.host.empty();
  const std::string registered = registered_host_of(*self);
  const std::string host = configured_host(options, registered);
  // Without --listen, the node may first learn that it was moved. await_listen_address() stops it otherwise.
  if (host == registered) return !options.listen.empty() && has_left_host(options, registered) ? host : "";
  return falls_back || can_listen_as_registered(*self, options.listen) ? "" : host;
}

/// With HOST for each host that the options do not tell.
std::string new_hosts_advice(const DaemonOptions& options, const Topology& topology,
                             const std::string& host) {
  NewHosts known{{options.node, host}};
  if (options.initial) {
    for (const GenerateHost& one : options.initial->hosts)
      known.emplace(node_name_for(one.host, options.initial->hosts), one.host);
  }
  std::string advice = "To run a copy of the cluster, or if all addresses have changed, use --new-hosts ";
  for (const NodeInfo& node : topology.nodes) {
    const bool is_new = known.contains(node.name) && known[node.name] != registered_host_of(node);
    advice += node.name + "=" + (is_new ? known[node.name] : "HOST") + ",";
  }
  advice.pop_back();
  return advice + " on every node";
}

std::string displacement_refusal(const DaemonOptions& options, const Topology& topology,
                                 const std::string& host) {
  const std::string registered = registered_host_of(*topology.find_node(options.node));
  const bool is_known = host != registered;
  return "node " + options.node + " is registered at " + registered +
         (is_known ? ", but was started at " + host : ", which no longer leads to it") +
         ". Its data folder may be a copy, so it does not serve. " +
         new_hosts_advice(options, topology, host) +
         (is_known ? ""
                   : ". If that is a floating address, the node starts when it returns. If the node is "
                     "behind NAT, delete " +
                         host_file_of(options)) +
         ". If only this node has moved, start it with --join, and run against the other nodes: distrikv "
         "node "
         "move " +
         options.node + " --host " + (is_known ? host : "HOST");
}

/// Their topology has no other node, so that they connect to none.
Result<std::unique_ptr<WaitingPorts>> open_refusing_ports(const TopologySources& sources,
                                                          const Topology& known, const std::string& host,
                                                          const std::string& refusal) {
  NodeInfo self = *known.find_node(sources.options.node);
  for (std::string* endpoint : {&self.http, &self.rpc, &self.events, &self.peer, &self.watch})
    *endpoint = to_string(Endpoint{host, parse_endpoint(*endpoint)->port});
  auto alone = std::make_shared<Topology>();
  alone->nodes = {self};
  const auto address = listen_address(*alone, self, sources.listen);
  if (!address) return address.error();
  if (const auto& access = sources.security.access()) access->set_users(known.users, false);
  auto ports = std::make_unique<WaitingPorts>(sources.security, alone, self.id, *address, refusal);
  if (auto opened = ports->open(); !opened) return opened.error();
  return ports;
}

ReportedTopology ask_configured_nodes(const TopologySources& sources, const ClusterIdentity& own) {
  if (sources.options.initial) return ask_initial_hosts(sources, Topology{}, own);
  const auto told = ask_for_topology(sources.security, sources.options.join, own);
  return told && !told->is_other_cluster_than(own) ? *told : ReportedTopology{};
}

/// Empty unless the other site `told` expects this node at `host`.
std::string missed_move_advice(const DaemonOptions& options, const Topology& told, const std::string& host) {
  const NodeInfo* self = told.find_node(options.node);
  if (self == nullptr || registered_host_of(*self) != host) return {};
  return "node " + options.node + " has missed a change of addresses. Restart it with --new-hosts " +
         new_hosts_of(told);
}

}  // namespace

std::string registered_host_of(const NodeInfo& node) { return parse_endpoint(node.peer)->host; }

Result<ReportedTopology> await_registered_host(const TopologySources& sources, ReportedTopology known,
                                               const ClusterIdentity& own) {
  const DaemonOptions& options = sources.options;
  const auto moved = with_new_hosts(known.topology, options.new_hosts);
  if (!moved) return moved.error();
  const std::string host = displaced_to(options, **moved);
  if (host.empty() || !sources.own_host) return known;
  const std::string registered = registered_host_of(*(*moved)->find_node(options.node));
  const std::string refusal = displacement_refusal(options, **moved, host);
  if (options.listen.empty() && options.join.empty() && !options.initial)
    return Error{Errc::bad_request, refusal};
  std::string advice;
  for (std::unique_ptr<WaitingPorts> ports;; std::this_thread::sleep_for(kDisplacedPause)) {
    // A host name may still have had its previous address.
    if (host == registered && !has_left_host(options, registered)) return known;
    ReportedTopology told = ask_configured_nodes(sources, own);
    if (told.is_other_site_of(own)) {
      const std::string before = std::exchange(advice, missed_move_advice(options, *told.topology, host));
      if (!advice.empty() && advice != before) sources.listen.warn(advice);
    } else if (told.topology && has_new_hosts(*told.topology, options.new_hosts) &&
               told.topology->change != 0 && told.topology->version >= known.topology->version) {
      const NodeInfo* self = told.topology->find_node(options.node);
      if (self == nullptr ||
          (registered_host_of(*self) != registered && displaced_to(options, *told.topology).empty()))
        return told;
    }
    if (ports) continue;
    sources.listen.warn(refusal);
    auto opened = open_refusing_ports(sources, **moved, host, refusal);
    if (!opened) return opened.error();
    ports = std::move(*opened);
  }
}

Result<std::string> await_listen_address(const TopologySources& sources, const Topology& topology) {
  const NodeInfo& self = *topology.find_node(sources.options.node);
  const std::string registered = registered_host_of(self);
  for (bool is_reported = false;; std::this_thread::sleep_for(kDisplacedPause)) {
    auto address = listen_address(topology, self, sources.listen);
    if (!address || is_own_address(*address)) return address;
    if (auto usable = check_addresses(self, *address); !usable) return usable.error();
    if (!sources.own_host || !has_left_host(sources.options, registered)) {
      sources.listen.warn("this machine does not hold " + *address +
                          " now, so nobody can reach the node there yet");
      return address;
    }
    if (!std::exchange(is_reported, true))
      sources.listen.warn(displacement_refusal(sources.options, topology, registered));
  }
}

Result<void> check_no_twin(const TopologySources& sources, const Topology& topology,
                           const std::string& address, const ClusterIdentity& own) {
  const NodeInfo& self = *topology.find_node(sources.options.node);
  const std::string registered = registered_host_of(self);
  const auto addresses = resolve_host(registered, std::chrono::steady_clock::now() + kTwinTimeout).addresses;
  const bool is_here = is_any_address(address)
                           ? leads_here(registered)
                           : std::ranges::count(addresses, address) > 0 && is_own_address(address);
  if (addresses.empty() || is_here) return {};
  const std::vector<std::string> endpoint{inner_addresses(self).rpc};
  const auto statuses = Client(sources.security.client_options(endpoint, kTwinTimeout)).status(endpoint);
  if (!statuses.front() || statuses.front()->node != self.name) return {};
  if (const auto told = ask_for_topology(sources.security, endpoint, own);
      told && told->is_other_cluster_than(own))
    return {};
  return Error{Errc::in_use, "node " + self.name + " is already running at " + registered +
                                 ", so this data folder may be a copy. " +
                                 new_hosts_advice(sources.options, topology, registered)};
}

bool has_run_at(const DaemonOptions& options, const std::string& host) {
  return ("\n" + recorded_hosts(options)).find("\n" + host + "\n") != std::string::npos;
}

void note_own_host(const DaemonOptions& options, const Topology& topology) {
  const std::string registered = registered_host_of(*topology.find_node(options.node));
  const std::string hosts = recorded_hosts(options);
  if (hosts.starts_with(registered + "\n") || !leads_here(registered)) return;
  const std::string former = hosts.substr(0, hosts.rfind('\n', kMaxFormerHostsBytes - 1) + 1);
  const std::string path = former_hosts_file_of(options);
  if (former == text_or_empty(path) || write_small_file(path, former))
    (void)write_small_file(host_file_of(options), registered + "\n");
}

}  // namespace dkv
