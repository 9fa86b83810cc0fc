#include "gateway/server/node/bootstrap/new_clients.hpp"

#include <chrono>
#include <memory>
#include <utility>

#include "gateway/server/node/bootstrap/registered_host.hpp"
#include "messages/text/list_text.hpp"
#include "topology/endpoint.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

constexpr std::chrono::milliseconds kNewClientsTimeout{1'000};

/// Empty if there is nothing to register. Another host at which the folder has run may be the original's.
std::string new_clients_host(const Topology& topology, const DaemonOptions& options) {
  const NodeInfo& self = *topology.find_node(options.node);
  const auto host = parse_host(options.clients);
  if (options.new_hosts.empty() || !host || *host == parse_endpoint(self.http)->host) return {};
  return *host != registered_host_of(self) && has_run_at(options, *host) ? "" : *host;
}

}  // namespace

NewClients::NewClients(const NodeSetup& setup)
    : setup_(setup), host_(new_clients_host(*setup.first.topology, setup.options)) {}

void NewClients::tend(Node& node, const TopologyPtr& newest) {
  // The command stores the addresses of all nodes, so they must be the new ones.
  if (!is_pending() || !newest || !has_new_hosts(*newest, setup_.options.new_hosts)) return;
  const NodeInfo& self = *setup_.first.topology->find_node(setup_.options.node);
  const NodeInfo outer = at_host(self, host_);
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control = std::make_shared<const rpc::Control>(
      rpc::Control{rpc::ControlAction::move_node,
                   "",
                   self.name,
                   {outer.http, outer.rpc, self.events, self.peer, outer.watch}});
  const rpc::Reply reply = node.call(std::move(request), kNewClientsTimeout);
  const auto* error = std::get_if<Error>(&reply.body);
  if (error == nullptr) {
    setup_.log(LogLevel::info, "clients now reach this node at " + std::exchange(host_, ""));
  } else if (error->code == Errc::bad_request) {
    setup_.log(LogLevel::error,
               "cannot register --clients " + std::exchange(host_, "") + ": " + error->message);
  }
}

void warn_of_kept_addresses(const Topology& before, const Topology& moved, const TopologySources& sources) {
  const NewHosts& hosts = sources.options.new_hosts;
  if (has_new_hosts(before, hosts)) return;
  // Then the other listed nodes are likely to have one too. Those without it warn themselves.
  const bool has_new_clients = !new_clients_host(moved, sources.options).empty();
  std::string kept;
  for (const NodeInfo& node : moved.nodes) {
    const NodeInfo* earlier = before.find_node(node.name);
    if (earlier != nullptr && earlier->http == node.http && !(has_new_clients && hosts.contains(node.name)))
      join_to(kept, ", ", node.name + " at " + node.http);
  }
  if (kept.empty()) return;
  sources.listen.warn("--new-hosts keeps these addresses for clients: " + kept +
                      ". If this is a copy of a cluster, its HTTP redirects lead to the original: name every "
                      "node in --new-hosts, and give each its new --clients");
}

}  // namespace dkv
