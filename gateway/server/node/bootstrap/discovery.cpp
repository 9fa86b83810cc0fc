#include "gateway/server/node/bootstrap/discovery.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <future>
#include <numeric>
#include <optional>
#include <thread>
#include <tuple>

#include "actors/runtime/zmq/peer/peer_port.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "gateway/client/client.hpp"
#include "gateway/server/node/bootstrap/addresses.hpp"
#include "messages/compat.hpp"
#include "messages/release_number.hpp"
#include "messages/text/list_text.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

/// Short, because the other nodes may all be starting too.
constexpr std::chrono::milliseconds kDiscoveryTimeout{1'000};
/// Long enough for a busy node, because a missing answer can hide a cluster.
constexpr std::chrono::milliseconds kAskEachTimeout{2'000};
/// Longer than a node works on a command before it answers.
constexpr std::chrono::milliseconds kAddTimeout{5'000};
constexpr std::chrono::seconds kJoinTimeout{30};
constexpr std::chrono::milliseconds kJoinPause{200};
/// A cluster calls its first node every 100 ms while that node is down.
constexpr std::chrono::milliseconds kListenTime{300};
constexpr std::chrono::milliseconds kListenStep{5};

/// The endpoints that answer: the newest topology first, and among equals the isolated nodes last.
Result<std::vector<std::string>> live_endpoints(const NodeSecurity& security,
                                                const std::vector<std::string>& endpoints,
                                                std::chrono::milliseconds timeout) {
  if (endpoints.empty()) return Error{Errc::unavailable, "there is no other node to ask"};
  const auto statuses = Client(security.client_options(endpoints, timeout)).status(endpoints);
  std::vector<std::size_t> order(endpoints.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::erase_if(order, [&](std::size_t i) { return !statuses[i]; });
  if (order.empty()) return statuses.front().error();
  const auto rank = [&](std::size_t i) {
    return std::pair(statuses[i]->topology_version, !statuses[i]->isolated);
  };
  std::sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) { return rank(a) > rank(b); });
  std::vector<std::string> live;
  live.reserve(order.size());
  for (const std::size_t i : order) live.push_back(endpoints[i]);
  return live;
}

Result<ReportedTopology> topology_at(const NodeSecurity& security, const std::string& endpoint,
                                     std::chrono::milliseconds timeout) {
  return Client(security.client_options({endpoint}, timeout)).reported_topology_of(endpoint);
}

/// `own` is null while the node knows no cluster.
Result<ReportedTopology> topology_among(const NodeSecurity& security, const std::vector<std::string>& live,
                                        const ClusterIdentity* own, std::chrono::milliseconds timeout) {
  Result<ReportedTopology> found = Error{Errc::unavailable, "no node sent its topology"};
  for (const std::string& endpoint : live) {
    if (auto reported = topology_at(security, endpoint, timeout); reported || !found)
      found = std::move(reported);
    if (found && (own == nullptr || !found->is_foreign_to(*own))) break;
  }
  return found;
}

Result<void> add_node_through(const NodeSecurity& security, const std::string& endpoint,
                              const Lineage& cluster, const std::string& node, std::vector<std::string> names,
                              const std::string& zone) {
  Client client(security.client_options({endpoint}, kAddTimeout));
  const auto known = client.whole_topology_of(endpoint);
  if (!known) return known.error();
  if (membership_of(lineage_of(*known), cluster) == Membership::foreign)
    return Error{Errc::unavailable, endpoint + " belongs to another cluster"};
  rpc::Control command{rpc::ControlAction::add_node, "", node, std::move(names)};
  compat::add_zone(command, zone);
  const auto added = client.control(endpoint, command);
  if (!added) return added.error();
  return {};
}

/// A new node must not run beside a node of an unsupported release.
Result<void> check_supported_releases(const NodeSecurity& security, const std::vector<std::string>& live) {
  const auto statuses = Client(security.client_options(live, kDiscoveryTimeout)).status(live);
  for (std::size_t i = 0; i < live.size(); ++i) {
    if (!statuses[i] || !is_unsupported_release(statuses[i])) continue;
    return Error{
        Errc::bad_request,
        fmt::format("cannot join the cluster: node {} at {} runs {}, and only nodes of {} or later "
                    "may run beside this release. Upgrade the cluster first",
                    statuses[i]->node, live[i], statuses[i]->version, to_string(kOldestSupportedRelease))};
  }
  return {};
}

/// A node that could not start must not be added.
Result<void> check_new_node(const Topology& cluster, const std::string& node,
                            const std::vector<std::string>& at, const ListenOptions& listen) {
  if (!at.empty()) {
    const NodeInfo self{{}, node, at[0], at[1], at[2], at[3], at[4]};
    const auto address = listen_address(cluster, self, listen);
    if (!address) return address.error();
    return check_addresses(self, *address);
  }
  Error unknown = unknown_node("the cluster", cluster, node);
  unknown.message += ". To add it, specify --host ADDRESS";
  return unknown;
}

/// The client's advice is for applications.
Error refused_join(const NodeSecurity& security, const std::string& node, const Error& error) {
  return {error.code, (security.access() ? error.message : "the cluster is secure") +
                          ". Make this node's folder with distrikv credentials issue DIR --node " + node +
                          " --host ADDRESS, and pass it with --credentials"};
}

}  // namespace

void add_endpoints(const Topology& topology, const std::string& self, std::vector<std::string>& endpoints) {
  for (const NodeInfo& node : topology.nodes) {
    std::string endpoint = inner_addresses(node).rpc;
    if (node.name != self && std::find(endpoints.begin(), endpoints.end(), endpoint) == endpoints.end())
      endpoints.push_back(std::move(endpoint));
  }
}

Error unknown_node(const std::string& source, const Topology& topology, const std::string& node) {
  return {Errc::bad_request,
          source + " has no node '" + node + "'; it has " + join(topology.nodes, ", ", &NodeInfo::name)};
}

std::vector<TopologyAnswer> ask_each_for_topology(const NodeSecurity& security,
                                                  const std::vector<std::string>& endpoints) {
  std::vector<std::future<Result<ReportedTopology>>> asked;
  asked.reserve(endpoints.size());
  for (const std::string& endpoint : endpoints)
    asked.push_back(
        std::async(std::launch::async, topology_at, std::cref(security), endpoint, kAskEachTimeout));
  std::vector<TopologyAnswer> answers;
  answers.reserve(endpoints.size());
  for (std::size_t i = 0; i < endpoints.size(); ++i) answers.push_back({endpoints[i], asked[i].get()});
  return answers;
}

Result<void> check_one_cluster(const std::vector<TopologyAnswer>& answers) {
  for (const TopologyAnswer& one : answers) {
    if (!one.reported) continue;
    const ClusterIdentity identity = one.reported->identity();
    for (const TopologyAnswer& other : answers) {
      if (!other.reported || !other.reported->is_foreign_to(identity)) continue;
      return Error{Errc::bad_request,
                   one.endpoint + " and " + other.endpoint + " belong to different clusters (named " +
                       one.reported->topology->name + " and " + other.reported->topology->name +
                       "), so this node joins neither. Name the hosts of one cluster only"};
    }
  }
  return {};
}

Result<ReportedTopology> ask_for_topology(const NodeSecurity& security,
                                          const std::vector<std::string>& endpoints,
                                          const ClusterIdentity& own) {
  const auto live = live_endpoints(security, endpoints, kDiscoveryTimeout);
  if (!live) return live.error();
  return topology_among(security, *live, &own, kDiscoveryTimeout);
}

ReportedTopology ask_other_nodes(const NodeSecurity& security, const Topology& known, const std::string& self,
                                 const ClusterIdentity& own) {
  std::vector<std::string> others;
  add_endpoints(known, self, others);
  const auto told = ask_for_topology(security, others, own);
  return told && !told->is_foreign_to(own) ? *told : ReportedTopology{};
}

ReportedTopology ask_moved_nodes(const NodeSecurity& security, const Topology& known, const std::string& self,
                                 const ClusterIdentity& own, const NewHosts& hosts,
                                 std::vector<std::string> endpoints) {
  add_endpoints(known, self, endpoints);
  const auto live = live_endpoints(security, endpoints, kDiscoveryTimeout);
  if (!live) return {};
  std::vector<ReportedTopology> moved;
  for (const TopologyAnswer& answer : ask_each_for_topology(security, *live)) {
    if (!answer.reported || answer.reported->is_other_cluster_than(own)) continue;
    const Topology& theirs = *answer.reported->topology;
    // That node is empty or far behind, so it may have kept the original's site.
    const bool lacks_site = own.lineage.site != 0 && theirs.site == 0 && !theirs.format_9;
    if (!lacks_site && has_new_hosts(theirs, hosts)) moved.push_back(*answer.reported);
  }
  const auto rank = [&](const ReportedTopology& one) {
    const std::uint64_t site = one.topology->site;
    const auto nodes =
        std::ranges::count(moved, site, [](const auto& other) { return other.topology->site; });
    return std::tuple(nodes, site == own.lineage.site, one.topology->version);
  };
  return moved.empty() ? ReportedTopology{} : std::ranges::max(moved, {}, rank);
}

Result<void> check_has_moved(const Topology& cluster, const NewHosts& hosts) {
  const auto is_known = [&](const auto& entry) { return cluster.find_node(entry.first) != nullptr; };
  if (hosts.empty() || (has_new_hosts(cluster, hosts) && std::ranges::any_of(hosts, is_known))) return {};
  return Error{Errc::bad_request,
               "the cluster that answers is at " + new_hosts_of(cluster) +
                   ", not at the hosts of --new-hosts, so this node does not join it. Correct --join and "
                   "--initial-hosts, or remove --new-hosts"};
}

ReportedTopology listen_for_cluster(const NodeSecurity& security, const TopologyPtr& file,
                                    const std::string& address) {
  ReportedTopology heard;
  runtime::Shared shared;
  shared.options.self = file->nodes.front().id;
  shared.options.topology = file;
  shared.options.listen = address;
  shared.options.access = security.access();
  shared.options.on_introduction = [&heard](const ReportedTopology& reported) { heard = reported; };
  auto context = runtime::make_context();
  // An introduction replaces this node's topology and users, so only a node may send it.
  std::optional<runtime::Authenticator> authenticator;
  if (security.has_secure_ports()) shared.authenticator = &authenticator.emplace(context, shared);
  runtime::PeerPort port(context, shared);
  if (authenticator) authenticator->start();
  if (!port.bind()) return heard;  // the node's start reports why
  std::vector<Envelope> ignored;
  for (auto left = kListenTime; !heard.topology && left > 0ms; left -= kListenStep) {
    std::this_thread::sleep_for(kListenStep);
    port.drain(ignored);
  }
  return heard;
}

Result<ReportedTopology> join_cluster(const NodeSecurity& security, std::vector<std::string> endpoints,
                                      const std::string& node, const std::vector<std::string>& addresses,
                                      const ListenOptions& listen, const NewHosts& hosts,
                                      const std::string& zone) {
  const auto deadline = std::chrono::steady_clock::now() + kJoinTimeout;
  auto timeout = kDiscoveryTimeout;
  std::optional<ClusterIdentity> cluster;  // of the first answer
  std::vector<std::string> failed;
  Error why{Errc::unavailable, "no node of the cluster is reachable"};
  while (std::chrono::steady_clock::now() < deadline) {
    auto live = live_endpoints(security, endpoints, timeout);
    if (live && !cluster) {
      if (auto supported = check_supported_releases(security, *live); !supported) return supported.error();
    }
    if (live && live->size() > 1 && !cluster) {
      if (auto one = check_one_cluster(ask_each_for_topology(security, *live)); !one) return one.error();
    }
    auto topology = live ? topology_among(security, *live, cluster ? &*cluster : nullptr, timeout)
                         : Result<ReportedTopology>(live.error());
    if (!topology && topology.error().code == Errc::unauthenticated)
      return refused_join(security, node, topology.error());
    if (!topology || (cluster && topology->is_foreign_to(*cluster))) {
      if (!topology) why = topology.error();
      timeout = std::min(2 * timeout, kAddTimeout);
      std::this_thread::sleep_for(kJoinPause);
      continue;
    }
    if (auto moved = check_has_moved(*topology->topology, hosts); !moved) return moved.error();
    if (topology->topology->find_node(node) != nullptr) return topology;
    const bool is_first_answer = !cluster;
    const TopologyPtr known = topology->topology;
    if (is_first_answer) cluster = topology->identity();
    // The node that answered may be isolated, and know neither this node nor a way to add it.
    if (addresses.empty() && is_first_answer) {
      add_endpoints(*known, node, endpoints);
      continue;
    }
    if (auto possible = check_new_node(*known, node, addresses, listen); !possible) return possible.error();
    const auto failures = [&](const std::string& one) {
      return std::count(failed.begin(), failed.end(), one);
    };
    const std::string& through = *std::min_element(
        live->begin(), live->end(), [&](const auto& a, const auto& b) { return failures(a) < failures(b); });
    const auto added = add_node_through(security, through, cluster->lineage, node, addresses, zone);
    if (!added && added.error().code == Errc::bad_request) return added.error();
    if (added) topology = topology_among(security, {through}, &*cluster, kAddTimeout);
    if (topology && topology->topology->find_node(node) != nullptr) return topology;
    if (!added) why = added.error();
    failed.push_back(through);
    add_endpoints(*known, node, endpoints);
    std::this_thread::sleep_for(kJoinPause);
  }
  if (!cluster) why.message += ". --join takes the rpc endpoint (port 7001 by default) of a running node";
  return Error{why.code, "cannot join the cluster: " + why.message};
}

}  // namespace dkv
