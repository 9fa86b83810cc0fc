#include "topology/inner.hpp"

#include <utility>

#include "topology/endpoint.hpp"

namespace dkv {

NodeInfo at_host(NodeInfo node, const std::string& host) {
  for (std::string* address : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
    if (const auto before = parse_endpoint(*address)) *address = to_string(Endpoint{host, before->port});
  }
  return node;
}

NodeInfo inner_addresses(NodeInfo node) {
  const auto peer = parse_endpoint(node.peer);
  if (!peer) return node;
  return at_host(std::move(node), peer->host);
}

void locate_sole_node(Topology& topology, const std::string& endpoint) {
  if (topology.nodes.size() != 1) return;
  NodeInfo& node = topology.nodes.front();
  const auto advertised = parse_endpoint(node.rpc);
  const auto reached = read_endpoint(endpoint);
  if (!advertised || !reached || !is_loopback_host(advertised->host) || is_loopback_host(reached->host))
    return;
  const NodeInfo there = at_host(node, reached->host);
  node.http = there.http;
  node.watch = there.watch;
  node.rpc = to_string(*reached);
}

}  // namespace dkv
